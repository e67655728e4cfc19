"""Named processes in one directory, each with its log."""

import contextlib
import os
import shlex
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from .steps import Failed


def inside(site):
    """The prefix of a command that runs at a site."""
    return ["nsenter", f"--net=/run/netns/{site}"]


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Processes:
    """As a context manager, it kills what still runs at the end."""

    def __init__(self, directory):
        self.dir, self.started = directory, {}

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        for name in list(self.started):
            self.stop(name)

    def start(self, name, *command, site=None, **options):
        """Starts a process, whose output goes to NAME.log. `options` are those of `subprocess.Popen`."""
        with open(self.dir / f"{name}.log", "a") as log:
            # Linux divides processor time between sessions, so each process gets its own.
            usual = {"cwd": self.dir, "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "start_new_session": True}
            self.started[name] = subprocess.Popen([*(inside(site) if site else []), *command], **(usual | options))
        return self.started[name]

    def stop(self, name, by=signal.SIGKILL):
        """Sends a signal, and returns the exit code."""
        self.started[name].send_signal(by)
        return self.wait(name)

    def wait(self, name, seconds=120):
        """Returns the exit code of a process that ends by itself."""
        try:
            code = self.started[name].wait(seconds)
        except subprocess.TimeoutExpired:
            raise Failed(f"{name} did not end within {seconds} s") from None
        del self.started[name]
        return code

    @contextlib.contextmanager
    def paused(self, name):
        self.started[name].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.started[name].send_signal(signal.SIGCONT)

    def log(self, name):
        return (self.dir / f"{name}.log").read_text(errors="replace")

    def write_starter(self, name, *command):
        """Writes a script that starts a server in the background, unless it runs. It stands in for `systemctl start`."""
        words = shlex.join(map(str, ["setsid", "--fork", "flock", "--nonblock", "--close", self.dir / f"{name}.lock", *command]))
        log = shlex.quote(f"{self.dir}/{name}.log")
        script = self.dir / f"start-{name}"
        script.write_text(f"#!/bin/sh\nPATH={shlex.quote(os.environ['PATH'])} {words} </dev/null >>{log} 2>&1\n")
        script.chmod(0o755)
        return script


@contextlib.contextmanager
def directory_kept_on_failure(name):
    """A temporary directory. After an exception it stays, and `tests/run` shows its logs."""
    directory = Path(tempfile.mkdtemp(prefix=f"biplane-{name}-"))
    try:
        yield directory
    except (Exception, SystemExit):
        print(f"kept: {directory}", flush=True)
        raise
    shutil.rmtree(directory)
