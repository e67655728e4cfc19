"""Fails over real databases between three sites, and looks for every acknowledged row. It needs root.

Run it as `tests/campaign databases`. docs/development/testing.md describes it.

- `postgresql`, `mysql`, `patroni`, `pairs`: the servers of each engine, and a connection to them.
- `clients`: the writers.
- `lab`: the course of a round. `managed` adds Biplane, and `patroni_alone` adds Patroni's own failover.
- `control`: a round's faults without Biplane.
- `scenarios`: the events. `administrator` has those that a person causes, and `lasting` those that last.
- `answers`: Biplane's JSON.
- `judge`: the rules. `table` prints the results.
"""

import argparse
import concurrent.futures
import dataclasses
import importlib
import itertools
import json
import random
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

import table
from judge import Verdict
from pyharness.namespaces import directory_in_memory, isolated
from pyharness.sites import PAIRS, TOOLS, Sites
from pyharness.steps import binary_or_build, exit_unless_installed, run_script
from scenarios import RANDOM, SCENARIOS

ENGINES = ["postgresql", "mysql", "patroni", "patroni-pairs"]
# The engines that do not offer `max_loss = "none"`.
ASYNCHRONOUS = ["patroni", "patroni-pairs"]
# The other `max_loss` of random rounds, in seconds.
RANDOM_LOSS = 5
# Patroni without Biplane, for `compare`.
RIVALS = ["patroni-default", "patroni-minimum"]
POSTGRESQL = ["psycopg2"], ["pg_ctlcluster"]
PATRONI = ["psycopg2"], ["pg_ctlcluster", "patroni", "patronictl", "etcd", "curl"]
# The Python modules and the programs that each kind of lab needs.
NEEDS = {"postgresql": POSTGRESQL, "mysql": (["pymysql"], ["mysqld", "mysqlbinlog"]), "patroni": PATRONI}
NEEDS |= dict.fromkeys([*RIVALS, "patroni-pairs"], (PATRONI[0], [*PATRONI[1], "haproxy"]))
QUICK = ["planned", "site-cut-off", "disk-full", "leader-lost", "pairs-planned"]
# The seconds by which a pause may exceed that without Biplane. Patroni's own failovers differ by its `loop_wait`.
AS_GOOD_WITHIN = 10


@dataclasses.dataclass
class Plan:
    """The rounds of one lab, each with the name of a scenario and `max_loss` in seconds."""

    engine: str
    rounds: list[tuple[str, int]]
    seed: int
    round_trip_ms: int
    binary: str | None
    is_control: bool = False


def open_lab(plan, directory):
    # These modules need the client libraries, which `main` first checks for.
    from control import ControlLab
    from managed import ManagedLab

    chance, round_trips = random.Random(plan.seed), dict.fromkeys(PAIRS, plan.round_trip_ms)
    if plan.engine in RIVALS:
        return importlib.import_module("patroni_alone").PatroniLab(Sites(directory, round_trips), chance, plan.engine)
    if plan.engine == "patroni-pairs":
        module = importlib.import_module("pairs")
        # The delay would also apply inside a site.
        sites, kind = Sites(directory, {}, module.HOSTS), module.PairsLab
    else:
        module, sites, kind = importlib.import_module(plan.engine), Sites(directory, round_trips), ManagedLab
    engine, (name, max_loss) = module.Engine(sites), plan.rounds[0]
    engine.has_devices = SCENARIOS[name].setup.devices
    if plan.is_control:
        return ControlLab(sites, engine, chance)
    return kind(sites, engine, chance, Path(plan.binary), SCENARIOS[name].setup, max_loss)


def play(directory):
    """Runs inside the lab's namespaces. Prints the verdict of each round as a line of JSON."""
    plan = Plan(**json.loads((directory / "plan.json").read_text()))
    lab = open_lab(plan, directory)
    try:
        for name, max_loss in plan.rounds:
            print(json.dumps(dataclasses.asdict(lab.play(SCENARIOS[name], max_loss))), flush=True)
    finally:
        lab.save_history()


def run_lab(plan, keep):
    """Runs a plan in namespaces of its own. Returns a result for each round that began."""
    directory = directory_in_memory(plan.engine)
    (directory / "plan.json").write_text(json.dumps(dataclasses.asdict(plan)))
    results, errors = [], directory / "lab.log"

    def record(verdict, error=None):
        name, max_loss = plan.rounds[min(len(results), len(plan.rounds) - 1)]
        if verdict and verdict.accepted:
            name += ", held"
        elif max_loss == 0 and not name.startswith("sync-"):
            name += ", sync"
        results.append(table.Result(plan.engine, name, verdict, error))
        if not plan.is_control:
            print(table.line(results[-1]), flush=True)

    command = isolated("inside", directory)
    with errors.open("w") as log, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True) as lab:
        for line in lab.stdout:
            record(Verdict(**json.loads(line)))
    if lab.returncode:
        record(None, errors.read_text().strip().removeprefix("FAILED: ") or f"exit code {lab.returncode}")
    if keep or any(result.complaints() for result in results):
        print(f"  kept: {directory}", flush=True)
    else:
        shutil.rmtree(directory)
    return results


