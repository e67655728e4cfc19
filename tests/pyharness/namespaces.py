"""Runs a script in network, mount and PID namespaces of its own: all ports are free, and no child outlives it."""

import os
import sys
import tempfile
from pathlib import Path

INSIDE = "BIPLANE_TEST_ROOM"


def isolated(*arguments):
    """Returns the command that runs this script with other arguments in new namespaces. Without root, it needs user namespaces."""
    user = ["--map-root-user"] if os.geteuid() else []
    return [
        *("setpriv", "--pdeathsig", "KILL"),
        *("unshare", *user, "--net", "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"),
        # The first process of a PID namespace must collect orphans, such as a killed PostgreSQL. A waiting shell does.
        *("bash", "-c", f'ip link set lo up && {INSIDE}=1 "$@"; exit', "isolated"),
        *(sys.executable, "-B", Path(sys.argv[0]).resolve(), *arguments),
    ]


def isolate():
    """Starts this script again in new namespaces, unless it runs in them."""
    if not os.environ.get(INSIDE):
        os.execvp("setpriv", isolated(*sys.argv[1:]))


def directory_in_memory(name):
    """Creates a directory for a run. On a disk, all sites would wait for each other's syncs."""
    directory = Path(tempfile.mkdtemp(prefix=f"biplane-{name}-", dir=os.environ.get("TMPDIR", "/dev/shm")))
    directory.chmod(0o755)
    return directory
