"""The events of the campaign. Each gets the lab, the primary's plane and the standby's, and repairs what it broke.

Afterwards, the lab waits until the standby streams, and the judge checks the round.
"""

import contextlib
import signal
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import administrator
import lasting
from answers import GROUP
from pyharness.processes import send
from pyharness.sites import ADDRESS
from pyharness.slowness import starved
from pyharness.steps import Failed, require, until

# Longer than a lease and the wait for it, in seconds: what has not happened by then will not happen.
LONG_ENOUGH = 15
WITHOUT_CONTROLLERS = 60
# The manual's bound on the pause of a planned move: twice `within`, and ten seconds to stop and start the servers.
PLANNED_PAUSE = 30


@dataclass(frozen=True)
class Setup:
    """The settings that a lab keeps for all its rounds."""

    rejoin: str = "auto"
    # More keys of `[groups.orders]`.
    group: str = ""
    packet_filter: bool = False
    # Whether the servers' disks are loop devices.
    devices: bool = False


@dataclass(frozen=True)
class Scenario:
    name: str
    act: Callable
    # As in the judge's `Round`.
    moves: bool | None
    seamless: bool = False
    # Whether no row may be lost, whatever `max_loss` is.
    lossless: bool = False
    # In seconds, with 0 for "none". Random rounds draw their own.
    max_loss: int = 10
    setup: Setup = Setup()
    max_pause: float | None = None
    engines: tuple = ("postgresql", "mysql", "patroni")
    # Whether Biplane stops a primary that works, as the manual says, so that writes may pause for longer than without it.
    fences: bool = False

    def suits(self, engine):
        return engine in self.engines


def planned(lab, old, new):
    lab.switch(new)
    lab.await_writes(new)


def planned_and_back(lab, old, new):
    planned(lab, old, new)
    lab.settle()
    planned(lab, new, old)


def target_lost(lab, old, new):
    """The new primary's site is lost just after its first write, whether or not the old one follows it yet."""
    since = time.monotonic()
    lab.command("switch", GROUP, "--to", new, "--no-wait")
    until(f"a write on {new}", lambda: lab.clients.latest(new, since), every=0.005)
    lab.power_off(new)
    lab.await_writes(old)
    lab.power_on(new)


def drill(lab, old, new):
    lab.command("drill", "start", GROUP, "--stay", "5s")
    lab.await_writes(old)


def power_loss(lab, old, new):
    lab.power_off(old)
    lab.await_writes(new)
    lab.power_on(old)


def slow_controllers(sync_ms=None, both=True):
    """Returns a power loss at which the remaining controllers have slow disks, or else a tenth of a core."""

    def act(lab, old, new):
        with contextlib.ExitStack() as faults:
            for site in [new, "third"] if both else [new]:
                faults.enter_context(lab.disks[site].slowed(sync_ms) if sync_ms else starved(lab.sites.started[site].pid))
            since = time.monotonic()
            time.sleep(LONG_ENOUGH)
            failures = [error for name, at, error in list(lab.clients.failures) if name == "gateway" and at > since]
            require(not failures, f"slow controllers alone made writes fail: {failures[:1]}")
            lab.power_off(old)
            lab.await_writes(new, seconds=180)
        lab.power_on(old)

    return act


def agent_boots_late(lab, old, new):
    """The old primary must stay closed without its agent. Patroni gives up its leader lock meanwhile."""
    lab.power_off(old)
    lab.await_writes(new)
    lab.sites.heal()
    lab.start_controller(old)
    lab.engine.boot(old)
    time.sleep(LONG_ENOUGH)
    lab.start_agent(old)


def returns_stale(lab, old, new):
    """The old primary returns with rows of its own. It must keep them until a person lets it discard them."""
    lab.sites.cut_off(old)
    time.sleep(1)
    power_loss(lab, old, new)
    until(f"{old} to report its fork", lambda: lab.status().role(old) == "forked")
    saved = until("the fork to be saved", lambda: lab.status().saved_fork(old))
    require(Path(saved).exists(), f"the fork is not at {saved}")
    time.sleep(5)
    require(lab.status().role(old) == "forked", f"{old} discarded its fork without permission")
    lab.command("database", "rejoin", GROUP, "--yes")


def failback(lab, old, new):
    power_loss(lab, old, new)
    lab.await_writes(old, seconds=240)


