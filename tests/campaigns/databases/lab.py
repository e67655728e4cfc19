"""A database on east and west, its clients, and the rounds that they go through."""

import datetime
import json
import time

from clients import Clients
from judge import Round, judge
from pyharness.sites import OTHER
from pyharness.steps import require, until

# The time for which a new primary serves before the next step, in seconds. It is above the judge's `TERM_GAP`.
STAY = 2


class Lab:
    """The part that does not depend on who manages the database.

    A subclass adds `switch(plane)`, `boot(plane)`, `require_ready(primary)` and `reports()`.
    """

    def __init__(self, sites, engine, chance):
        self.dir, self.sites, self.engine, self.chance = sites.dir, sites, engine, chance
        self.clients, self.primary = None, "east"
        # The most that a failover may lose in this round: seconds, or None for any loss.
        self.max_loss = None
        # The rows that earlier rounds have lost.
        self.written_off = set()

    def note(self, text):
        """Adds a line to events.log, with the time of the other logs and that of the clients."""
        now = datetime.datetime.now(datetime.timezone.utc)
        with open(self.dir / "events.log", "a") as log:
            print(f"{now:%H:%M:%S.%f} {time.monotonic():.3f} {text}", file=log)

    def start_clients(self, dns):
        self.clients = Clients(self.engine, dns)

    def power_off(self, plane):
        self.note(f"{plane} loses power")
        self.sites.power_off(plane)

    def power_on(self, plane):
        self.note(f"{plane} has power")
        self.sites.heal()
        self.boot(plane)

    def await_writes(self, plane=None, seconds=120):
        """Waits until the gateway's client writes to `plane`, or to any plane, and lets it do so for a while."""
        since = time.monotonic()

        def written():
            write = self.clients.latest("gateway", since)
            require(write, f"the gateway's client says: {self.clients.last_failure('gateway')}")
            return plane in (None, write.server)

        until(f"writes to {plane or 'any plane'}", written, seconds)
        self.note(f"{plane or 'a plane'} takes writes")
        time.sleep(STAY)

    def settle(self):
        """Waits until all clients write to one primary, their rows reach the standby, and a failover is possible."""
        since = time.monotonic()

        def settled():
            writes = {name: self.clients.latest(name, since) for name in self.clients.remote}
            for name, write in writes.items():
                require(write, f"the client {name} says: {self.clients.last_failure(name)}")
            primary = writes["gateway"].server
            require(all(write.server == primary for write in writes.values()), "the clients write to different servers")
            self.require_ready(primary)
            until("a new row on the standby", lambda: self.engine.has_row(OTHER[primary], writes["gateway"].row), 5)
            return primary

        self.primary = until("a primary with a streaming standby", settled, 240, every=0.5)
        self.note(f"{self.primary} is the primary, and the standby streams")

    def restored_rows(self):
        """Returns the rows of a restore from the archive, if the lab has one."""

    def begin(self, max_loss):
        """Prepares a round. `max_loss` is in seconds."""
        self.settle()

    def play(self, scenario, max_loss):
        """Runs one round, and returns its verdict."""
        self.begin(max_loss)
        began = time.monotonic()
        time.sleep(self.chance.uniform(1, 3))
        self.note(f"round: {scenario.name}")
        scenario.act(self, self.primary, OTHER[self.primary])
        self.settle()
        # Take the writes before the rows. Otherwise, the newest writes would seem to be lost.
        ended, writes = time.monotonic(), [it for it in list(self.clients.writes) if it.row not in self.written_off]
        failures = [error for name, at, error in list(self.clients.failures) if at > began and name in self.clients.remote]
        limit = 0 if scenario.lossless else self.max_loss
        round = Round(began, ended, writes, self.engine.rows(self.primary), limit)
        round.moves, round.seamless, round.failures = scenario.moves, scenario.seamless, failures
        round.max_pause, round.restored = scenario.max_pause, self.restored_rows()
        lost = round.lost()
        round.reports = self.reports(expect_count=bool(lost))
        self.written_off.update(write.row for write in lost)
        verdict = judge(round)
        self.note(f"{verdict}; reported: {round.reports}; lost rows: {[write.row for write in lost]}")
        return verdict

    def save_history(self):
        """Writes what the clients saw, for a person who examines a failed run."""
        if self.clients:
            for name, lines in (("writes", self.clients.writes), ("failures", self.clients.failures)):
                (self.dir / f"{name}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in list(lines)))
