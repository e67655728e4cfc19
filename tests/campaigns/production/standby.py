"""Isolation drills and site drills in the reference deployment. A real loss of east then shows whether they told the truth."""

import collections
import itertools
import json
import random
import ssl
import threading
import time
from pathlib import Path

import cut
import planted
from browsers import Client
from crowd import send
from deployment import guide_blocks
from hosts import ADDRESS, SITE_OF
from pyharness.clients import in_background
from pyharness.sites import OTHER, PLANES
from pyharness.steps import ROOT, require, run, until

# The requests a second that the workers of small_shop.py can serve on west, and a load below that.
CAPACITY = 20
USUAL_RATE = 12
# A gateway names a page after three clients, and one of the two gateways gets three of five.
VISITORS = 5
# Longer than any cache of planted.py.
LONG_STAY = 170
# The pages whose kind of dependency the guide lists under "What the drill cannot find".
BEYOND_THE_DRILL = {"prices", "payment", "invoice", "route-planner"}


def set_up(deployment):
    [(_, block)] = guide_blocks(ROOT / "docs/guides/isolation-drills.md")
    for plane in PLANES:
        deployment.on(plane, block)
    until("both agents", lambda: len(deployment.get("/v1/dependencies")["agents"]) == 2)
    deployment.settle()


def drill(deployment, words):
    print(deployment.biplane(f"drill {words}", code=None).strip())
    return deployment.get("/v1/site-drills/last")


def site_drill_when_admitted(deployment):
    """A drill is refused while users count as failing, which a pool of connections does for 15 s after its last failure."""

    def admitted():
        record = drill(deployment, "site --stay 10s --step 2s --cut")
        if record["verdict"] == "refused":
            print("RETRY: the site drill was refused")
        return record["verdict"] != "refused" and record

    return until("the site drill to be admitted", admitted, seconds=200, every=20)


def cut_ends_without_biplane(deployment):
    """Stops every Biplane process of every host under a cut, and leaves the cut to Linux."""
    active = deployment.planes()["app"]
    standby, hosts = OTHER[active], SITE_OF.values()

    def gets_through():
        return deployment.on(standby, f"runuser -u nobody -- curl -sfm 1 http://{ADDRESS[active]}:8080/", code=None)

    cut.expect_no_cut(deployment, "before the drill")
    deployment.biplane("drill isolate --stay 10m --no-wait")
    cut.expect_cut(deployment, "beside NAT")
    time.sleep(4)
    require(not gets_through(), "the cut has not lasted")
    units = "biplane-controller biplane-gateway biplane-database-agent"
    began = time.monotonic()
    # A killed process would be restarted, and could end the cut itself.
    for site in standby, *hosts:
        deployment.on(site, f"for unit in {units}; do systemctl kill --signal=STOP --kill-whom=main $unit || true; done")
    until("the cut to end", gets_through, seconds=15)
    took = time.monotonic() - began
    for site in hosts:
        deployment.on(site, f"for unit in {units}; do systemctl kill --signal=KILL --kill-whom=main $unit || true; done")
    until("the drill to end", lambda: deployment.get("/v1/site-drills/last")["state"] == "ended")
    require(deployment.get("/v1/site-drills/last")["verdict"] == "interrupted", "a drill without its cut must prove nothing")
    print(f"ok     the cut ended {took:.1f} s after Biplane's processes had stopped")


def beside_firewalls(deployment):
    cut.prepare(deployment)
    set_up(deployment)
    return cut.beside_firewalls(deployment)


def quick(deployment, browsers):
    cut.prepare(deployment)
    set_up(deployment)
    until("users to be served", lambda: browsers.are_served(3))
    before = deployment.planes()
    require(site_drill_when_admitted(deployment)["verdict"] == "succeeded", "the site drill has not passed")
    require(deployment.planes() == before, "the groups have not returned")
    deployment.settle()
    report = json.loads(deployment.biplane("report --audit --json"))
    require("isolation" in report["groups"]["db"]["not_tested"] and report["groups"]["db"]["drills"]["site"]["passed"] == 1, report)
    cut_ends_without_biplane(deployment)
    return True


def install(deployment):
    for site in SITE_OF.values():
        directory = Path(f"/proc/{deployment.init_of(site)}/root/srv/shop")
        directory.mkdir(exist_ok=True)
        for name in "planted.py", "small_shop.py":
            (directory / name).write_text(Path(__file__).with_name(name).read_text())
        serve = f"import planted, time; planted.serve('{site}'); time.sleep(1e9)"
        deployment.on(site, f'systemd-run --unit planted --working-directory /srv/shop python3 -c "{serve}"')
    time.sleep(3)
    for plane in PLANES:
        deployment.on(plane, "sed -i s/api.py/small_shop.py/ /srv/shop/shop-api.service; systemctl daemon-reload")
        deployment.on(plane, "printf '%s\\n' '[[limits]]' 'routes = [\"api\"]' 'in_flight = { west = 4 }' >> /etc/biplane/gateway.toml")
        deployment.on(plane, "systemctl restart shop-api; systemctl reload biplane-gateway")
        deployment.settle()