def database_dies(lab, old, new):
    """Either outcome is right: a failover, or a restart in place, which Patroni tries."""
    lab.sites.kill(old, lab.engine.program)
    lab.await_writes()


def primary_paused(lab, old, new):
    """The agent must kill the server. Patroni restarts it, and the group stays if that takes longer than `within`."""
    pids = lab.sites.processes(old, lab.engine.program)
    send(pids, signal.SIGSTOP)
    lab.await_writes(None if lab.engine.name == "patroni" else new)
    send(pids, signal.SIGCONT)


def site_pauses(lab, old, new):
    """The primary's machine stands still for 2 s, as for a snapshot."""
    pids = lab.sites.processes(old)
    lab.sites.cut_off(old)
    send(pids, signal.SIGSTOP)
    time.sleep(2)
    send(pids, signal.SIGCONT)
    lab.sites.heal()
    time.sleep(LONG_ENOUGH / 2)
    lab.await_writes(old)


def site_cut_off(lab, old, new):
    """The site's local job keeps writing for as long as its server lets it."""
    lab.sites.cut_off(old)
    lab.await_writes(new)
    lab.sites.heal()


def planned_while_lagging(lab, old, new):
    """The last rows cannot reach the standby. The switchover may wait or return, but not go on without them."""
    # A standby that lags earlier would end the move before it stops the primary. So the link breaks after the standby has
    # caught up, while the paused agent has yet to stop the writes.
    for _ in range(5):
        logged = len(lab.sites.log("third"))
        lab.command("switch", GROUP, "--to", new, "--no-wait")
        until("the fence", lambda: "fencing" in lab.sites.log("third")[logged:], every=0.002)
        with lab.sites.paused(f"agent-{old}"):
            lab.sites.cut_link(lab.engine.port)
            cut = time.monotonic()
            time.sleep(0.3)
        resumed = time.monotonic()
        time.sleep(LONG_ENOUGH)
        lab.sites.heal()
        # Synchronous replication acknowledges nothing without the link.
        if not lab.max_loss or any(it.server == old and cut < it.sent < resumed for it in list(lab.clients.writes)):
            return
        lab.note("the agent had stopped the writes before its pause, so this move has tested nothing")
        lab.settle()
        if lab.primary == new:
            old, new = new, old
    require(False, "the agent always stopped the writes before its pause: repeat this on a quieter machine")


def behind_then_power_loss(lab, old, new):
    """The standby is further behind than `max_loss`, so only a person may promote it."""
    lab.sites.cut_link(lab.engine.port)
    lab.await_no_guarantee()
    time.sleep(lab.max_loss)
    lab.power_off(old)
    since = time.monotonic()
    time.sleep(LONG_ENOUGH)
    require(not lab.clients.latest(new, since), f"{new} was promoted although it was too far behind")
    lab.accept_loss(new)
    lab.await_writes(new)
    lab.power_on(old)


def lagging_power_loss(lab, old, new):
    """Power fails at about the time at which the guarantee is withdrawn. Either may come first."""
    lab.sites.cut_link(lab.engine.port)
    time.sleep(lab.chance.uniform(0.2, 2))
    lab.power_off(old)
    with contextlib.suppress(Failed):
        lab.await_writes(new, seconds=LONG_ENOUGH)
    status = until("the status", lab.status)
    if status.plane == old and not status.switchover and status.guarantee is None:
        lab.accept_loss(new)
    lab.await_writes(new)
    lab.power_on(old)


def replay_backlog(lab, old, new):
    """The standby has received much more than it has applied."""
    with lab.engine.replay_held(new):
        lab.engine.write_ballast(old)
        time.sleep(LONG_ENOUGH)
        until("a guarantee", lambda: lab.status().guarantee is not None)
        lab.power_off(old)
        time.sleep(LONG_ENOUGH)
    lab.await_writes(new, seconds=300)
    lab.power_on(old)


def agent_away_power_loss(lab, old, new):
    """Only the primary itself sees that its standby follows."""
    lab.stop_agent(new)
    time.sleep(lab.max_loss + 2)
    lab.power_off(old)
    lab.start_agent(new)
    lab.await_writes(new)
    lab.power_on(old)


