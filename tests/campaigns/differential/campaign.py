"""Sends the same requests and responses through Biplane, nginx and HAProxy, and reports where Biplane differs.

A difference is a message that nginx or HAProxy passes and Biplane does not, one that Biplane passes
unlike both, or one that only Biplane passes. Those that are meant are in accepted.toml.
"""
import argparse
import asyncio
import resource
import tomllib
from fnmatch import fnmatchcase
from pathlib import Path

import clients
import connection_cases
import judge
import proxies
import request_cases
import response_cases
from plane import Plane
from proxies import PROXIES
from pyharness.processes import directory_kept_on_failure
from pyharness.steps import ROOT, binary_or_build, exit_unless_installed, run_script
from script import Request, both

HERE = Path(__file__).resolve().parent
GUIDE = ROOT / "docs/guides/http-compatibility.md"
# The only row of the guide that admits an error response without a text.
WITHOUT_TEXT = "untidy pipelined request"
AT_ONCE = 48
# Proxies that pass nothing would agree on everything, so these always run and must pass all three.
CONTROLS = both("control", Request())


async def run(cases):
    """Returns the outcomes by case name and proxy."""
    turns, servers = asyncio.Semaphore(AT_ONCE), []

    async def through(proxy, number, case):
        async with turns:
            plane = Plane(case)
            servers.append(await plane.listen(proxies.plane(proxy, number)))
            return proxy, judge.Outcome(plane.requests, await clients.ask(case, proxies.listener(proxy, number)))

    async def through_all(number, case):
        return case.name, dict(await asyncio.gather(*(through(proxy, number, case) for proxy in PROXIES)))

    outcomes = dict(await asyncio.gather(*(through_all(number, case) for number, case in enumerate(cases))))
    # A smuggled request can reach its plane after the client has its response.
    await asyncio.sleep(0.5)
    for server in servers:
        server.close()
    return outcomes


def show(name, outcomes):
    print(name)
    for proxy, outcome in outcomes.items():
        for message in outcome.requests + outcome.responses:
            parts = [*message.start.values(), *map(": ".join, message.headers[:12]), message.body, *message.trailers]
            print(f"  {proxy:<8}", *map(judge.short, parts), message.fault)


def report(cases, outcomes, all_names):
    """Prints the findings, and returns their number."""
    accepted = tomllib.loads((HERE / "accepted.toml").read_text())
    findings, alike = [], []
    for case in cases:
        lines = list(judge.differences(outcomes[case.name]))
        without_text = list(judge.errors_without_text(case, outcomes[case.name]["Biplane"]))
        excused = judge.is_accepted(case.name, {WITHOUT_TEXT: accepted[WITHOUT_TEXT]})
        if not lines and not without_text:
            alike.append(case.name)
        if judge.is_accepted(case.name, accepted):
            lines = []
        lines = lines[:3] + ([] if excused else without_text)
        if case in CONTROLS:
            lines += [f"does not pass {proxy}" for proxy, outcome in outcomes[case.name].items() if len(outcome.passed()) != 2]
        if lines:
            findings.append(f"{case.name}: " + "; ".join(lines))
    guide = GUIDE.read_text() if accepted else ""
    findings += [f"accepted.toml: {line}" for line in judge.stale_entries(accepted, guide, all_names, alike)]
    print(*findings, f"{len(cases)} cases: {len(alike)} alike, {len(cases) - len(alike)} different; {len(findings)} findings", sep="\n")
    return len(findings)


def main():
    parser = argparse.ArgumentParser(prog="tests/campaign differential", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only the cases whose names contain this pattern")
    parser.add_argument("--binary", metavar="FILE", help="default: a debug build of this tree")
    parser.add_argument("--show", action="store_true", help="print what arrived through each proxy")
    args = parser.parse_args()
    exit_unless_installed(["nginx", "haproxy"])
    binary = binary_or_build(args.binary, "debug")

    cases = [*connection_cases.cases(), *response_cases.cases(), *request_cases.cases()]
    all_names = [case.name for case in cases]
    assert len(set(all_names)) == len(all_names), "two cases have the same name"
    for name in args.names:
        if not any(fnmatchcase(known, f"*{name}*") for known in all_names):
            parser.error(f"there is no case `{name}`")
    cases = CONTROLS + [case for case in cases if any(fnmatchcase(case.name, f"*{name}*") for name in args.names or [""])]

    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    with directory_kept_on_failure("differential") as work:
        with proxies.running(binary, cases, work):
            outcomes = asyncio.run(run(cases))
        if args.show:
            for case in cases[len(CONTROLS) :]:
                show(case.name, outcomes[case.name])
        if report(cases, outcomes, all_names):
            raise SystemExit(1)


if __name__ == "__main__":
    run_script(main)
