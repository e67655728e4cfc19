"""Repeats a round's faults on the same servers without Biplane. No person acts, and a host starts its server when it boots."""

import contextlib
import time

from clients import Clients
from judge import Verdict, interruption
from lab import Lab
from pyharness.sites import PLANES
from pyharness.steps import Failed, until

# The time for which a fault lasts if the round waits for a failover that cannot come, in seconds.
LASTS = 60


class ControlLab(Lab):
    def __init__(self, sites, engine, chance):
        super().__init__(sites, engine, chance)
        # Patroni would otherwise wait for an agent.
        engine.ask_agents = lambda member: None
        engine.create()
        self.clients = Clients(engine, dns=False)

    def command(self, *words):
        """There is no Biplane to command."""

    switch = accept_loss = await_guarantee = await_no_guarantee = await_concern = stop_agent = start_agent = command

    def status(self, *words):
        raise Failed("the round depends on Biplane's answers")

    get = status

    def hosts(self, plane):
        return [host for host in self.sites.address if host.startswith(plane)]

    def power_off(self, plane):
        for host in self.hosts(plane):
            super().power_off(host)

    def boot(self, plane):
        for host in self.hosts(plane):
            getattr(self.engine, "start_by_hand", self.engine.boot)(host)
        if self.engine.name == "mysql" and plane == "east":
            self.engine.query(plane, "SET GLOBAL read_only = OFF")

    @contextlib.contextmanager
    def without(self, host):
        super().power_off(host)
        yield
        self.sites.heal()
        self.engine.boot(host)

    def await_writes(self, plane=None, seconds=LASTS):
        since = time.monotonic()
        with contextlib.suppress(Failed):
            until("writes", lambda: self.clients.latest(plane or "east", since), LASTS)

    def play(self, scenario, max_loss):
        self.await_writes()
        self.max_loss, began = max_loss, time.monotonic()
        scenario.act(self, *PLANES)
        self.await_writes()
        return Verdict(0, 0, {"any": interruption(list(self.clients.writes), began, time.monotonic())}, [], False)