def link_cut(lab, old, new, port=None):
    lab.sites.cut_link(port)
    lab.await_no_guarantee()
    time.sleep(LONG_ENOUGH / 2)
    lab.await_writes(old)
    lab.sites.heal()


def replication_cut(lab, old, new):
    link_cut(lab, old, new, lab.engine.port)


def wrong_password(lab, old, new):
    """The agents keep their open connections, but could not promote the standby. So the primary must stay."""
    password = lab.engine.password_file.read_text()
    lab.engine.password_file.write_text("outdated")
    lab.await_no_guarantee()
    with contextlib.suppress(Failed):
        lab.switch(new)
    time.sleep(LONG_ENOUGH)
    row = lab.clients.latest("gateway", 0).row
    until("the standby to keep replicating", lambda: lab.engine.has_row(new, row))
    lab.engine.password_file.write_text(password)


def no_controllers(lab, old, new, stops=False):
    for site in ADDRESS:
        lab.stop_controller(site)
    time.sleep(LONG_ENOUGH)
    since = time.monotonic()
    time.sleep(WITHOUT_CONTROLLERS - LONG_ENOUGH)
    require(bool(lab.clients.latest(old, since)) != stops, f"{old} {'kept' if stops else 'stopped'} writing")
    for site in ADDRESS:
        lab.start_controller(site)
    lab.await_writes()


def alone(lab, old, new):
    """The standby's site is lost, and then the quorum."""
    lab.power_off(new)
    time.sleep(lab.max_loss + 2)
    lab.stop_controller("third")
    time.sleep(LONG_ENOUGH)
    lab.start_controller("third")
    lab.power_on(new)


def no_controllers_stop(lab, old, new):
    no_controllers(lab, old, new, stops=True)


def keep_power_loss(lab, old, new):
    """A lease without an end needs two people to confirm that its holder is off."""
    lab.power_off(old)
    since = time.monotonic()
    until("a switchover", lambda: lab.status().switchover)
    time.sleep(LONG_ENOUGH)
    require(not lab.clients.latest(new, since), f"{new} was promoted while {old} had a lease")
    lab.certify_fenced(old)
    lab.await_writes(new)
    lab.power_on(old)


def keep_agent_lost(lab, old, new):
    """Nothing can stop the primary, as when a Patroni site loses only its agent's host. The failover must wait."""
    lab.kill_agent_and_guard(old)
    since = time.monotonic()
    until("a switchover", lambda: lab.status().switchover)
    time.sleep(LONG_ENOUGH)
    require(not lab.clients.latest(new, since), f"{new} was promoted while {old} was writing")
    lab.start_agent(old)
    lab.await_writes(new)


def agent_restarted(lab, old, new, number=signal.SIGTERM):
    lab.stop_agent(old, number)
    lab.start_agent(old)
    time.sleep(LONG_ENOUGH / 2)


def agent_killed(lab, old, new):
    agent_restarted(lab, old, new, signal.SIGKILL)


def agent_dead_cut_off(lab, old, new):
    """Only the guard can stop the primary."""
    lab.stop_agent(old)
    site_cut_off(lab, old, new)
    lab.start_agent(old)


def packet_filter(lab, old, new):
    """Only the kernel can keep the local job from the primary."""
    lab.kill_agent_and_guard(old)
    site_cut_off(lab, old, new)
    lab.start_agent(old)


def leader_lost(lab, old, new):
    with lab.without(lab.engine.leader(old)):
        lab.await_writes(old)
        lab.await_guarantee()


def leader_cut_off(lab, old, new):
    lab.sites.cut_off(lab.engine.leader(old))
    lab.await_writes(old)
    lab.sites.heal()


def leader_switched(lab, old, new):
    lab.engine.switch_inside(old)
    lab.await_writes(old)


def replica_lost(lab, old, new):
    with lab.without(lab.engine.replica(old)):
        time.sleep(LONG_ENOUGH)


def standby_leader_lost(lab, old, new):
    with lab.without(lab.engine.leader(new)):
        row = lab.clients.latest("gateway", 0).row
        until("the other member to follow", lambda: max(lab.engine.rows(new)) > row + 100)


def etcd_lost(lab, old, new):
    """The site's load balancer and its controller are lost with it."""
    with lab.without(old):
        lab.await_writes(new)


