"""Measures how long Gitea's users wait for a planned move, and how soon a broken Gitea is left."""

import http.client
import itertools
import json
import re
import ssl
import statistics
import threading
import time

from deployment import NAME
from pyharness.clients import in_background
from pyharness.steps import require, until

BROKEN = "/etc/systemd/system/gitea.service.d/broken.conf"
WRITE_EVERY = 0.05


class Writer:
    """Comments on an issue through a gateway, over one connection."""

    def __init__(self, deployment, users):
        self.context = ssl.create_default_context(cafile=deployment.dir / "web-ca.crt")
        self.headers = {"Authorization": f"token {users.token}", "Content-Type": "application/json"}
        self.acknowledged, self.failures, self.has_ended = [], [], threading.Event()
        in_background(self.keep_writing)

    def keep_writing(self):
        connection = http.client.HTTPSConnection(NAME, context=self.context, timeout=70)
        for number in itertools.count():
            try:
                connection.request("POST", "/api/v1/repos/ann/work/issues/1/comments", json.dumps({"body": f"Pause {number}"}), self.headers)
                response = connection.getresponse()
                response.read()
                (self.acknowledged if response.status == 201 else self.failures).append(time.time())
            except (OSError, http.client.HTTPException):
                self.failures.append(time.time())
                connection.close()
            if self.has_ended.wait(WRITE_EVERY):
                return

    def await_write(self):
        since = time.time()
        until("a write", lambda: self.acknowledged and self.acknowledged[-1] > since, every=WRITE_EVERY)


def seconds_of_step(deployment, site, hook):
    """Returns how long the agent's last step of this kind took for the units."""
    journal = deployment.on(site, "journalctl --no-pager -o short-unix -u biplane-database-agent")
    began, ended = re.findall(rf'^([\d.]+) .*units: .*hook="{hook}"', journal, re.MULTILINE)[-2:]
    return float(ended) - float(began)


def decision_after_crash(deployment):
    """Returns the seconds from the crash of east's application, which cannot start again, until the failover is decided."""
    deployment.on("east", f"printf '[Service]\\nExecStartPre=/bin/false\\n' > {BROKEN}; systemctl daemon-reload")
    struck = float(deployment.on("east", "date +%s.%N; systemctl kill -s KILL gitea"))
    until("the failover", lambda: deployment.planes()["app"] == "west")
    steps = deployment.get("/v1/switchovers")[0]["steps"]
    deployment.on("east", f"rm {BROKEN}; systemctl daemon-reload")
    return next(it["wall"] for it in steps if it["step"] == "decided") / 1000 - struck


def pause_of_move(deployment, users):
    """Moves the group back to east. Returns the seconds without a write, and those of the application's own stop and start."""
    writer = Writer(deployment, users)
    writer.await_write()
    until("a planned move", lambda: deployment.biplane("switch app --to east"), every=3)
    writer.await_write()
    writer.has_ended.set()
    require(not writer.failures, f"{len(writer.failures)} writes failed in a planned move")
    pause = max(later - earlier for earlier, later in itertools.pairwise(writer.acknowledged))
    return pause, seconds_of_step(deployment, "west", "stop") + seconds_of_step(deployment, "east", "start")


def measure(deployment, users, rounds):
    deployment.end_cooldown("app", "east")
    decisions, pauses, shares = [], [], []
    for _ in range(rounds):
        decisions.append(decision_after_crash(deployment))
        until("the standby", lambda: deployment.rejoin() is not None and deployment.get("/v1/status")["groups"][0]["database"].get("guarantee"))
        pause, own = pause_of_move(deployment, users)
        pauses.append(pause)
        shares.append(pause - own)
        print(f"       decided after {decisions[-1]:.1f} s; writes paused for {pause:.1f} s, {own:.1f} s of it for Gitea", flush=True)
        deployment.settle()
    for what, values in [("until the decision", decisions), ("planned move", pauses), ("without Gitea's stop and start", shares)]:
        print(f"ok     {what}: {statistics.median(values):.1f} s ({max(values):.1f})")
    return True
