"""Partial outages in the reference deployment: health checks pass, and users fail. The users' own records are the judge."""

import dataclasses
import json
import random
import time
from dataclasses import dataclass
from pathlib import Path

from crowd import MIX, POLL, RATE, Crowd
from pyharness.clients import in_background
from pyharness.sites import OTHER, PLANES
from pyharness.steps import until

NIGHT_RATE = 0.5


@dataclass(frozen=True)
class Fault:
    """A request gets `answer` if it meets all conditions."""

    # A status, or "cut", "reset" or "hang".
    answer: int | str = 500
    percent: float = 100
    methods: tuple = ("GET", "POST")
    path: str = "/"
    # The percentage of the users.
    customers: int = 100
    seconds_of_four: int = 4
    needs_login: bool = False
    # The plane's requests a second.
    above_rate: float = -1

    def share(self, rate):
        """Returns the percentage of failures on a plane that has all users."""
        struck = sum(share for it, share in MIX.items() if it.split()[0] in self.methods and it.split()[1].startswith(self.path))
        return struck * self.percent / 100 * self.customers / 100 * self.seconds_of_four / 4 * (rate > self.above_rate)


@dataclass(frozen=True)
class Outage:
    fault: Fault
    rate: float = RATE
    through_proxy: bool = False


OUTAGES = {
    "all-500": Outage(Fault()),
    "all-502": Outage(Fault(502)),
    "half-503": Outage(Fault(503, 50)),
    "quarter-500": Outage(Fault(percent=25)),
    "eighth-500": Outage(Fault(percent=12)),
    "all-cut": Outage(Fault("cut")),
    "third-cut": Outage(Fault("cut", 33)),
    "all-reset": Outage(Fault("reset")),
    "third-hang": Outage(Fault("hang", 33)),
    "all-404": Outage(Fault(404)),
    "all-403": Outage(Fault(403)),
    "all-302": Outage(Fault(302)),
    "writes": Outage(Fault(methods=("POST",))),
    "reads": Outage(Fault(methods=("GET",))),
    "front-end": Outage(Fault(path="/pages")),
    "api": Outage(Fault(path="/api")),
    "one-path": Outage(Fault(path="/api/search")),
    "paths-with-ids": Outage(Fault(path="/api/products")),
    "behind-login": Outage(Fault(needs_login=True, path="/api/orders")),
    "some-customers": Outage(Fault(customers=30)),
    "flapping": Outage(Fault(seconds_of_four=2)),
    "one-address": Outage(Fault(percent=60), through_proxy=True),
    "night": Outage(Fault(), rate=NIGHT_RATE),
}

# Each outage meets one of these.
BROKEN = [Fault(404), Fault(302), Fault(), Fault(401), Fault("cut"), Fault(methods=("POST",))]
STANDBYS = ["good", "broken", "small"]
NAMES = [f"{outage}/{standby}" for outage in OUTAGES for standby in STANDBYS]


def standby_faults(name, outage):
    kind, standby = name.split("/")
    broken = BROKEN[list(OUTAGES).index(kind) % len(BROKEN)]
    return {"good": [], "broken": [broken], "small": [Fault(percent=97, above_rate=0.6 * outage.rate)]}[standby]


def install(deployment):
    """Replaces the API with one that takes faults, and returns a crowd of users that it serves."""
    script = Path(__file__).with_name("faulty_shop.py").read_text()
    # A slow restart is an outage. Its failover would put the first strike into a cooldown.
    deployment.biplane("freeze app")
    for plane in PLANES:
        set_faults(deployment, plane)
        Path(f"/proc/{deployment.init_of(plane)}/root/srv/shop/faulty_shop.py").write_text(script)
        deployment.on(plane, r"sed -i 's|location / {|location /pages/ { proxy_pass http://127.0.0.1:8081; }\n&|' /etc/nginx/conf.d/shop.conf")
        deployment.on(plane, "sed -i s/api.py/faulty_shop.py/ /srv/shop/shop-api.service; systemctl daemon-reload")
        deployment.on(plane, "systemctl reload nginx; systemctl restart shop-api")
    time.sleep(3)
    until("the outage of the restart to end", lambda: all(it.get("end") for it in deployment.get("/v1/outages")), seconds=60)
    deployment.biplane("thaw app")
    deployment.settle()
    return Crowd(deployment.dir / "web-ca.crt")