STOP, KEEP = (Setup(group=f'lease = {{ on_loss = "{value}" }}') for value in ("stop", "keep"))
UNNOTICED = {"moves": False, "lossless": True, "seamless": True}
PLANNED = {"lossless": True, "max_pause": PLANNED_PAUSE, "fences": True}
OWN_SERVERS = {"engines": ("postgresql", "mysql")}
POSTGRESQL = {"engines": ("postgresql",)}
PAIRS = {"engines": ("patroni-pairs",), "max_loss": 30}
SCENARIOS = {
    scenario.name: scenario
    for scenario in [
        Scenario("planned", planned, moves=True, **PLANNED),
        Scenario("planned-and-back", planned_and_back, moves=True, **PLANNED),
        Scenario("planned-while-lagging", planned_while_lagging, moves=None, lossless=True),
        Scenario("drill", drill, moves=True, **PLANNED),
        Scenario("power-loss", power_loss, moves=True),
        Scenario("one-sync-100ms", slow_controllers(100, both=False), moves=True, **POSTGRESQL),
        Scenario("both-sync-100ms", slow_controllers(100), moves=True, **POSTGRESQL),
        Scenario("one-sync-1s", slow_controllers(1000, both=False), moves=True, **POSTGRESQL),
        Scenario("both-sync-1s", slow_controllers(1000), moves=True, **POSTGRESQL),
        Scenario("one-starved", slow_controllers(both=False), moves=True, **POSTGRESQL),
        Scenario("both-starved", slow_controllers(), moves=True, **POSTGRESQL),
        Scenario("agent-boots-late", agent_boots_late, moves=True),
        Scenario("returns-stale", returns_stale, moves=True, setup=Setup(rejoin="ask")),
        Scenario("failback", failback, moves=True, setup=Setup(group='failback = { after = "10s" }')),
        Scenario("database-dies", database_dies, moves=None),
        Scenario("primary-paused", primary_paused, moves=None),
        Scenario("site-pauses", site_pauses, moves=False, lossless=True, **OWN_SERVERS),
        Scenario("site-cut-off", site_cut_off, moves=True, fences=True),
        Scenario("behind-power-loss", behind_then_power_loss, moves=True),
        Scenario("lagging-power-loss", lagging_power_loss, moves=True, max_loss=5),
        Scenario("replay-backlog", replay_backlog, moves=True),
        Scenario("link-cut", link_cut, moves=False, lossless=True),
        Scenario("wrong-password", wrong_password, **UNNOTICED),
        Scenario("no-controllers", no_controllers, **UNNOTICED),
        Scenario("alone", alone, **UNNOTICED, **OWN_SERVERS),
        Scenario("no-controllers-stop", no_controllers_stop, moves=None, lossless=True, setup=STOP, fences=True),
        Scenario("no-controllers-keep", no_controllers, **UNNOTICED, setup=KEEP),
        Scenario("keep-power-loss", keep_power_loss, moves=True, setup=KEEP),
        Scenario("keep-planned", planned, moves=True, lossless=True, setup=KEEP, fences=True),
        Scenario("keep-agent-lost", keep_agent_lost, moves=True, setup=KEEP, fences=True),
        Scenario("agent-restarted", agent_restarted, **UNNOTICED),
        Scenario("agent-killed", agent_killed, **UNNOTICED),
        Scenario("agent-dead-cut-off", agent_dead_cut_off, moves=True, fences=True),
        Scenario("packet-filter", packet_filter, moves=True, setup=Setup(packet_filter=True), fences=True),
        Scenario("sync-replication-cut", replication_cut, moves=False, lossless=True, max_loss=0),
        Scenario("sync-planned", planned_and_back, moves=True, max_loss=0, **PLANNED, **OWN_SERVERS),
        Scenario("sync-target-lost", target_lost, moves=True, lossless=True, max_loss=0, fences=True, **OWN_SERVERS),
        Scenario("sync-power-loss", power_loss, moves=True, max_loss=0),
        Scenario("replay-blocked", administrator.replay_blocked, **UNNOTICED, **OWN_SERVERS),
        Scenario("replay-just-blocked", administrator.replay_just_blocked, moves=True, **PLANNED, **OWN_SERVERS),
        Scenario("replay-delayed", administrator.replay_delayed, **UNNOTICED, **OWN_SERVERS),
        Scenario("replay-hangs", administrator.replay_hangs, moves=False, **PLANNED, **POSTGRESQL),
        Scenario("sync-commits-weakened", administrator.commits_weakened, **UNNOTICED, max_loss=0, **POSTGRESQL),
        Scenario("standby-maintained", administrator.standby_maintained, **UNNOTICED, **OWN_SERVERS),
        Scenario("primary-maintained", administrator.primary_maintained, moves=False, lossless=True, **OWN_SERVERS),
        Scenario("standby-restarted", administrator.standby_restarted, moves=False, lossless=True, **OWN_SERVERS),
        Scenario("standby-rebuilt", administrator.standby_rebuilt, moves=False, lossless=True, **OWN_SERVERS),
        Scenario("old-primary-started", administrator.old_primary_started, moves=True, **OWN_SERVERS),
        Scenario("pgbouncer", administrator.pgbouncer, moves=True, **PLANNED, **POSTGRESQL),
        Scenario("disk-full", lasting.disk_full, moves=True, fences=True, **OWN_SERVERS),
        Scenario("disk-hung", lasting.disk_hung, moves=True, setup=Setup(devices=True), **OWN_SERVERS),
        Scenario("disk-read-only", lasting.disk_read_only, moves=True, setup=Setup(devices=True), **OWN_SERVERS),
        Scenario("batch-slow-link", lasting.batch_over_slow_link, moves=False, lossless=True, max_pause=10, **POSTGRESQL),
        Scenario("planned-slow-link", lasting.planned_over_slow_link, moves=True, **PLANNED, **POSTGRESQL),
        Scenario("backup-power-loss", lasting.backup_power_loss, moves=True, **OWN_SERVERS),
        Scenario("archive-at-primary", lasting.archive_lost_with, moves=True, **POSTGRESQL),
        Scenario("archive-at-standby", lasting.archive_lost_with_standby, moves=False, lossless=True, max_pause=10, **POSTGRESQL),
        Scenario("archive-fails", lasting.archive_fails, **UNNOTICED, **POSTGRESQL),
        Scenario("second-failure", lasting.second_failure, moves=True, **OWN_SERVERS),
        Scenario("maintenance-site-lost", lasting.maintenance_site_lost, moves=True, **OWN_SERVERS),
        Scenario("agent-away-power-loss", agent_away_power_loss, moves=True, **POSTGRESQL),
        Scenario("maintenance-cut-off", lasting.maintenance_cut_off, moves=False, lossless=True, fences=True, **OWN_SERVERS),
        Scenario("leader-lost", leader_lost, moves=False, **PAIRS),
        Scenario("pairs-planned", planned, moves=True, **PLANNED, **PAIRS),
        Scenario("pairs-power-loss", power_loss, moves=True, **PAIRS),
        Scenario("etcd-lost", etcd_lost, moves=True, **PAIRS),
        Scenario("leader-switched", leader_switched, moves=False, lossless=True, **PAIRS),
        Scenario("replica-lost", replica_lost, **UNNOTICED, **PAIRS),
        Scenario("standby-leader-lost", standby_leader_lost, **UNNOTICED, **PAIRS),
        Scenario("leader-cut-off", leader_cut_off, moves=False, fences=True, **PAIRS),
    ]
}
# The events of random rounds, with their weights. All of them have the default setup.
RANDOM = {
    "planned": 3,
    "drill": 1,
    "power-loss": 3,
    "lagging-power-loss": 2,
    "site-cut-off": 2,
    "database-dies": 1,
    "primary-paused": 1,
    "agent-dead-cut-off": 1,
    "agent-restarted": 1,
    "agent-killed": 1,
    "link-cut": 1,
    "replay-blocked": 1,
    "replay-just-blocked": 1,
    "replay-delayed": 1,
    "replay-hangs": 1,
    "sync-commits-weakened": 1,
    "standby-maintained": 1,
    "primary-maintained": 1,
    "standby-restarted": 1,
    "standby-rebuilt": 1,
    "old-primary-started": 1,
    "disk-full": 1,
    "batch-slow-link": 1,
    "planned-slow-link": 1,
    "backup-power-loss": 1,
    "archive-at-primary": 1,
    "archive-at-standby": 1,
    "archive-fails": 1,
    "second-failure": 1,
    "maintenance-cut-off": 1,
} | {name: 1 for name, scenario in SCENARIOS.items() if scenario.suits("patroni-pairs")}
