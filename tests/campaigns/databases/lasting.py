"""Faults that last, and second failures. They take the same arguments as the events of `scenarios`."""

import contextlib
import shutil
import time

from administrator import maintenance, require_refusal
from answers import GROUP
from pyharness.steps import require, run, until

# The size of a server's disk, unless a fault makes it smaller.
DISK = "size=4g"


def mount_disk(directory, is_device):
    """Only a file system on a block device can freeze, or fail."""
    if is_device:
        image = directory.with_name(f"{directory.name}.img")
        run("mkfs.ext4", "-q", "-e", "remount-ro", image, "2G")
        return run("mount", "-o", "loop", image, directory)
    run("mount", "-t", "tmpfs", "-o", f"{DISK},mode=755", "disk", directory)


@contextlib.contextmanager
def small_disk(lab, plane, free_mb):
    home = lab.engine.home(plane)
    run("mount", "-o", f"remount,size={shutil.disk_usage(home).used + (free_mb << 20)}", home)
    yield home
    run("mount", "-o", f"remount,{DISK}", home)


def disk_full(lab, old, new):
    with small_disk(lab, old, 32) as home:
        run("cp", "/dev/zero", home / "filler", code=1)
        lab.await_writes(new)
        (home / "filler").unlink()


def disk_hung(lab, old, new):
    run("fsfreeze", "--freeze", lab.engine.home(old))
    try:
        lab.await_writes(new)
    finally:
        run("fsfreeze", "--unfreeze", lab.engine.home(old))


def disk_read_only(lab, old, new):
    """The journal aborts, as after an error of the device. A reboot repairs it."""
    home = lab.engine.home(old)
    run("sync", "--file-system", home)
    run("mount", "-o", "remount,abort", home, code=None)
    lab.await_writes(new)
    lab.power_off(old)
    until("the disk to be free", lambda: run("umount", home) is not None)
    run("mount", "-o", "loop", home.with_name(f"{home.name}.img"), home)
    lab.power_on(old)


def batch_over_slow_link(lab, old, new):
    """A job writes more WAL than the primary's disk holds, and the standby gets almost none of it."""
    with lab.engine.little_wal(old), small_disk(lab, old, 300), lab.sites.throttled(new, "4mbit"):
        for _ in range(50):
            lab.engine.write_wal(old, megabytes=8)
            time.sleep(1)
        lab.await_writes(old)
    lab.command("database", "rebuild", GROUP, "--yes")


def planned_over_slow_link(lab, old, new):
    with lab.sites.throttled(new, "8mbit"):
        lab.engine.write_wal(old, megabytes=3)
        lab.switch(new)
    lab.await_writes(new)


def backup_power_loss(lab, old, new):
    with lab.engine.backup_running(new):
        lab.power_off(old)
        lab.await_writes(new)
    lab.power_on(old)


def archive_lost_with(lab, lost, other):
    with lab.engine.archive_hung():
        lab.power_off(lost)
        time.sleep(10)
        lab.await_writes(other)
    lab.power_on(lost)


def archive_lost_with_standby(lab, old, new):
    archive_lost_with(lab, new, old)


def archive_fails(lab, old, new):
    with lab.engine.archive_failing(old):
        require_refusal(lab, new)
        outcome = lab.get("/v1/switchovers?limit=1")[0]["outcome"]
        require("archiving fails" in outcome, f"the switchover says: {outcome}")


def second_failure(lab, old, new):
    """The first primary returns only after the second is lost, and a person gives up the second's rows."""
    lab.power_off(old)
    lab.await_writes(new)
    # Until then, the bound of its lease would let the first primary take over by itself.
    time.sleep(lab.max_loss)
    lab.power_off(new)
    lab.power_on(old)
    lab.sites.cut_off(new)
    until("the loss to be accepted", lambda: lab.accept_loss(old) or True)
    lab.await_writes(old)
    lab.power_on(new)


def maintenance_site_lost(lab, old, new):
    with maintenance(lab, new):
        lab.power_off(old)
        lab.await_writes(new)
    lab.power_on(old)


def maintenance_cut_off(lab, old, new):
    """The freeze keeps the group there, so that the agent must undo its own fence."""
    lab.command("freeze", GROUP)
    with maintenance(lab, old):
        lab.sites.cut_off(old)
        time.sleep(10)
        lab.sites.heal()
        lab.await_writes(old)
    lab.command("thaw", GROUP)
