"""Running a program, waiting for a condition, and the checks before a run."""

import importlib.util
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()


class Failed(Exception):
    """Something did not do what it should."""


def require(condition, complaint):
    if not condition:
        raise Failed(complaint)


def until(what, look, seconds=120, every=0.25):
    """Returns the first true result of `look`, which may raise `Failed` to say why there is none yet."""
    end, last = time.monotonic() + seconds, None
    while time.monotonic() < end:
        try:
            if last := look():
                return last
        except Failed as error:
            last = error
        time.sleep(every)
    raise Failed(f"waited {seconds} s for {what}; last result: {last}")


def run(*command, code=0, **options):
    """Returns the output of a command, which must end with `code` unless that is None."""
    words = " ".join(map(str, command))
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, **options)
    except subprocess.TimeoutExpired:
        raise Failed(f"{words}: did not end") from None
    require(code in (None, done.returncode), f"{words}: exit code {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def exit_unless_installed(programs, modules=(), root=False):
    """Ends the script with the exit code for a machine that lacks something."""
    lacking = ["root"] if root and os.geteuid() else []
    lacking += [f"python3-{module}" for module in sorted(modules) if not importlib.util.find_spec(module)]
    lacking += [program for program in sorted(map(str, programs)) if not shutil.which(program)]
    if lacking:
        print(f"NOT RUN: it needs {', '.join(lacking)}", file=sys.stderr)
        sys.exit(3)


def binary_or_build(given, profile):
    """Returns the absolute path of the given program, or else builds one. `profile` is `debug` or `release`."""
    if given:
        exit_unless_installed([Path(given).resolve()])
        return Path(given).resolve()
    subprocess.run(["cargo", "build", "--quiet", *["--release"] * (profile == "release")], cwd=ROOT, check=True)
    return TARGET / profile / "biplane"


def run_script(main):
    """Calls `main`, and ends with its result. A `Failed` ends the script with its text instead of a traceback."""
    sys.stdout.reconfigure(line_buffering=True)
    try:
        result = main()
    except Failed as error:
        result = f"FAILED: {error}"
    except SystemExit as end:
        result = end.code
    if isinstance(result, str):
        print(result, file=sys.stderr)
    sys.stdout.flush()
    sys.stderr.flush()
    # An ordinary exit frees OpenSSL's memory while the users' threads still use it, which can abort the script.
    os._exit(1 if isinstance(result, str) else int(result or 0))
