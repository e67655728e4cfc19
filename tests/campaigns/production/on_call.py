"""Counts the pages of each fault, and lets a robot on call type the first advised command."""

import contextlib
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from browsers import Browsers
from deployment import GROUPS, guide_blocks
from faults import FAULTS, power_loss
from hosts import ADDRESS, SITE_OF
from pyharness.steps import ROOT, Failed, require, until

PORT = 9999
COMMANDS = 3
RESTART_AGENT = "systemctl restart biplane-database-agent"


class Pager:
    """Gets PagerDuty's events from Biplane, and the pages of Alertmanager with the settings from `init`."""

    def __init__(self, deployment):
        events = self.events = []

        class Handler(BaseHTTPRequestHandler):
            def handle(self):
                # A controller checks that a webhook is reachable with a connection that it resets at once.
                with contextlib.suppress(ConnectionResetError):
                    super().handle()

            def do_POST(self):
                events.append((time.time(), json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
                self.send_response(202)
                self.end_headers()

            def log_message(self, *_):
                pass

        threading.Thread(target=ThreadingHTTPServer((ADDRESS["users"], PORT), Handler).serve_forever, daemon=True).start()
        url = f"http://{ADDRESS['users']}:{PORT}/"
        webhook = f"s|- name: pager|&\\n    webhook_configs: [url: {url}]|"
        deployment.on("third", f"sed -i '{webhook}' /etc/prometheus/alertmanager.yml; systemctl restart prometheus-alertmanager")
        with open(deployment.dir / "prod/cluster.toml", "a") as file:
            file.write(f'[notify.pager]\nwebhook = "{url}"\nformat = "pagerduty"\n')
        for site in SITE_OF.values():
            deployment.on(site, """echo key | install -m 640 -g biplane /dev/stdin /etc/biplane/pager.key
                printf '[notify.pager]\\ntoken = "pager.key"\\n' >> /etc/biplane/controller.toml; systemctl restart biplane-controller""")
            deployment.settle()
        deployment.biplane("config apply prod/cluster.toml --yes")

    def pages(self, since):
        """Returns the first text of each incident that has begun since then, at PagerDuty and at Alertmanager."""
        direct, relayed = {}, {}
        for at, event in list(self.events):
            if event.get("event_action") == "trigger" and event["payload"]["severity"] == "critical":
                direct.setdefault(event["dedup_key"], (at, event["payload"]["summary"]))
            elif event.get("status") == "firing":
                relayed.setdefault(event["groupKey"], (at, event["alerts"][0]["annotations"]["summary"]))
        return [[text for at, text in it.values() if at >= since] for it in (direct, relayed)]

    def judge(self, since, counts, what):
        """Prints and returns whether both pagers have had one of these numbers of pages."""
        pages = self.pages(since)
        is_right = all(len(it) in counts for it in pages)
        print(f"ok     {what}: {pages[0] or 'no page'}" if is_right else f"FAILED {what}: {counts} pages are right, but there were {pages}")
        return is_right


def robot(deployment, browsers):
    """Types the first advised command until users are served, and returns what it has typed."""
    typed = []
    while True:
        with contextlib.suppress(Failed):
            return until("users to be served", lambda: browsers.are_served(3), seconds=25) and typed
        problem = deployment.get("/v1/overview")["summary"]["problems"][0]
        require(len(typed) < COMMANDS and "command" in problem, f"users fail after {typed}: {problem}")
        program, *words = problem["command"]["arguments"]
        require(program == "biplane" and ("--accept-loss" not in words or "loss of data" in problem["next"]), problem)
        typed.append(" ".join(words))
        deployment.biplane(typed[-1])


def use_up_budget(deployment, browsers):
    with FAULTS["postgresql-killed"].strike(deployment, "east"):
        until("a failover", lambda: deployment.planes()["db"] == "west")
    deployment.settle()
    deployment.switch("db", "east")
    deployment.shell("""sed -i 's/switches = 100/switches = 1/' prod/cluster.toml""")
    deployment.biplane("config apply prod/cluster.toml --yes")
    until("the ticket about the budget", lambda: any(it["kind"] == "budget" for it in deployment.get("/v1/alarms")))
    return """sed -i 's/switches = 1,/switches = 100,/' prod/cluster.toml; biplane --dir prod config apply prod/cluster.toml --yes"""


def ordering(*commands, undo):
    def prepare(deployment, _):
        for words in commands:
            deployment.biplane(words)
        return "; ".join(f"biplane --dir prod {it}" for it in undo)

    return prepare


# Each puts something in the way of a failover, and returns the commands that remove it.
OBSTACLES = {
    "freeze": ordering("freeze --all", undo=["thaw --all"]),
    "maintenance": ordering("database maintain db --plane west --for 4h", undo=["database maintain db --end"]),
    "exclusion": ordering("exclude west", undo=["include west"]),
    "budget": use_up_budget,
}


def cured(deployment, browsers, pager, name):
    for group in GROUPS:
        deployment.end_cooldown(group, "east")
    undo, began = OBSTACLES[name](deployment, browsers), time.time()
    time.sleep(3)
    with power_loss(deployment, "east"):
        time.sleep(5)
        typed = robot(deployment, browsers)
        require(typed, f"the {name} was not in the way")
    deployment.shell(undo)
    deployment.settle()
    return pager.judge(began, [1], f"a lost site with the obstacle {name}, cured by {typed}")


def reboots(deployment, browsers, pager):
    began = time.time()
    for group in GROUPS:
        deployment.end_cooldown(group, "east")
        deployment.biplane(f"drill start {group} --stay 10s")
    (_, before), (_, after) = guide_blocks(ROOT / "docs/guides/reboot.md")
    for name, site in SITE_OF.items():
        deployment.settle()
        deployment.shell(before.replace("work a ", f"work {name} "))
        deployment.on(site, "systemctl stop biplane-gateway biplane-database-agent biplane-controller", code=None)
        with power_loss(deployment, site):
            time.sleep(40)
            require(browsers.are_served(3), f"users fail while {name} is off")
        deployment.shell(after.replace("work a ", f"work {name} "))
        require("Work is announced" not in deployment.biplane("status"), "the ticket outlasts the work")
    deployment.settle()
    return pager.judge(began, [0], "drills, and a reboot of each host")


def upgrade(deployment, browsers, pager):
    """Restarts the processes in the order of the guide to upgrades."""
    began = time.time()
    for commands in "systemctl restart biplane-controller", "systemctl kill --kill-whom=main --signal=USR2 biplane-gateway", RESTART_AGENT:
        for site in SITE_OF.values() if "controller" in commands else ("west", "east"):
            deployment.on(site, commands)
            time.sleep(10)
            deployment.settle()
    require(browsers.are_served(3), "users fail after the upgrade")
    return pager.judge(began, [0], "an upgrade of each process")


def single_fault(deployment, browsers, pager, name):
    for group in GROUPS:
        deployment.end_cooldown(group, "east")
    began, fault = time.time(), FAULTS[name]
    with fault.strike(deployment, fault.sites[0]):
        time.sleep(40)
        is_long_outage = not browsers.are_served(3)
    deployment.settle()
    return pager.judge(began, [1] if is_long_outage else [0] if fault.is_routine else [0, 1], name)


ROUTINES = {"reboots": reboots, "upgrade": upgrade}


def prove(deployment, names):
    pager, browsers = Pager(deployment), Browsers(deployment.dir / "web-ca.crt")
    until("users to be served", lambda: browsers.are_served(3))

    def passes(name):
        if name in ROUTINES:
            return ROUTINES[name](deployment, browsers, pager)
        return (cured if name in OBSTACLES else single_fault)(deployment, browsers, pager, name)

    return all([passes(name) for name in names or [*OBSTACLES, *ROUTINES, *FAULTS]])