def set_faults(deployment, plane, *faults):
    file = Path(f"/proc/{deployment.init_of(plane)}/root/run/shop-faults.new")
    file.write_text(json.dumps([dataclasses.asdict(it) for it in faults]))
    file.rename(file.with_suffix(".json"))


@dataclass
class Watch:
    """What an operator sees during an outage. The operator approves what Biplane asks for."""

    last_event: str
    alarm_after: float | None = None
    approvals: int = 0

    def look(self, deployment, elapsed):
        # The alarm of a quick failover may be over before the next look.
        for event in deployment.get(f"/v1/events?since={self.last_event}")["events"]:
            self.last_event = event["id"]
            if self.alarm_after is None and event["kind"] == "alarm" and event["text"].split()[1] in ("users-fail:", "answers:", "failover:"):
                self.alarm_after = elapsed
        if any(it["ask"]["group"] == "app" for it in deployment.get("/v1/overview")["asks"]):
            self.approvals += 1
            deployment.biplane("approve app --no-wait", code=None)


def planes_of(requests):
    """Returns the planes that got writes, which are never retried or sampled."""
    return {it.plane for it in requests if it.is_write and it.plane}


def reported_failures(deployment):
    """Sums over all outages, because failures that follow one within 15 s continue its record."""
    return sum(it.get("users", {}).get("failed", 0) for it in deployment.get("/v1/outages"))


def strike(deployment, crowd, name):
    """Returns whether users ended on the better plane, an alarm opened in time, and the report has the users' count."""
    outage = OUTAGES[name.split("/")[0]]
    home, standby = (active := deployment.planes()["app"]), standby_faults(name, outage)
    crowd.proxy = crowd.addresses[0] if outage.through_proxy else None
    # Gateways need a few thousand requests to forget the other addresses.
    crowd.rate = 3 * RATE if outage.through_proxy else RATE
    time.sleep(35 if outage.through_proxy else 0)
    crowd.rate = RATE
    time.sleep(15)
    crowd.rate = outage.rate
    shares = {home: outage.fault.share(outage.rate), OTHER[home]: sum(it.share(outage.rate) for it in standby)}
    # If one plane fails less than half as often, it is the better one.
    acceptable = {plane for plane in PLANES if shares[plane] <= 2 * shares[OTHER[plane]]}
    alarm_limit = 120 if outage.rate == NIGHT_RATE else 30
    reported_before = reported_failures(deployment)
    last_event = deployment.get("/v1/events?limit=1")["events"][-1]["id"]
    set_faults(deployment, OTHER[home], *standby)
    set_faults(deployment, home, outage.fault)
    began, watch, settled, course = time.time(), Watch(last_event), time.time(), [(home, 0)]
    while (elapsed := time.time() - began) < alarm_limit + 120:
        watch.look(deployment, elapsed)
        route = deployment.get("/v1/routes")["routes"]["web"]
        active = route["plane"]
        if course[-1] != (step := (active, route.get("share", 0))) or step[1]:
            course += [step] * (course[-1] != step)
            settled = time.time()
        # A plane with a fault may still be left, so users must stay on it for longer.
        rest = 40 if shares[active] else 6
        if active in acceptable and watch.alarm_after is not None and time.time() - settled > rest:
            break
        time.sleep(0.7)
    last_planes = planes_of(crowd.between(time.time() - 5))
    for plane in PLANES:
        set_faults(deployment, plane)
    crowd.rate = RATE
    time.sleep(4)
    until("the outage to end", lambda: not any(it.get("users_failing") for it in deployment.get("/v1/overview")["groups"]), seconds=90, every=1)
    time.sleep(3)
    own = sum(it.has_failed for it in crowd.between(began))
    reported = reported_failures(deployment) - reported_before
    violations = [
        *[f"users ended on {active}; the planes fail {shares} %"] * (active not in acceptable),
        *[f"`status` has {active}, and users got {last_planes}"] * bool(last_planes - {active}),
        *[f"no alarm within {alarm_limit} s"] * (watch.alarm_after is None or watch.alarm_after > alarm_limit),
        # One request is more than 5 % of a short outage.
        *["the report's count is off by more than 5 %"] * (abs(reported - own) > max(1, own / 20)),
    ]
    moves = " ".join(f"{share}%" if share else ("home" if plane == home else "standby") for plane, share in course[1:]) or "none"
    alarm = "never" if watch.alarm_after is None else f"{watch.alarm_after:.0f} s"
    print(f"{'FAILED' if violations else 'ok':6} {name:22} alarm {alarm:>5}; failed {own}, reported {reported}; moves: {moves}{'; asked' * bool(watch.approvals)}")
    print("".join(f"         {it}\n" for it in violations), end="")
    # An operator's switchover ends the cooldown, and the memory of a trial.
    deployment.biplane(f"switch app --to {OTHER[deployment.planes()['app']]}", code=None)
    until("the alarms to be acknowledged", lambda: not [deployment.biplane(f"ack {it['id']}", code=None) for it in deployment.get("/v1/alarms") if not it.get("acknowledged")])
    return not violations


