"""Failover between distant sites, with default timers. Run it as `tests/campaign distance`; it needs root.

Each of three sites is a network namespace with a controller. East and west also run nginx, and an
agent of the exclusive group `db`. The third site has the gateway, a driver and the clients. Each
run takes these steps, and checks the responses that the clients get:

1. While all is well, east answers every request, and `status` shows the round trips.
2. The leader is killed and started again. East still answers every request, so no lease has ended.
3. East fails: its nginx is killed (`service`), or the site loses all packets (`site`). West must take over.
4. East returns. West keeps the users, and `db` never ran on both planes.
"""

import argparse
import concurrent.futures
import itertools
import json
import os
import shutil
import statistics
import subprocess
import time
from pathlib import Path

from pyharness.clients import fetch, resolve, send_steadily
from pyharness.cluster import CONTROLLERS, Cluster
from pyharness.namespaces import directory_in_memory, isolated
from pyharness.sites import ADDRESS, PAIRS, PLANES, TOOLS, Sites
from pyharness.steps import Failed, binary_or_build, exit_unless_installed, require, run, run_script, until

GATEWAY_PORTS = {"web": 8080, "db": 8081}
# A round trip in milliseconds between all sites, or SITE:MS if only that site is far.
DISTANCES = ["1", "30", "100", "300", "east:300", "third:300"]
FAULTS = ["service", "site"]
QUICK = [("300", "site"), ("east:300", "service")]
# The ways by which clients reach a plane, with their column titles.
WAYS = {"dns": "DNS", "driver": "driver", "web": "gateway, shared", "db": "gateway, exclusive"}
ASK_EVERY = 0.1

NGINX = """daemon off; master_process off; pid {dir}/{plane}.pid; error_log stderr; events {{}}
http {{
    access_log off; ssl_certificate {dir}/web.crt; ssl_certificate_key {dir}/web.key;
    server {{ listen 80; return 200 {plane}; }}
    server {{ listen 8412 ssl; ssl_protocols TLSv1.2; return 200 {plane}; }}
    server {{ listen 8413 ssl; ssl_protocols TLSv1.3; return 200 {plane}; }}
    server {{
        listen 81;
        location /ready {{ return 200; }}
        location / {{ if (!-f {dir}/{plane}.active) {{ return 503; }} return 200 {plane}; }}
    }}
}}
"""
AGENT = """plane = "{plane}"
socket = "{plane}.sock"
kill_hooks_by = "process-group"
[groups.db]
activate = ["/bin/sh", "-c", "echo start {plane} >> {dir}/hooks.log; touch {dir}/{plane}.active"]
fence = ["/bin/sh", "-c", "if rm {dir}/{plane}.active; then echo stop {plane} >> {dir}/hooks.log; fi"]
"""
DRIVER = """owner = "distance"
[targets.file]
kind = "file"
route = "web"
template = "plane.tmpl"
file = "{dir}/plane.txt"
reload = ["/bin/true"]
"""


def round_trips(distance):
    """The round trip in milliseconds for each pair of sites."""
    far, _, ms = distance.rpartition(":")
    return {pair: int(ms) if not far or far in pair else 1 for pair in PAIRS}


