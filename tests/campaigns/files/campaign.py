"""The engine `files` on two hosts with real disks: see `tests/campaign --help`."""

import argparse
import concurrent.futures
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

import confirmed
import figures
import rounds
import scenarios
import upgrades
from lab import Lab
from pyharness import namespaces, sites
from pyharness.steps import Failed, binary_or_build, exit_unless_installed, require, run_script

PROGRAMS = ["btrfs", "losetup", "mkfs.ext4", "setfacl", "setfattr", "git", "/usr/sbin/mariadbd"]


def run_lab(options):
    """Runs one part in this process's namespaces. Measurements use a disk, and all else memory."""
    name, number = options.words[0], int(options.words[1]) if options.words[1:] else 0
    is_measured = options.part in ("scale", "pgbench", "gate")
    directory = Path(tempfile.mkdtemp(prefix="biplane-files-", dir="/var/tmp")) if is_measured else namespaces.directory_in_memory("files")
    directory.chmod(0o755)
    disk = {"disk": "30G", "round_trip": 40, "mkfs": "mkfs.ext4 -q -N 3000000 -E lazy_itable_init=0", "is_direct": True}
    began = time.monotonic()
    with Lab(directory, options.binary, **(disk if is_measured else {})) as lab:
        try:
            match options.part:
                case "scenarios":
                    scenarios.ALL[name](lab)
                    print(f"ok     {name} ({time.monotonic() - began:.0f} s)")
                case "upgrade":
                    upgrades.ALL[name](lab, options.old)
                    print(f"ok     {name} ({time.monotonic() - began:.0f} s)")
                case "rounds":
                    rounds.prove(lab, int(name), number)
                case "scale":
                    figures.scale(lab, int(name), options.old or options.binary, samples=2 if options.old else 12)
                case "gate":
                    confirmed.measure(lab, int(name))
                case "pgbench":
                    figures.pgbench(lab, int(name), number or int(name))
        except Failed as error:
            print(f"FAILED {' '.join(options.words)}: {error}\n{lab.explain()}kept: {directory}")
            return 1
        finally:
            for site in sites.PLANES:
                (directory / site / "disk").unlink()
    shutil.rmtree(directory)
    return 0


def main():
    parser = argparse.ArgumentParser(prog="tests/campaign files")
    parser.add_argument("part", choices=["scenarios", "upgrade", "rounds", "scale", "pgbench", "gate"])
    parser.add_argument("words", nargs="*", help="names of scenarios or upgrades; or ROUNDS; or FILES; or SECONDS [SECONDS on the plain disk]")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--binary", type=Path)
    parser.add_argument("--old", type=Path, help="the release that `upgrade` begins with, or that `scale` measures as well")
    options = parser.parse_args()
    if os.environ.get(namespaces.INSIDE):
        return run_lab(options)
    exit_unless_installed(PROGRAMS + sites.TOOLS, ["psycopg2", "pymysql"], root=True)
    words, jobs = options.words, options.jobs
    match options.part:
        case "scenarios":
            require(set(words) <= set(scenarios.ALL), f"the scenarios are: {', '.join(scenarios.ALL)}")
            labs = [[it] for it in words or scenarios.ALL]
        case "upgrade":
            require(options.old, "name the program of 0.4.0 with --old")
            require(set(words) <= set(upgrades.ALL), f"the upgrades are: {', '.join(upgrades.ALL)}")
            labs = [[it, "--old", options.old.resolve()] for it in words or upgrades.ALL]
        case "rounds":
            count = int(words[0]) if words else 200
            labs = [[str(len(range(job, count, jobs))), str(options.seed + job)] for job in range(jobs)]
        case "scale":
            old = [["--old", options.old.resolve()]] if options.old else []
            labs = [[count, *which] for count in words or ["10000", "1000000"] for which in [[], *old]]
        case "gate":
            labs = [words or ["120"]]
        case _:
            labs = [words or ["3600"]]
    binary = binary_or_build(options.binary, "release")
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        return max(pool.map(lambda it: subprocess.call(namespaces.isolated(options.part, *it, "--binary", binary)), labs))


if __name__ == "__main__":
    run_script(main)