def run_with_controls(plan, options):
    """Runs a plan, and repeats without Biplane each round that has failed, or all of them."""
    results = run_lab(plan, options.keep)
    for result, (name, max_loss) in zip(results, plan.rounds):
        if plan.engine in RIVALS or options.control == "none" or not (result.complaints() or options.control == "all"):
            continue
        control = run_lab(dataclasses.replace(plan, rounds=[(name, max_loss)], is_control=True), options.keep)[0]
        if not control.verdict:
            print(f"{plan.engine} {name} cannot be repeated without Biplane: {control.error.splitlines()[-1]}", flush=True)
            continue
        pause = control.verdict.interruptions["any"]
        print(f"{plan.engine} {name} without Biplane: writes paused for {pause:.1f} s", flush=True)
        if result.verdict and not SCENARIOS[name].fences and result.verdict.interruptions["any"] > pause + AS_GOOD_WITHIN:
            result.verdict.violations.append("the database was more available without Biplane")
            print(table.line(result), flush=True)
    return results


def plans(options):
    chance = random.Random(options.seed)

    def plan(engine, rounds):
        if engine in ASYNCHRONOUS:
            rounds = [(name, max_loss or RANDOM_LOSS) for name, max_loss in rounds]
        return Plan(engine, rounds, chance.getrandbits(32), options.delay, options.binary and str(options.binary))

    def named(names):
        return [(name, SCENARIOS[name].max_loss) for name in names]

    if options.mode == "scenarios":
        names = (options.names or list(SCENARIOS)) * options.repeat
        cases = itertools.product(options.engines or ENGINES, names)
        cases = [(engine, name) for engine, name in cases if SCENARIOS[name].suits(engine)]
        if options.one_lab:
            return [plan(engine, named(name for _, name in own)) for engine, own in itertools.groupby(cases, lambda it: it[0])]
        return [plan(engine, named([name])) for engine, name in cases if SCENARIOS[name].max_loss or engine not in ASYNCHRONOUS]
    if options.mode == "quick":
        return [plan(engine, named(name for name in QUICK if SCENARIOS[name].suits(engine))) for engine in options.engines or ENGINES]
    if options.mode == "compare":
        rounds = named(["planned"] * options.rounds + ["power-loss"] * options.rounds)
        return [plan(engine, rounds) for engine in options.engines or ["postgresql", *RIVALS]]

    def drawn(engine):
        weights = {name: weight for name, weight in RANDOM.items() if SCENARIOS[name].suits(engine)}
        names = chance.choices(list(weights), list(weights.values()), k=options.rounds)
        if engine == "patroni-pairs":
            return named(names)
        return [(name, SCENARIOS[name].max_loss and chance.choice([RANDOM_LOSS, 0])) for name in names]

    return [plan(engine, drawn(engine)) for engine in options.engines or ["postgresql", "mysql"]]


def parse_options():
    def scenario(name):
        if name not in SCENARIOS:
            raise argparse.ArgumentTypeError(f"there is no scenario {name}; choose from {', '.join(SCENARIOS)}")
        return name

    parser = argparse.ArgumentParser(prog="tests/campaign databases")
    modes = parser.add_subparsers(dest="mode", required=True)

    def mode(name, help, engines=ENGINES):
        it = modes.add_parser(name, help=help, description=help)
        it.add_argument("--engine", dest="engines", action="append", choices=engines, help="may be repeated")
        it.add_argument("--delay", type=int, default=40, metavar="MS", help="round trip between sites [40]")
        it.add_argument("--seed", type=int, default=random.getrandbits(32), help="repeats the events and their times")
        it.add_argument("--jobs", type=int, default=1, help="labs at the same time [1]")
        it.add_argument("--binary", help="default: a release build")
        it.add_argument("--control", choices=["failed", "all", "none"], default="failed", help="rounds to repeat without Biplane [failed]")
        it.add_argument("--keep", action="store_true", help="also keep the files of labs that pass")
        return it

    named = mode("scenarios", "each scenario in a new lab")
    named.add_argument("names", nargs="*", type=scenario, metavar="NAME", help=f"default: all of {', '.join(SCENARIOS)}")
    named.add_argument("--repeat", type=int, default=1, help="labs for each scenario [1]")
    named.add_argument("--one-lab", action="store_true", help="play them in a row, with the setup of the first")
    mode("quick", "a planned switchover, a failover and a full disk")
    mode("random", "random events, in one lab for each engine").add_argument("rounds", nargs="?", type=int, default=30)
    compare = mode("compare", "PostgreSQL under Biplane, and under Patroni alone", ["postgresql", *RIVALS])
    compare.add_argument("rounds", nargs="?", type=int, default=5)
    options = parser.parse_args()
    if min(options.jobs, getattr(options, "rounds", 1), getattr(options, "repeat", 1)) < 1 or options.delay < 0:
        parser.error("counts must be at least 1, and the delay at least 0")
    return options


def main():
    if sys.argv[1:2] == ["inside"]:
        return play(Path(sys.argv[2]))
    options = parse_options()
    engines = {plan.engine for plan in plans(options)}
    if not engines:
        sys.exit("nothing to run: these scenarios are for other engines")
    modules = {module for engine in engines for module in NEEDS[engine][0]}
    exit_unless_installed({*TOOLS, *(program for engine in engines for program in NEEDS[engine][1])}, modules, root=True)
    if not unittest.TextTestRunner(verbosity=0).run(unittest.defaultTestLoader.loadTestsFromName("test_judge")).wasSuccessful():
        sys.exit("the judge fails its own tests")
    if engines - set(RIVALS):
        options.binary = binary_or_build(options.binary, "release")
    print(f"seed {options.seed}, {options.delay} ms between sites", flush=True)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = [result for lab in pool.map(lambda plan: run_with_controls(plan, options), plans(options)) for result in lab]
    print(table.summary(results))
    sys.exit(any(result.complaints() for result in results))


if __name__ == "__main__":
    run_script(main)
