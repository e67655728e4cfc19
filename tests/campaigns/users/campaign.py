"""Planes fail or slow down behind green health checks, under 100 requests a second. The users' clients are the judge.

errors: the active plane fails all requests, or a fifth of them. It must be left. Then the new plane fails, and must be left too.
slow:   the active plane becomes three times slower. It must be left.
calm:   troubles for which a move would not help. No route may change.
programs: Gitea, nginx and a gRPC server fail in parts. Users must end on the better plane, and robots must move no one.
"""

import argparse
import collections
import contextlib
import functools
import random
import statistics
import sys
import time

from lab import HOSTS, RATE, Lab
from pyharness.namespaces import isolate
from pyharness.processes import Processes, directory_kept_on_failure
from pyharness.steps import binary_or_build, run_script

OTHER = {"east": "west", "west": "east"}


@contextlib.contextmanager
def running_lab(binary, window):
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(directory_kept_on_failure("users"))
        lab = Lab(stack, stack.enter_context(Processes(directory)), binary, window)
        lab.until("the cluster starts", 60, lambda: lab.group().get("decision") == "stay" and lab.dns_planes() == {"east"})
        yield lab


def leave(lab, plane, seconds, **fault):
    """Puts a fault on the active plane, and ends it when the users have left. Returns the seconds until the last POST request and
    the last DNS answer for that plane, and the number of POST requests that failed."""
    began = dns = time.monotonic()

    def all_have_left():
        nonlocal dns
        if lab.dns_planes() != {OTHER[plane]}:
            dns = time.monotonic()
        posts = lab.posts_since(time.monotonic() - 2)
        return time.monotonic() - dns > 1 and posts and all((it.status, it.plane) == (200, OTHER[plane]) for it in posts)

    lab.fault(plane, **fault)
    lab.until(f"users leave {plane} with {fault}", seconds, all_have_left, every=0.05)
    verdicts = [it["verdict"] for service in lab.group()["services"] for it in service["planes"].values()]
    if verdicts != ["up", "up"]:
        sys.exit(f"FAILED: the health checks were not green: {verdicts}")
    lab.fault(plane)
    posts = lab.posts_since(began)
    gateways = max(it.sent for it in posts if it.plane != OTHER[plane])
    return gateways - began, dns - began, sum(it.status != 200 for it in posts)


def strike(lab, plane, percent):
    """Makes the active plane fail this share of its requests, and returns the seconds until the users have left."""
    time.sleep(random.uniform(5, 6))
    gateways, dns, failed = leave(lab, plane, 90, errors=percent)
    print(f"{percent} % errors on {plane}: POST requests left after {gateways:.1f} s ({failed} failed), DNS after {dns:.1f} s")
    return max(gateways, dns)


def summary(times):
    return f"median {statistics.median(times):.1f} s, worst {max(times):.1f} s"


def errors(new_lab, rounds):
    """Each round has its own cluster: a fault soon after a move can fail that trial, and the next one then waits for a minute."""
    for on_east, goal, on_west in ((100, 5, 20), (20, 15, 100)):
        away, back = [], []
        for _ in range(rounds):
            with new_lab() as lab:
                away.append(strike(lab, "east", on_east))
                back.append(strike(lab, "west", on_west))
        print(f"{on_east} % errors: {summary(away)} (goal: {goal} s)")
        print(f"then {on_west} % errors on the new plane: {summary(back)}")


def learn(lab):
    lab.until("the comparison learns", 600, lambda: lab.group().get("comparison", {}).get("result") == "usual", every=2)


def slow(lab):
    learn(lab)
    time.sleep(random.uniform(0, 10))
    gateways, dns, failed = leave(lab, "east", 300, slow=3)
    print(f"three times slower: POST requests left after {gateways:.0f} s ({failed} failed), DNS after {dns:.0f} s (goal: 120 s)")
    print(*lab.events("shift", "route"), sep="\n")


def calm(lab, seconds):
    """Both planes always fail 2 % of the requests. The other troubles come and go, alone and together."""
    chance, ends, counts = random.Random(1), time.monotonic() + seconds, collections.Counter()
    routes = lab.events("route")
    while time.monotonic() < ends:
        names = ("load burst", "slow store", "gateway cut off", "client fails on east", "client fails on both")
        burst, store, cut, on_east, on_both = drawn = [chance.random() < 0.4 for _ in names]
        counts.update(name for name, is_on in zip(names, drawn) if is_on)
        lab.rate, lab.boom_rate = RATE * (chance.uniform(2, 4) if burst else 1), RATE // 2 * (on_east or on_both)
        shared = {"errors": 2, "store": chance.uniform(5, 20) if store else 1}
        lab.fault("east", **shared, cut=2 if cut else None, boom=on_east or on_both)
        lab.fault("west", **shared, boom=on_both)
        time.sleep(min(chance.uniform(20, 120), seconds / 6, max(ends - time.monotonic(), 0)))
    lab.rate, lab.boom_rate = RATE, 0
    for plane in HOSTS:
        lab.fault(plane)
    moves = lab.events("route")[len(routes):]
    print(f"calm for {seconds} s: {len(moves)} changes of the route; periods with trouble: {dict(counts)}")
    if moves or lab.events("shift", "ask"):
        sys.exit(f"FAILED: users were moved\n{lab.run('events')}")


def main():
    parser = argparse.ArgumentParser(prog="tests/campaign users", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("parts", nargs="+", choices=("errors", "slow", "calm", "programs"))
    parser.add_argument("--rounds", type=int, default=10, help="of each kind of errors")
    parser.add_argument("--seconds", type=int, default=3600, help="of the calm")
    parser.add_argument("--window", type=int, help="seconds of the comparison's window, to learn sooner")
    parser.add_argument("--binary", help="default: a debug build of this tree")
    given = parser.parse_args()
    binary = binary_or_build(given.binary, "debug")
    isolate()
    new_lab = functools.partial(running_lab, binary, given.window)
    for part in given.parts:
        if part == "errors":
            errors(new_lab, given.rounds)
            continue
        if part == "programs":
            # Only this part needs gRPC.
            import programs

            with directory_kept_on_failure("users") as directory, Processes(directory) as processes:
                programs.prove(processes, binary)
            continue
        with new_lab() as lab:
            if part == "slow":
                slow(lab)
            else:
                learn(lab)
                calm(lab, given.seconds)


if __name__ == "__main__":
    run_script(main)
