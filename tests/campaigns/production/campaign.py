"""Sets up the reference deployment from its guide, strikes it, and lets browsers judge. `tests/campaign` has the usage."""

import argparse
import concurrent.futures
import os
import shutil
import subprocess
import time
from pathlib import Path

import application
import flood
import long_run
import moving_address
import on_call
import overlap
import partial
import real_clients
import sandbox
import standby
from browsers import Browsers
from deployment import GROUPS, Deployment
from faults import FAULTS, power_loss
from hosts import ROUND_TRIP_MS
from judge import Strike
from pyharness import namespaces, sites
from pyharness.steps import binary_or_build, exit_unless_installed, require, run_script, until

PROGRAMS = ["/lib/systemd/systemd", "pg_ctlcluster", "nginx", "prometheus-alertmanager", "unbound", "knotd", "node", "curl", "openssl", "pebble"]


def report(result):
    moves, alerts = (", ".join(it) or "none" for it in (result.moves, result.alerts))
    verdict = "FAILED" if result.violations else "ok"
    lines = [f"{verdict:6} {result.name:32} outage {result.outage:4.1f} s, {result.lost_orders} lost; moves: {moves}; alerts: {alerts}"]
    if result.violations or os.environ.get("BIPLANE_SHOW"):
        lines += [*dict.fromkeys(result.violations), *(f"console: {it}" for it in result.headlines), *(f"user: {it}" for it in result.errors)]
    print("\n         ".join(lines))
    return not result.violations


def strike_in_turn(deployment, browsers, name, only=None):
    """Strikes each site of a fault, with all groups in the east at first. Later they stay where the last strike has left them."""
    fault, passed = FAULTS[name], True
    for number, site in enumerate(only or fault.sites):
        for group in GROUPS:
            if number == 0 or not fault.is_total:
                deployment.end_cooldown(group, deployment.planes()[group] if number else "east")
        until("users to be served", lambda: browsers.are_served(3))
        strike = Strike(deployment, browsers, name, site)
        with fault.strike(deployment, site):
            strike.watch()
        deployment.settle()
        passed &= report(strike.judge(fault.is_routine))
    return passed


def approval(deployment, browsers):
    """While failovers wait for a person, `ready` must not advise against leaving the lost site."""
    for group in GROUPS:
        deployment.end_cooldown(group, "east")
    deployment.shell("""sed 's/^mode = "auto"/mode = "ask"/' prod/cluster.toml > ask.toml""")
    deployment.biplane("config apply ask.toml --yes")
    deployment.settle()
    with power_loss(deployment, "east"):
        for group in "db", "app":
            until(f"the request for {group}", lambda: any(it["ask"]["group"] == group for it in deployment.get("/v1/overview")["asks"]))
            until("the lost site", lambda: deployment.get("/v1/overview")["topology"]["lost_sites"])
            time.sleep(10)
            deployment.biplane(f"ready {group}")
            deployment.biplane(f"approve {group}")
        until("users to be served", lambda: browsers.are_served(3))
    deployment.settle()
    deployment.biplane("config apply prod/cluster.toml --yes")
    print("ok     approval: `ready` said yes during the loss of east, and was right")
    return True


def placement(deployment, _):
    """Without its gateway in the west, neither group is ready."""
    for group in GROUPS:
        deployment.end_cooldown(group, "east")
    deployment.on("west", "systemctl stop biplane-gateway")
    deployment.biplane("gateway remove gateway-west")
    for group in GROUPS:
        until(f"the objection of {group}", lambda: "gateway-east is at site east" in deployment.biplane(f"ready {group}", code=1))
    deployment.on("west", "systemctl start biplane-gateway")
    deployment.settle()
    print("ok     placement: `ready` objects to a gateway at only the active site")
    return True


def quiet(deployment, browsers, seconds):
    until("users to be served", lambda: browsers.are_served(3))
    strike, end = Strike(deployment, browsers, f"{seconds} quiet seconds", "third"), time.time() + seconds
    while time.time() < end:
        strike.watch(min(30, end - time.time()))
    result = strike.judge(is_routine=True)
    result.expect(not result.errors, "visits failed")
    return report(result)


SCENARIOS = {"approval": approval, "placement": placement}


def run_deployment(options):
    directory, passed = namespaces.directory_in_memory("production"), False
    try:
        # A flood sends more than the process can carry that delays packets.
        with Deployment(directory, options.binary, 0 if options.part == "flood" else ROUND_TRIP_MS) as deployment:
            try:
                if options.names[:1] == ["long"]:
                    deployment.certificate_seconds = long_run.CERTIFICATE_SECONDS
                if options.part in application.APPLICATIONS:
                    took = application.install(deployment, application.APPLICATIONS[options.part])
                elif options.part == "overlap":
                    took = overlap.install(deployment)
                elif options.part == "flood":
                    took = flood.install(deployment)
                else:
                    took = deployment.install("--active-gateway-only" if options.layout == "active-gateway" else "")
                print(f"ok     the guide, from empty hosts to the drills, in {took:.0f} s")
                if options.layout == "moving-address":
                    moving_address.install(deployment)
                # Without a drill, its standby is unproven.
                (overlap.settle if options.part in ("overlap", "flood") else Deployment.settle)(deployment)
                passed = run_part(deployment, options)
            finally:
                deployment.heal()
                deployment.save_logs()
    finally:
        if passed and not options.keep:
            shutil.rmtree(directory, ignore_errors=True)
        else:
            print(f"kept: {directory}")
    return int(not passed)


