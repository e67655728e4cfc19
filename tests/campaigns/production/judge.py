"""Watches one strike, and compares what users got with what Biplane said."""

import contextlib
import json
import shutil
import time
from dataclasses import dataclass, field
from pathlib import Path

from pyharness.steps import ROOT, Failed, run

TTL = 5
LONGEST_OUTAGE = 15 + TTL
# Biplane need not notice an outage that is shorter than the time for which it tolerates a failing check.
NOTICED_WITHIN = 12
# A strike lasts until the slowest check has had its effect.
SHORTEST_STRIKE = 18


@dataclass
class Result:
    name: str
    outage: float = 0
    lost_orders: int = 0
    moves: list = field(default_factory=list)
    alerts: list = field(default_factory=list)
    headlines: list = field(default_factory=list)
    errors: list = field(default_factory=list)
    violations: list = field(default_factory=list)

    def expect(self, condition, complaint):
        if not condition:
            self.violations.append(complaint)


class Strike:
    """What Biplane says during one fault, at a controller that the fault leaves alone."""

    def __init__(self, deployment, browsers, name, site):
        self.deployment, self.browsers, self.result = deployment, browsers, Result(f"{name} at {site}")
        self.witness = "west" if site == "east" else "east"
        if site != "third" and "link" not in name:
            self.witness = "third"
        self.old_switchovers = {it["id"] for it in self.get("/v1/switchovers")}
        self.old_outages = {it["id"] for it in self.get("/v1/outages")}
        self.old_alerts, self.overviews, self.alerts = deployment.alerts(), {}, set()
        self.began = time.time()

    def get(self, path):
        """Asks the witness. A cut link may leave it without the leader, and then the third site answers."""
        try:
            return self.deployment.get(path, self.witness)
        except Failed:
            return self.deployment.get(path, "west" if self.witness == "third" else "third")

    def watch(self, shortest=SHORTEST_STRIKE):
        """Returns when users are served and nothing moves any more, or when it is too late for that."""
        struck = time.time()
        while (elapsed := time.time() - struck) < 2 * LONGEST_OUTAGE:
            with contextlib.suppress(Failed):
                overview = self.get("/v1/overview")
                self.overviews[time.time()] = overview
                if elapsed > shortest and self.browsers.are_served(4) and not overview["counts"]["moving"]:
                    break
            time.sleep(0.7)
        self.struck, self.planes_of_users = struck, self.browsers.planes()
        self.status = {it["name"]: it["plane"] for it in self.get("/v1/status")["groups"]}
        self.collect_alerts()

    def collect_alerts(self):
        with contextlib.suppress(Failed):
            # Alertmanager merges an alert with the same labels as one that is still active, and keeps that one's start.
            known = [(it["labels"], it["annotations"]) for it in self.old_alerts]
            self.alerts.update(it["labels"]["kind"] for it in self.deployment.alerts() if (it["labels"], it["annotations"]) not in known)

    def judge(self, is_routine):
        """Call it after the repair, which must not fail users for long either."""
        result, browsers = self.result, self.browsers
        result.outage, result.errors = browsers.longest_outage(self.began), sorted(set(browsers.errors(self.began)))
        result.expect(result.outage <= LONGEST_OUTAGE, f"a user was without service for {result.outage:.1f} s")
        result.expect(self.planes_of_users == {self.status["app"]}, f"`status` has {self.status}, and users got {self.planes_of_users}")
        switchovers = [self.get(f"/v1/switchovers/{it['id']}") for it in self.get("/v1/switchovers") if it["id"] not in self.old_switchovers]
        result.moves, result.alerts = [f"{it['group']} to {it['to']}" for it in reversed(switchovers)], sorted(self.alerts)
        for it in switchovers:
            is_verified = it.get("verification", {}).get("result") == "verified"
            result.expect(is_verified, f"users are served, but the failover of {it['group']} ended: {it['outcome']}")
        self.judge_orders()
        self.judge_console()
        if is_routine:
            result.expect(not switchovers and not self.alerts, "routine work moved users or raised an alarm")
        elif result.outage > TTL:
            reported = [it for it in self.get("/v1/outages") if it["id"] not in self.old_outages]
            # The outage of one of two gateways is none of the group's.
            result.expect(reported or (self.deployment.has_all_gateways() and not switchovers), "users failed, and `report --outages` has no outage")
            result.expect(self.alerts, "users failed, and Alertmanager got no alert")
        return result

    def judge_orders(self):
        acknowledged = self.browsers.take_orders(time.time())
        kept = self.deployment.orders()
        lost = [at for item, at in acknowledged.items() if item not in kept]
        self.result.lost_orders = len(lost)
        self.result.expect(not lost, f"{len(lost)} confirmed orders are lost")

    def judge_console(self):
        page = self.deployment.dir / "page"
        if not page.exists():
            shutil.copytree(ROOT / "src/console/page", page)
            (page / "package.json").write_text('{"type": "module"}')
        script = Path(__file__).with_name("headline.mjs")
        headlines = json.loads(run("node", script, page, input=json.dumps(list(self.overviews.values()))))
        self.result.headlines = list(dict.fromkeys(sentence for _, _, sentence in headlines))
        for moment, (tone, _, sentence) in zip(self.overviews, headlines):
            is_late = all(self.browsers.all_fail_at(it, self.began) for it in (moment, moment - NOTICED_WITHIN))
            self.result.expect(not (is_late and tone == "fine"), f"all users failed, and the console said: {sentence}")