class Lab:
    """The processes of a run. They are killed when the run's PID namespace ends."""

    def __init__(self, sites, binary):
        self.sites, self.dir = sites, sites.dir
        self.cluster = cluster = Cluster(sites, binary, Path(__file__).with_name("cluster.toml").read_text())
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "web.key"]
        run("openssl", "req", "-x509", *key, "-subj", "/CN=web", "-out", "web.crt", cwd=self.dir)
        for plane in PLANES:
            (self.dir / f"{plane}.conf").write_text(NGINX.format(dir=self.dir, plane=plane))
            self.start_nginx(plane)
            cluster.write_settings(f"db-{plane}", AGENT.format(dir=self.dir, plane=plane))
            cluster.start("agent", f"db-{plane}", site=plane)
        for name in CONTROLLERS:
            self.start_controller(name)
        listeners = [f'[[listen]]\naddress = "127.0.0.1:{port}"\nroute = "{route}"\n' for route, port in GATEWAY_PORTS.items()]
        cluster.write_settings("edge", "".join(listeners))
        cluster.start("gateway", "edge", site="third")
        (cluster.dir / "plane.tmpl").write_text("{{plane}}")
        cluster.write_settings("driver", DRIVER.format(dir=self.dir))
        cluster.start("driver", "driver", site="third")

    def start_controller(self, name):
        self.cluster.start("controller", name, site=CONTROLLERS[name])

    def start_nginx(self, plane):
        self.sites.start(f"nginx-{plane}", "nginx", "-c", self.dir / f"{plane}.conf", site=plane)

    def healthy_status(self):
        """Returns the status. Fails unless every controller takes part in consensus and sees every
        service up on both planes.
        """
        status = self.cluster.status()
        planes = [plane for group in status["groups"] for service in group["services"] for plane in service["planes"].values()]
        require(len(planes) == 4 and all(list(it["reports"].values()) == ["up"] * 3 for it in planes), planes)
        require(all(member["role"] in ("leader", "follower") for member in status["members"]), status["members"])
        require(len(status.get("round_trips", [])) == 3, "status lacks round trips")
        return status

    def hooks(self):
        return (self.dir / "hooks.log").read_text().splitlines()


class Clients:
    """Sends ten requests a second by each of WAYS, each on a new connection and without waiting for
    the previous one.
    """

    def __init__(self, directory):
        self.dir, self.answers = directory, []
        for way in WAYS:
            send_steadily(ASK_EVERY, lambda _, way=way: self.record(way))

    def record(self, way):
        sent = time.monotonic()
        try:
            answer = self.ask(way)
        except (Failed, OSError) as error:
            answer = repr(error)
        self.answers.append((way, sent, time.monotonic(), answer))

    def ask(self, way):
        if way == "dns":
            answers = resolve((ADDRESS["third"], 53), "www.shop.test", {plane: ADDRESS[plane] for plane in PLANES})
            return " ".join(answer.plane for answer in answers)
        if way == "driver":
            return (self.dir / "plane.txt").read_text().strip()
        return fetch("127.0.0.1", GATEWAY_PORTS[way])

    def first_from(self, plane, since):
        """Returns, for each of WAYS, the seconds from `since` to the first response of `plane`.
        Fails if any of them has no such response yet.
        """
        first = {}
        for way, _, received, answer in list(self.answers):
            if answer == plane and received > since:
                first.setdefault(way, received - since)
        require(len(first) == len(WAYS), f"only {sorted(first)}")
        return first

    def require_only(self, plane, since, when, ways=WAYS):
        answers = [(way, answer) for way, sent, _, answer in list(self.answers) if sent > since and way in ways]
        wrong = [it for it in answers if it[1] != plane]
        require({way for way, _ in answers} == set(ways), f"{when}, some clients got no answer")
        require(not wrong, f"{when}, {len(wrong)} of {len(answers)} requests were not answered by {plane}: {set(wrong)}")


def check_status(status, distance):
    for pair in status["round_trips"]:
        real = round_trips(distance)[pair["from"], pair["to"]]
        require(real - 1 <= pair["round_trip_ms"] < real + 100, f"the round trip is {real} ms, but status shows {pair}")
    # All sites share one clock, so the reported offsets must be small. If Biplane did not correct
    # for latency, a round trip of 300 ms would show as an offset of 150 ms.
    clocks = [member.get("clock_ms", 0) for member in status["members"]]
    require(all(abs(ms) < 100 for ms in clocks), f"clock differences: {clocks}")
    require(not any("too short" in warning for warning in status["warnings"]), status["warnings"])


