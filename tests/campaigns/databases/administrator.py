"""Events that an administrator causes. They take the same arguments as those of `scenarios`."""

import contextlib
import re
import time

from answers import GROUP
from clients import GATEWAY_PORT
from pyharness.steps import ROOT, Failed, require, until

POOL_PORT = 6001


def require_refusal(lab, plane):
    with contextlib.suppress(Failed):
        lab.switch(plane)
    require(lab.status().plane != plane, f"a planned switchover went to {plane}")


def replay_blocked(lab, old, new):
    """A switchover is refused once the agent has seen the lag."""
    with lab.engine.replay_blocked(old, new):
        lab.await_concern(new, "error")
        require_refusal(lab, new)


def replay_just_blocked(lab, old, new):
    """The switchover begins before the agent can have seen the lag."""
    with lab.engine.replay_blocked(old, new):
        lab.switch(new)
    lab.await_writes(new)


def replay_delayed(lab, old, new):
    delay, repair = lab.engine.delay
    lab.engine.change(new, delay)
    lab.await_concern(new, "error")
    require_refusal(lab, new)
    lab.engine.change(new, repair)


def replay_hangs(lab, old, new):
    """The process that replays hangs just before the switchover, which must return to the old primary."""
    with lab.engine.replay_hung(new):
        with contextlib.suppress(Failed):
            lab.switch(new)
        record = lab.get("/v1/switchovers?limit=1")[0]
        require("did not take over" in record["outcome"], f"the switchover says: {record['outcome']}")
        lab.await_writes(old)


def commits_weakened(lab, old, new):
    weaken, repair = lab.engine.weaken
    lab.engine.change(old, weaken)
    if lab.max_loss == 0:
        lab.await_no_guarantee()
    lab.engine.change(old, repair)


@contextlib.contextmanager
def maintenance(lab, plane):
    lab.command("database", "maintain", GROUP, "--plane", plane, "--for", "10m")
    yield
    lab.command("database", "maintain", GROUP, "--end")


def stays_down(lab, plane):
    lab.engine.stop(plane)
    time.sleep(8)
    require(not lab.sites.processes(plane, lab.engine.program), f"the agent has started {plane} during its maintenance")


def standby_maintained(lab, old, new):
    with maintenance(lab, new):
        stays_down(lab, new)


def primary_maintained(lab, old, new):
    with maintenance(lab, old):
        stays_down(lab, old)
        lab.engine.start_by_hand(old)
        lab.await_writes(old)


def standby_restarted(lab, old, new):
    before = set(lab.sites.processes(new, lab.engine.program))
    lab.command("database", "restart", GROUP)
    require(before.isdisjoint(lab.sites.processes(new, lab.engine.program)), f"{new} has not restarted")


def standby_rebuilt(lab, old, new):
    lab.command("database", "rebuild", GROUP, "--yes")
    require(lab.status().role(new) == "rejoining", f"{new} does not make a copy")


def old_primary_started(lab, old, new):
    """The old primary's local job would write to it at once."""
    lab.power_off(old)
    lab.await_writes(new)
    lab.power_on(old)
    until(f"the agent of {old}", lambda: lab.status().server(old).get("stale_since") is None)
    time.sleep(0.5)
    with contextlib.suppress(Failed):
        lab.engine.start_by_hand(old)


def pgbouncer(lab, old, new):
    """A client of PgBouncer, with the guide's settings, must not wait for its default of 15 s."""
    guide = (ROOT / "docs/guides/database-maintenance.md").read_text()
    settings = re.search(r"```ini\n(.*?)```", guide, re.S)[1].replace("6432", str(GATEWAY_PORT))
    (lab.dir / "users.txt").write_text(f'"app" "{lab.engine.password_file.read_text()}"\n')
    own = f"listen_addr = 127.0.0.1\nlisten_port = {POOL_PORT}\nunix_socket_dir =\nauth_file = {lab.dir}/users.txt\n"
    (lab.dir / "pgbouncer.ini").write_text(settings + own)
    lab.sites.start("pgbouncer", "pgbouncer", "--user=postgres", "pgbouncer.ini", site="third")
    lab.clients.start("pool", "third", lambda: ("127.0.0.1", POOL_PORT))
    before = until("a write through PgBouncer", lambda: lab.clients.latest("pool", 0))
    lab.switch(new)
    until("PgBouncer to follow", lambda: lab.clients.latest("pool", 0).server == new)
    lab.note(f"PgBouncer's client wrote on {new} {time.monotonic() - before.acknowledged:.1f} s after the command")
    require(time.monotonic() - before.acknowledged < 12, "PgBouncer's client waited for 12 s or more")