def strike_all(deployment, names):
    crowd = install(deployment)
    return all([strike(deployment, crowd, name) for name in names])


def ordinary_day(deployment, seconds):
    """2 % errors on both planes, a crawler, long polls, rushes, releases and nights must move and page no one."""
    crowd, noise, released = install(deployment), Fault(percent=2), []
    time.sleep(15)
    old = {path: {it["id"] for it in deployment.get(path)} for path in ("/v1/switchovers", "/v1/shifts", "/v1/alarms")}
    in_background(crowd.crawl, 10)
    for address in crowd.addresses[:10]:
        in_background(crowd.keep_tab_open, address)
    began, news, tickets = time.time(), set(), set()

    def pass_time(span):
        end = min(time.time() + span, began + seconds)
        while time.time() < end:
            for path, known in old.items():
                for it in deployment.get(path):
                    if it["id"] not in known:
                        (tickets if it.get("kind") == "answers" else news).add(f"{path}: {it['id']}" if "text" not in it else it["text"])
            time.sleep(2)

    while time.time() < began + seconds:
        # A page that only the standby still serves would be a failure, so a release reaches that first.
        active = deployment.planes()["app"]
        for plane in OTHER[active], active:
            set_faults(deployment, plane, *released, noise)
            pass_time(20)
        crowd.rate = 3 * RATE
        pass_time(20)
        crowd.rate = RATE
        pass_time(random.uniform(30, 60))
        # At night only the tabs are left, and their sessions expire.
        crowd.rate = NIGHT_RATE / 10
        for plane in PLANES:
            set_faults(deployment, plane, Fault(401, path=POLL), *released, noise)
        pass_time(60)
        # Users log in again on both planes at once. A plane that alone refused them would really be worse.
        for plane in PLANES:
            set_faults(deployment, plane, *released, noise)
        crowd.rate = RATE
        paths = random.sample(["/pages/home", "/api/products", "/api/search", "/api/offers"], 2)
        released = [Fault(random.choice([302, 404]), path=path) for path in paths]
    requests = crowd.between(began)
    errors = sum(it.status is None or it.status >= 500 for it in requests)
    print(f"{'FAILED' if news else 'ok':6} {seconds} ordinary seconds: {len(requests)} requests, {errors} errors; moves and other alarms: {len(news)}; texts of tickets: {len(tickets)}")
    print("".join(f"         {it}\n" for it in sorted(news)[:10]), end="")
    return not news
