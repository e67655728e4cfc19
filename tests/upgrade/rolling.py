"""usage: tests/campaign upgrade [OLD_BINARY [NEW_BINARY]]

Replaces the processes of a cluster one at a time, under load. Clients behave as behind a load balancer: they leave a process
before it stops and return when it serves. They never retry, so every error at any other process fails the run.
"""

import collections
import contextlib
import filecmp
import itertools
import re
import sys
import threading
from pathlib import Path

from cluster import AGENTS, API, GATEWAYS, Cluster, isolate, require, say, through_dns, through_gateway, until

# Members compare digests of their states at each multiple of this index.
DIGEST_ENTRIES = 64
ALARMING = re.compile("holds another state|not that of a majority|differs from the majority|no part in consensus|cannot read|panicked")


class Load:
    """Steady requests: one thread for each kind of request and each process."""

    def __init__(self, cluster):
        self.answered = collections.Counter()
        self.failures = []
        self.gates = collections.defaultdict(list)
        self.ended = threading.Event()
        self.threads = []
        freezes = itertools.cycle([{"on": True}, {"on": False}])
        for kind, names, pause, request in [
            ("gateway", GATEWAYS, 0.04, through_gateway),
            ("DNS", API, 0.05, through_dns),
            ("API read", API, 0.25, lambda member: cluster.api("/v1/routes", member)),
            ("API write", API, 0.25, lambda member: cluster.api("/v1/groups/spare/freeze", member, next(freezes))),
        ]:
            for name in names:
                gate = threading.Lock()
                self.gates[name].append(gate)
                self.threads.append(threading.Thread(target=self.run, args=[kind, name, pause, request, gate], daemon=True))
                self.threads[-1].start()

    def run(self, kind, name, pause, request, gate):
        while not self.ended.wait(pause):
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
        self.ended.set()
        for thread in self.threads:
            thread.join()


class Upgrade:
    """The steps of the upgrade, and the switchovers that they ordered."""

    def __init__(self, cluster, load, new):
        self.cluster, self.load, self.new = cluster, load, new
        self.ordered = collections.Counter()
        self.rounds = 0

    def replace(self, name):
        say(f"replacing {name}")
        with self.load.avoiding(name):
            self.cluster.stop(name)
            self.cluster.start(self.new, name)

    def leader(self):
        return until("a leader", lambda: self.cluster.api("/v1/status")["leader"])

    def hand_over_to(self, members):
        for _ in range(20):
            if self.leader() in members:
                return
            self.cluster.cli("drill", "start", "shop", "--kind", "controllers", "--stay", "1s")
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
        cluster.cli("drill", "start", "shop", "--stay", "1s")
        self.ordered.update(mail=1, shop=2)
        cluster.cli("switch", "shop", "--to", plane, code=1)
        cluster.cli("token", "create", f"user-{self.rounds}", "--role", "viewer")
        cluster.cli("token", "revoke", f"user-{self.rounds}")
        cluster.change_configuration(refresh=100 + self.rounds)
        self.check()

    def check(self):
        cluster = self.cluster
        # A few entries after the next comparison, every member has heard the others' digests.
        compared = (cluster.api("/v1/status")["applied"] // DIGEST_ENTRIES + 1) * DIGEST_ENTRIES + 8
        for member in API:
            until(f"{member} to apply entry {compared}", lambda: cluster.api("/v1/status", member)["applied"] >= compared)
            roles = {seen["name"]: seen["role"] for seen in cluster.api("/v1/status", member)["members"]}
            require(set(roles.values()) <= {"leader", "follower"}, f"{member} sees {roles}")
        for name, process in cluster.processes.items():
            require(process.poll() is None, f"{name} ended with {process.returncode}")
        require(not self.load.failures, f"{len(self.load.failures)} requests failed")
        require(not alarming_lines(cluster), "a process logged a disagreement")
        made = collections.Counter(record["group"] for record in cluster.api("/v1/switchovers"))
        require(made == self.ordered, f"switchovers ordered: {self.ordered}; made: {made}")

    def run(self, raises_ruleset):
        cluster = self.cluster
        old_ruleset = cluster.api("/v1/status")["ruleset"]
        self.replace("edge-2")
        self.switch("shop")
        old, new = set(API), set()
        # Leaders mostly hand over to the lowest id. In this order, a and b run different versions in both mixed states.
        for member in ["a", "c"]:
            self.replace(member)
            old.remove(member)
            new.add(member)
            for version, members in [("new", new), ("old", old)]:
                self.hand_over_to(members)
                self.exercise(f"{len(new)} of 3 upgraded, {version} leader")
            require(cluster.api("/v1/status")["ruleset"] == old_ruleset, "the ruleset rose while an old member ran")
        self.replace(old.pop())
        if raises_ruleset:
            until(f"a ruleset above {old_ruleset}", lambda: cluster.api("/v1/status")["ruleset"] > old_ruleset)
        else:
            say("SKIPPED: the ruleset cannot rise, because both binaries are the same")
        self.exercise("3 of 3 upgraded, old gateway, agents and command line")
        cluster.client = self.new
        self.replace("edge-1")
        for _ in AGENTS:
            active = cluster.group("db")["plane"]
            self.replace(next(name for name, plane in AGENTS.items() if plane != active))
            self.switch("db")
        self.switch("shop")
        self.check()


def alarming_lines(cluster):
    logs = sorted(cluster.dir.glob("*.log"))
    return [f"{log.name}: {line}" for log in logs for line in log.read_text().splitlines() if ALARMING.search(line)]


def main(old, new):
    with Cluster(old) as cluster:
        cluster.start(old, *API, *GATEWAYS, *AGENTS)
        noted = cluster.api("/v1/audit/head")["head"]
        load = Load(cluster)
        try:
            Upgrade(cluster, load, new).run(raises_ruleset=not filecmp.cmp(old, new, shallow=False))
        finally:
            load.stop()
            for line in alarming_lines(cluster)[:10]:
                say(line)
        for (kind, name), count in sorted(load.answered.items()):
            say(f"{name} answered {count} {kind} requests")
        require(not load.failures, f"{len(load.failures)} requests failed")
        cluster.cli("audit", "export", "audit.jsonl")
        cluster.cli("audit", "verify", "audit.jsonl", "--head", noted)
        status = cluster.api("/v1/status")
        say(f"ok: {sum(load.answered.values())} requests, none failed; {status['applied']} entries; ruleset {status['ruleset']}")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    isolate()
    main(*(Path(binary).resolve() for binary in sys.argv[1:]))
