"""usage: tests/campaign upgrade [ROUNDS | quick] [OLD_BINARY [NEW_BINARY]]

Replaces the processes of a cluster one at a time, under load: half-way, back, and to the end.
Clients behave as behind a load balancer: they leave a process
before it stops and return when it serves. They never retry, so every error at any other process fails the run.
`quick` is one round with a fifth of the load, in which only one controller is upgraded and taken back.
"""

import collections
import contextlib
import itertools
import json
import re
import sys
import threading
import time
from pathlib import Path

from lab import AGENTS, API, GATEWAYS, Lab, other, say, through_dns, through_gateway
from pyharness.clients import in_background
from pyharness.namespaces import isolate
from pyharness.steps import require, run_script, until

Size = collections.namedtuple("Size", "rate first_upgraded")
# The requests a second of all kinds together, and the controllers that are upgraded and taken back.
FULL, QUICK = Size(500, ["a", "c"]), Size(100, ["a"])
# Members compare digests of their states at each multiple of this index.
DIGEST_ENTRIES = 64
ALARMING = re.compile("holds another state|not that of a majority|differs from the majority|no part in consensus|cannot read|panicked")
# Less than `election_min`, so that the pause starts no election.
PAUSE_SECONDS = 0.4


class Load:
    """Steady requests: one thread for each kind of request and each process."""

    def __init__(self, cluster, total):
        self.answered = collections.Counter()
        self.failures = []
        self.gates = collections.defaultdict(list)
        self.ended = threading.Event()
        self.threads = []
        freezes = itertools.cycle([{"on": True}, {"on": False}])
        self.began = time.monotonic()
        # Each rate is per process. The rates add up to more than `total`, because a process gets no
        # requests while it is being replaced.
        for kind, names, rate, request in [
            ("gateway", GATEWAYS, 0.27 * total, through_gateway),
            ("DNS", API, 0.18 * total, through_dns),
            ("API read", API, 4, lambda member: cluster.api("/v1/routes", member)),
            ("API write", API, 4, lambda member: cluster.api("/v1/groups/spare/freeze", member, next(freezes))),
        ]:
            for name in names:
                gate = threading.Lock()
                self.gates[name].append(gate)
                self.threads.append(in_background(self.run, kind, name, rate, request, gate))

    def run(self, kind, name, rate, request, gate):
        due = time.monotonic()
        while not self.ended.wait(max(0, due - time.monotonic())):
            # Catch up on late requests, but on at most one second's worth.
            due = max(due + 1 / rate, time.monotonic() - 1)
            with gate:
                try:
                    request(name)
                    self.answered[kind, name] += 1
                except Exception as error:
                    self.failures.append(f"{kind} request to {name} failed: {error!r}")
                    say(self.failures[-1])

    @contextlib.contextmanager
    def avoiding(self, name):
        with contextlib.ExitStack() as closed:
            for gate in self.gates[name]:
                closed.enter_context(gate)
            yield

    def stop(self):
        """Returns the requests a second that were answered."""
        self.ended.set()
        for thread in self.threads:
            thread.join()
        return sum(self.answered.values()) / (time.monotonic() - self.began)


class Upgrade:
    """The steps of the upgrade, and the switchovers that they ordered."""

    def __init__(self, cluster, load, old, new):
        self.cluster, self.load, self.old, self.new = cluster, load, old, new
        self.ordered = collections.Counter()
        self.rounds = 0
        self.old_ruleset = cluster.api("/v1/status")["ruleset"]

    def replace(self, name, binary):
        say(f"{'upgrading' if binary is self.new else 'taking back'} {name}")
        with self.load.avoiding(name):
            self.cluster.stop(name)
            self.cluster.start_serving(binary, name)

    def leader(self):
        return until("a leader", lambda: self.cluster.api("/v1/status")["leader"])

    def hand_over_to(self, members):
        """Moves the leadership to one of `members`. A leader hands over to its most up-to-date
        follower, so the other followers are paused briefly to make them lag.
        """
        cluster = self.cluster
        for _ in range(20):
            leader = self.leader()
            if leader in members:
                return
            with contextlib.ExitStack() as pauses:
                for rival in set(API) - members - {leader}:
                    pauses.enter_context(self.load.avoiding(rival))
                    pauses.enter_context(cluster.processes.paused(rival))
                drill = cluster.api("/v1/drills", leader, {"group": "shop", "kind": "controllers", "stay_ms": 1000})
                time.sleep(PAUSE_SECONDS)
            until("the drill to end", lambda: cluster.api(drill["url"]).get("ended"))
        require(False, f"none of {members} became leader")

    def switch(self, group):
        self.ordered[group] += 1
        return self.cluster.switch(group)

    def exercise(self, state):
        """Logs entries of many kinds, then checks the cluster."""
        cluster = self.cluster
        self.rounds += 1
        say(f"{state}: leader {self.leader()}, ruleset {cluster.api('/v1/status')['ruleset']}")
        plane = self.switch("shop")
        until(f"DNS and gateways to lead to {plane}", lambda: {*map(through_dns, API), *map(through_gateway, GATEWAYS)} == {plane})
        self.switch("db")
        cluster.fail_over_mail()
        cluster.command("drill", "start", "shop", "--stay", "1s")
        self.ordered.update(mail=1, shop=2)
        cluster.command("switch", "shop", "--to", plane, code=1)
        cluster.command("token", "create", f"user-{self.rounds}", "--role", "viewer")
        cluster.command("token", "revoke", f"user-{self.rounds}")
        cluster.change_configuration(refresh=100 + self.rounds)
        self.check()

    def check(self):
        cluster = self.cluster
        # Wait until a few entries after the next comparison of state digests. By then, every member
        # has received the others' digests.
        compared = (cluster.api("/v1/status")["applied"] // DIGEST_ENTRIES + 1) * DIGEST_ENTRIES + 8
        for member in API:
            until(f"{member} to apply entry {compared}", lambda: cluster.api("/v1/status", member)["applied"] >= compared)
            roles = {seen["name"]: seen["role"] for seen in cluster.api("/v1/status", member)["members"]}
            require(set(roles.values()) <= {"leader", "follower"}, f"{member} sees {roles}")
        for name, process in cluster.processes.started.items():
            require(process.poll() is None, f"{name} ended with {process.returncode}")
        require(not self.load.failures, f"{len(self.load.failures)} requests failed")
        require(not alarming_lines(cluster), "a process logged a disagreement")
        made = collections.Counter(record["group"] for record in cluster.api("/v1/switchovers"))
        require(made == self.ordered, f"switchovers ordered: {self.ordered}; made: {made}")

    def checked(self):
        """Retries the new binary's `upgrade check` until it passes, and returns its output."""
        return json.loads(until("upgrade check to pass", lambda: self.cluster.command("upgrade", "check", "--json", binary=self.new)))

    def require_old_ruleset(self):
        require(self.cluster.api("/v1/status")["ruleset"] == self.old_ruleset, "the ruleset rose before the upgrade was finished")

    def half_way_and_back(self, members):
        self.replace("edge-2", self.new)
        self.switch("shop")
        old, new = set(API), set()
        for member in members:
            self.replace(member, self.new)
            old.remove(member)
            new.add(member)
            for version, leaders in [("new", new), ("old", old)]:
                self.hand_over_to(leaders)
                self.exercise(f"{len(new)} of 3 upgraded, {version} leader")
            upgraded = {seen["name"] for seen in self.checked()["controllers"] if seen["upgraded"]}
            require(upgraded == new, f"upgrade check takes {upgraded} for upgraded, not {new}")
        self.cluster.command("upgrade", "finish", binary=self.new, code=1)
        self.require_old_ruleset()
        for name in [*reversed(members), "edge-2"]:
            self.replace(name, self.old)
        self.exercise("all taken back")

    def upgrade_controllers_and_finish(self):
        cluster = self.cluster
        for _ in API:
            self.replace(self.checked()["next"], self.new)
        until("the raise to be held", lambda: cluster.api("/v1/upgrade").get("raise_in_ms"))
        self.switch("shop")
        self.require_old_ruleset()
        # All controllers run the new binary, but a downgrade must work until the ruleset is raised.
        self.replace("b", self.old)
        self.check()
        self.replace("b", self.new)
        until("all to know the ruleset", lambda: all(cluster.api("/v1/upgrade", member).get("ready") for member in API))
        cluster.command("upgrade", "finish", "--backup", "before.backup", binary=self.new)
        require(cluster.api("/v1/status")["ruleset"] > self.old_ruleset, "the ruleset did not rise")

    def run(self, first_upgraded):
        cluster = self.cluster
        self.half_way_and_back(first_upgraded)
        self.upgrade_controllers_and_finish()
        self.exercise("finished, with old gateways, agents and command line")
        cluster.binary = self.new
        for name in GATEWAYS:
            self.replace(name, self.new)
        for _ in AGENTS:
            active = cluster.group("db")["plane"]
            self.replace(next(name for name, plane in AGENTS.items() if plane != active), self.new)
            self.switch("db")
        self.switch("shop")
        self.check()

    def go_back_by_restore(self):
        """Downgrades after the ruleset was raised: restores the earlier backup, and starts the old
        binary on it. No group may change its plane.
        """
        cluster = self.cluster
        planes = {group["name"]: group["plane"] for group in cluster.api("/v1/status")["groups"]}
        cluster.stop(*API)
        routes = ["--look", "cluster/a/data", "--routes", "newest"]
        cluster.command("restore", "before.backup", "cluster/back", "--authority", "cluster", "--keep-ruleset", *routes)
        cluster.adopt(cluster.dir / "back")
        cluster.binary = self.old
        cluster.start_serving(self.old, *API)
        cluster.certify_fenced("db", other(planes["db"]), "the old controllers are off")
        until("db to start", lambda: not cluster.group("db").get("switchover"))
        groups = cluster.api("/v1/status")["groups"]
        require({group["name"]: group["plane"] for group in groups} == planes, "the restore moved a group")
        require({*map(through_dns, API), *map(through_gateway, GATEWAYS)} == {planes["shop"]}, "the restore moved users")
        plane = cluster.switch("shop")
        until("the gateways to follow the restored cluster", lambda: {*map(through_gateway, GATEWAYS)} == {plane})


def alarming_lines(cluster):
    logs = sorted(cluster.processes.dir.glob("*.log"))
    return [f"{log.name}: {line}" for log in logs for line in log.read_text().splitlines() if ALARMING.search(line)]


def one_round(old, new, size):
    """Returns the number of requests."""
    with Lab(old) as cluster:
        cluster.start_serving(old, *API, *GATEWAYS, *AGENTS)
        noted = cluster.api("/v1/audit/head")["head"]
        load = Load(cluster, size.rate)
        upgrade = Upgrade(cluster, load, old, new)
        try:
            upgrade.run(size.first_upgraded)
        finally:
            rate = load.stop()
            for line in alarming_lines(cluster)[:10]:
                say(line)
        for (kind, name), count in sorted(load.answered.items()):
            say(f"{name} answered {count} {kind} requests")
        require(not load.failures, f"{len(load.failures)} requests failed")
        require(rate >= size.rate, f"the load was only {rate:.0f} requests a second: this machine is too busy")
        cluster.command("audit", "export", "audit.jsonl")
        cluster.command("audit", "verify", "audit.jsonl", "--head", noted)
        status = cluster.api("/v1/status")
        say(f"{rate:.0f} requests a second, none failed; {status['applied']} entries; ruleset {status['ruleset']}")
        upgrade.go_back_by_restore()
        return sum(load.answered.values())


def main():
    if len(sys.argv) != 4 or not (sys.argv[1].isdigit() or sys.argv[1] == "quick"):
        return __doc__
    isolate()
    rounds, size = (1, QUICK) if sys.argv[1] == "quick" else (int(sys.argv[1]), FULL)
    old, new = (Path(binary).resolve() for binary in sys.argv[2:])
    requests = 0
    for number in range(1, rounds + 1):
        say(f"round {number} of {rounds}")
        requests += one_round(old, new, size)
    say(f"ok: {rounds} rounds, {requests} requests, none failed")


if __name__ == "__main__":
    run_script(main)
