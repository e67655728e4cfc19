"""Running a program, and waiting for a condition."""

import subprocess
import time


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


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    words = " ".join(map(str, command))
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, **options)
    except subprocess.TimeoutExpired:
        raise Failed(f"{words}: did not end") from None
    require(done.returncode == 0, f"{words}: exit code {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout
