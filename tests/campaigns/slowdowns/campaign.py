"""Three controllers and a gateway in front of six services on two planes and a shared store, all on loopback.

Users come at a changing rate. After the controllers have learned, all stays calm for a while: no alarm may be raised. Then one
service after the other becomes slow, and `biplane status` must name its plane. At last the store does, which both planes share.
"""

import argparse
import itertools
import json
import math
import random
import statistics
import subprocess
import sys
import time

import services
from pyharness.clients import send_at_random
from pyharness.cluster import Cluster, loopback_file
from pyharness.namespaces import isolate
from pyharness.processes import Processes, directory_kept_on_failure
from pyharness.steps import Failed, binary_or_build, require, run_script

HOSTS = {"east": "127.0.0.21", "west": "127.0.0.22", "store": "127.0.0.23"}
SLOWDOWNS = [
    ("east", "cart", 3), ("west", "pay", 3), ("east", "auth", 3), ("west", "search", 2.5), ("east", "mail", 2),
    ("west", "cart", 4), ("east", "web", 6), ("west", "auth", 4), ("east", "search", 3), ("west", "mail", 2.5),
]
GOAL_WINDOWS = 3
GATEWAY_PORT, FIRST_SERVICE_PORT = 8080, 8090


def cluster_file(window):
    def both(service):
        hosts = [HOSTS["store" if service == "store" else plane] for plane in ("east", "west")]
        return '{{ east = "{0}:{2}", west = "{1}:{2}" }}'.format(*hosts, services.port(FIRST_SERVICE_PORT, service))

    lines = [loopback_file("slowdowns")]
    for service, (_, calls) in services.SERVICES.items():
        check = f'{{ kind = "http", timeout = "2s", interval = "{max(100 * window, 200)}ms" }}'
        lines += [f"[services.{service}]", f"endpoints = {both(service)}", f"calls = {json.dumps(calls)}", f"checks.page = {check}"]
    own = [service for service in services.SERVICES if service != "store"]
    lines += ["[groups.shop]", f"services = {json.dumps(own)}", 'shared = ["store"]', 'mode = "auto"']
    lines += ["[routes.shop]", 'group = "shop"', f"upstream = {both('web')}", f'front_door = "127.0.0.1:{GATEWAY_PORT}"']
    if window != 10:
        lines += ["[comparison]", f'window = "{window}s"', "learn = 15"]
    return "\n".join(lines) + "\n"


def start_users(window):
    """Sends 10 to 20 requests a second, varying with a period of 100 comparison windows."""
    began = time.monotonic()

    def rate():
        return 15 + 5 * math.cos((time.monotonic() - began) * 2 * math.pi / (100 * window))

    send_at_random(random.Random(1), rate, lambda: services.get("127.0.0.1", GATEWAY_PORT), most=200)


class Lab:
    """The campaign's processes and users."""

    def __init__(self, processes, binary, window):
        self.window, self.planes = window, {}
        self.cluster = Cluster(processes, binary, cluster_file(window))
        for name, host in HOSTS.items():
            command = [sys.executable, "-B", services.__file__, name, host, str(FIRST_SERVICE_PORT), HOSTS["store"]]
            self.planes[name] = processes.start(name, *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            require(self.planes[name].stdout.readline(), f"the services of {name} did not start")
        self.cluster.start_controllers()
        # `biplane init` has written its file.
        self.cluster.start("gateway", "gateway")
        start_users(window)

    def compared(self):
        try:
            groups = self.cluster.status()["groups"]
        except Failed:
            groups = None
        return groups[0]["comparison"] if groups else {"result": "no answer"}

    def wait(self, results, windows):
        """Polls until the comparison has one of `results`, and returns it. Returns None after
        `windows` comparison windows.
        """
        ends = time.monotonic() + windows * self.window
        while time.monotonic() < ends:
            if (compared := self.compared())["result"] in results:
                return compared
            time.sleep(min(1, self.window / 4))
        return None

    def alarms(self):
        """The texts of all alarms of the comparison so far."""
        return [text for text in self.cluster.events("alarm") if " comparison: " in text]

    def slow(self, plane, service, factor):
        print(service, factor, file=self.planes[plane].stdin, flush=True)


def calm(lab, seconds):
    ends, results = time.monotonic() + seconds, []
    while time.monotonic() < ends:
        results.append(lab.compared()["result"])
        time.sleep(lab.window)
    alarms = lab.alarms()
    counts = ", ".join(f"{results.count(result)} {result}" for result in sorted(set(results)))
    print(f"calm for {seconds} s: {len(alarms)} alarms (goal: none); results, once a window: {counts}", *alarms, sep="\n    ")
    return [f"an alarm while all was calm: {text}" for text in alarms]


def slowdown(lab, plane, service, factor):
    """Slows a service down. Returns the seconds until the comparison had the right result (or
    None), and whether it ranked that service as the first culprit.
    """
    wanted = {"east": "active-worse", "west": "standby-worse", "store": "shared"}[plane]
    lab.wait(["usual"], 30)
    time.sleep(lab.window * random.uniform(1, 2))
    began = time.monotonic()
    lab.slow(plane, service, factor)
    found = lab.wait({wanted, "active-worse", "standby-worse"}, 12) or {"result": "nothing"}
    took = time.monotonic() - began
    lab.slow(plane, service, 1)
    culprits = found.get("culprits", [])
    print(f"{service} on {plane} x {factor}: {found['result']} after {took:.0f} s, culprits: {', '.join(culprits)}")
    return (took if found["result"] == wanted else None), culprits[:1] == [service]


def main():
    parser = argparse.ArgumentParser(prog="tests/campaign slowdowns", description=__doc__)
    parser.add_argument("rounds", nargs="?", type=int, default=10)
    parser.add_argument("calm_seconds", nargs="?", type=int, default=3600)
    parser.add_argument("--window", type=int, default=10, help="seconds; shorter windows make everything sooner")
    parser.add_argument("--binary", help="default: a debug build of this tree")
    given = parser.parse_args()
    binary = binary_or_build(given.binary, "debug")
    isolate()
    with directory_kept_on_failure("slowdowns") as directory, Processes(directory) as processes:
        lab = Lab(processes, binary, given.window)
        if not lab.wait(["usual"], 90):
            sys.exit(f"FAILED: the controllers did not finish learning: {lab.compared()}")
        faults = calm(lab, given.calm_seconds)
        cases = list(itertools.islice(itertools.cycle(SLOWDOWNS), given.rounds))
        results = [slowdown(lab, *case) for case in cases]
        faults += [f"{case} was not attributed to its plane" for case, (took, _) in zip(cases, results) if took is None]
        if slowdown(lab, "store", "store", 8)[0] is None:
            faults.append("the slow store was not reported as shared")
        if times := [took for took, _ in results if took is not None]:
            print(
                f"{len(times)} of {len(cases)} on the right plane, after a median of {statistics.median(times):.0f} s "
                f"(goal: {GOAL_WINDOWS * given.window} s); the right culprit first in {sum(first for _, first in results)}"
            )
        if lab.cluster.status()["groups"][0]["plane"] != "east":
            faults.append("the group has moved")
        if faults:
            sys.exit("\n".join(f"FAILED: {fault}" for fault in faults))


if __name__ == "__main__":
    run_script(main)