def one_run(binary, directory, distance, fault):
    """Executes one run, and returns the failover time for each of WAYS."""
    sites = Sites(directory, round_trips(distance))
    lab = Lab(sites, binary)
    clients = Clients(directory)
    until("east to serve", lambda: clients.first_from("east", 0))
    began = time.monotonic()
    until("a healthy cluster", lab.healthy_status)
    time.sleep(3)
    status = until("a healthy cluster", lab.healthy_status)
    check_status(status, distance)
    clients.require_only("east", began, "while all was well")

    leader = status["leader"]
    sites.stop(leader)
    time.sleep(6)
    lab.start_controller(leader)
    until("the old leader to return", lab.healthy_status)
    # The clients use the third site's controller for DNS, so skip DNS if that one was killed.
    ways = [way for way in WAYS if way != "dns" or CONTROLLERS[leader] != "third"]
    clients.require_only("east", began, f"after the loss of leader {leader}", ways)
    require(lab.hooks() == ["start east"], f"the loss of leader {leader} ran hooks: {lab.hooks()}")

    failed = time.monotonic()
    sites.stop("nginx-east") if fault == "service" else sites.cut_off("east")
    times = until("west to serve", lambda: clients.first_from("west", failed))
    moved = time.monotonic()

    lab.start_nginx("east") if fault == "service" else sites.heal()
    until("east to return", lab.healthy_status)
    time.sleep(2)
    clients.require_only("west", moved, "after the failover")
    require(lab.hooks() == ["start east", "stop east", "start west"], f"hooks ran as {lab.hooks()}")
    return times


def isolated_run(binary, distance, fault):
    """Runs `one_run` in namespaces of its own. Returns its times, or none if it failed."""
    directory = directory_in_memory("distance")
    done = subprocess.run(isolated("--binary", binary, "--inside", directory, distance, fault), capture_output=True, text=True)
    if done.returncode:
        print(f"{distance} ms, {fault}: {done.stderr.strip()}\n  kept: {directory}", flush=True)
        return None
    shutil.rmtree(directory)
    times = json.loads(done.stdout)
    shown = ", ".join(f"{way} {times[way]:.1f} s" for way in WAYS)
    print(f"{distance} ms, {fault}: {shown}; load {os.getloadavg()[0]:.1f}", flush=True)
    return times


def print_table(results):
    print("\nSeconds from the fault until west first answers: median (slowest)\n")
    print(f"| round trip, ms | fault | runs | {' | '.join(WAYS.values())} |\n{'|---' * (3 + len(WAYS))}|")
    for (distance, fault), runs in results.items():
        columns = [[times[way] for times in runs] for way in WAYS]
        cells = [f"{statistics.median(column):.1f} ({max(column):.1f})" for column in columns]
        print(f"| {distance} | {fault} | {len(runs)} | {' | '.join(cells)} |")


def main():
    parser = argparse.ArgumentParser(prog="tests/campaign distance")
    parser.add_argument("rounds", nargs="?", type=int, default=5, help="runs for each distance and fault")
    parser.add_argument("--quick", action="store_true", help="two runs at 300 ms, at the same time")
    parser.add_argument("--distances", nargs="+", default=DISTANCES, metavar="[SITE:]MS")
    parser.add_argument("--jobs", type=int, default=2, help="runs at the same time")
    parser.add_argument("--binary", help="default: a release build")
    parser.add_argument("--inside", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        directory, distance, fault = options.inside
        return print(json.dumps(one_run(options.binary, Path(directory), distance, fault)))
    exit_unless_installed([*TOOLS, "nginx", "openssl"], root=True)
    options.binary = binary_or_build(options.binary, "release")
    cases = QUICK if options.quick else list(itertools.product(options.distances, FAULTS)) * options.rounds
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        outcomes = list(pool.map(lambda case: isolated_run(options.binary, *case), cases))
    results = {}
    for case, times in zip(cases, outcomes):
        if times:
            results.setdefault(case, []).append(times)
    print_table(results)
    print(f"\n{outcomes.count(None)} of {len(cases)} runs failed")
    return None in outcomes


if __name__ == "__main__":
    run_script(main)