def raise_budget(deployment):
    """Each strike stands for a single fault. The default budget would end the failovers after the third."""
    deployment.shell("""sed -i '/^mode = /a budget = { switches = 100, window = "1h" }' prod/cluster.toml""")
    deployment.biplane("config apply prod/cluster.toml --yes")


def run_part(deployment, options):
    if options.part in application.APPLICATIONS:
        if options.names[:1] in (["pauses"], ["losses"]):
            raise_budget(deployment)
        return application.prove(deployment, options.part, options.moves, options.names)
    if options.part == "overlap":
        return overlap.prove(deployment, options.names)
    if options.part == "flood":
        return flood.prove(deployment, int(*options.names or [600]))
    if options.part == "ordinary":
        return partial.ordinary_day(deployment, int(*options.names or [3600]))
    if options.part == "partial":
        raise_budget(deployment)
        return partial.strike_all(deployment, options.names)
    if options.part == "standby":
        return standby.prove(deployment)
    if options.part == "on-call":
        raise_budget(deployment)
        return on_call.prove(deployment, options.names)
    if options.part == "firewalls":
        return standby.beside_firewalls(deployment)
    if options.part == "clients":
        raise_budget(deployment)
        return real_clients.measure(deployment, options.names, options.moves)
    if options.part == "quick":
        sandbox.gateway_opens_no_secret(deployment)
        real_clients.quick(deployment)
    browsers = Browsers(deployment.dir / "web-ca.crt")
    if options.part == "quiet":
        return quiet(deployment, browsers, int(*options.names or [1800]))
    if options.part == "quick":
        strikes = [("gateway-hung", ["east"]), ("site-killed", ["east"])]
        return all([strike_in_turn(deployment, browsers, name, only) for name, only in strikes]) and standby.quick(deployment, browsers)
    raise_budget(deployment)
    results = [SCENARIOS[it](deployment, browsers) if it in SCENARIOS else strike_in_turn(deployment, browsers, it) for it in options.names]
    return all(results)


def main():
    parser = argparse.ArgumentParser(prog="tests/campaign production")
    parser.add_argument("part", nargs="?", default="faults", choices=["faults", "partial", "quiet", "ordinary", "quick", "standby", "firewalls", "on-call", "clients", "overlap", "flood", *application.APPLICATIONS])
    parser.add_argument("names", nargs="*")
    parser.add_argument("--layout", choices=["all-gateways", "active-gateway", "moving-address"], default="all-gateways")
    parser.add_argument("--moves", type=int, default=20, help="repetitions of each planned event")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--binary", type=Path)
    parser.add_argument("--keep", action="store_true")
    options = parser.parse_args()
    if os.environ.get(namespaces.INSIDE):
        return run_deployment(options)
    shares = [options.names]
    if known := {"faults": [*FAULTS, *SCENARIOS], "partial": partial.NAMES, "clients": real_clients.NAMES}.get(options.part):
        require(set(options.names) <= set(known), f"the faults are: {', '.join(known)}")
        shares = [share for job in range(options.jobs) if (share := (options.names or known)[job :: options.jobs])]
    if options.part == "overlap" and (rounds := (options.names or ["200"])[0]).isdigit():
        shares = [[str(len(range(job, int(rounds), options.jobs))), str(job)] for job in range(options.jobs)]
    clients = {"flood": ["btrfs"], "overlap": ["dockerd", "podman", "busybox", "btrfs"], "quick": ["chromium", "certutil"], "firewalls": ["ufw", "firewalld"], "clients": ["chromium", "certutil", "firefox-esr", "go", "java", "bird"]}
    clients |= {name: [it.program, "gitea", "git", "btrfs"] for name, it in application.APPLICATIONS.items()}
    exit_unless_installed(PROGRAMS + sites.TOOLS + clients.get(options.part, []), ["psycopg2"], root=True)
    common = ["--binary", binary_or_build(options.binary, "release"), *["--keep"] * options.keep, "--layout", options.layout, "--moves", str(options.moves)]
    with concurrent.futures.ThreadPoolExecutor(len(shares)) as pool:
        return max(pool.map(lambda names: subprocess.call(namespaces.isolated(options.part, *names, *common)), shares))


if __name__ == "__main__":
    run_script(main)