class Users:
    """Each page has a few visitors. /api/work has `rate` new users a second, who try three times."""

    def __init__(self, authority):
        self.tls, self.rate, self.visits_pages = ssl.create_default_context(cafile=authority), 0, True
        self.pages, self.work = {name: [] for name in planted.PAGES}, []
        self.addresses = [f"{ADDRESS['users'].rpartition('.')[0]}.{number}" for number in range(20, 120)]
        run("ip", "-batch", "-", input="".join(f"address add {it}/32 dev eth0\n" for it in self.addresses))
        self.idle = []
        for number, name in enumerate(self.pages):
            in_background(self.visit, name, [Client(self.tls, it) for it in self.addresses[VISITORS * number :][:VISITORS]])
        in_background(self.arrive)

    def visit(self, name, clients):
        for client in itertools.cycle(clients):
            time.sleep(0.7)
            if self.visits_pages:
                self.pages[name].append(send(client, "GET", f"/api/{name}"))

    def arrive(self):
        due = time.monotonic()
        while True:
            due += 1 / (self.rate or 10)
            time.sleep(max(0, due - time.monotonic()))
            if self.rate:
                threading.Thread(target=self.try_work, daemon=True).start()

    def try_work(self):
        try:
            client = self.idle.pop()
        except IndexError:
            client = Client(self.tls, random.choice(self.addresses))
        for _ in range(3):
            self.work.append(request := send(client, "GET", "/api/work"))
            if not request.has_failed:
                break
        self.idle.insert(0, client)

    def work_at(self, rate, seconds):
        """Returns the requests of `seconds` at this rate, after it has taken effect."""
        self.rate = rate
        time.sleep(5)
        began = len(self.work)
        time.sleep(seconds)
        return self.work[began:]


def page_results(record):
    return {path.removeprefix("/api/"): it["result"] for path, it in record["pages"]["app"].items()}


def prove(deployment):
    install(deployment)
    set_up(deployment)
    users = Users(deployment.dir / "web-ca.crt")
    until("every page", lambda: all(it and not it[-1].has_failed for it in users.pages.values()))
    for requests in users.pages.values():
        requests.clear()
    short, long = (drill(deployment, f"isolate --stay {stay}s") for stay in (60, LONG_STAY))
    requests = [it for page in users.pages.values() for it in page]
    require(not (failed := [it for it in requests if it.has_failed]), f"{len(failed)} requests failed during the isolation drills")
    print(f"ok     none of {len(requests)} requests failed during the isolation drills")
    print(deployment.biplane("dependencies") + deployment.biplane("ready app", code=1) + deployment.biplane("evacuate east --dry-run"))

    users.visits_pages = False
    users.work_at(USUAL_RATE, 30)
    require(drill(deployment, "site --stay 45s --step 5s")["verdict"] == "succeeded", "the site drill has not passed")
    checks = deployment.get("/v1/readiness/app")["checks"]
    require(any("28-day peak" in it["text"] for it in checks), f"no share of the peak: {checks}")
    print(deployment.biplane("ready app", code=None) + deployment.biplane("report --audit"))

    users.rate, users.visits_pages, lost = 0, True, time.time()
    until("the standby of the database", lambda: deployment.get("/v1/readiness/db")["ready"])
    deployment.switch_off("east")
    until("the failover", lambda: set(deployment.planes().values()) == {"west"})
    users.visits_pages = False
    time.sleep(max(0, lost + LONG_STAY - time.time()))
    passed = judge_pages(deployment, page_results(short), page_results(long))
    return judge_load(deployment, users) and passed


def judge_pages(deployment, short, long):
    """Asks the application itself, so that hanging pages take no slot of the gateway."""
    passed = True
    for name in planted.PAGES:
        ask = f"curl -sm 8 -o /dev/null -w '%{{http_code}}' http://127.0.0.1:8081/api/{name}"
        works = deployment.on("west", ask, code=None) == "200"
        is_true = works == (long.get(name) == "works") or (name in BEYOND_THE_DRILL and not works)
        passed &= is_true and works == (name in planted.HARMLESS)
        print(f"{'ok' if is_true else 'FAILED':6} {name:20} 60 s: {short.get(name)}; {LONG_STAY} s: {long.get(name)}; after the loss: {'works' if works else 'fails'}")
    return passed


def judge_load(deployment, users):
    # Half of the kept connections lead to the lost gateway, and their timeouts say nothing about west's capacity.
    users.idle.clear()
    passed = True
    for rate in USUAL_RATE, 1.5 * CAPACITY, 4 * CAPACITY:
        requests = users.work_at(rate, 30)
        served = sum(not it.has_failed for it in requests) / 30
        verdicts = [it["planes"]["west"]["verdict"] for group in deployment.get("/v1/status")["groups"] for it in group["services"]]
        is_enough = served >= 0.8 * CAPACITY if rate > CAPACITY else not any(it.has_failed for it in requests)
        is_ok = is_enough and set(verdicts) == {"up"}
        statuses = dict(collections.Counter(it.status for it in requests))
        print(f"{'ok' if is_ok else 'FAILED':6} {rate:g} users a second sent {len(requests) / 30:.0f} requests, and west served {served:.1f}; {statuses}; {verdicts}")
        passed &= is_ok
    return passed
