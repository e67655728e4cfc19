"""Follows docs/guides/production.md on empty hosts, and then operates what it has set up."""

import json
import os
import re
import shutil
import ssl
import time
import urllib.request

from hosts import ADDRESS, SITE_OF, Hosts
from pyharness.sites import OTHER
from pyharness.steps import ROOT, Failed, require, run, until

GUIDE = ROOT / "docs/guides/production.md"
STATELESS = ROOT / "docs/guides/stateless.md"
NAME = "www.example.com"
GROUPS = ["app", "db"]
# These findings of `ready` end only with a drill of the whole plane, or with users.
AWAIT_A_DRILL = {"capacity_never_shown", "crossings_untested", "mirror_idle"}

# The hosts run no SSH server. This copies the files to where `scp FILE... root@ADDRESS:` would.
SCP = """#!/bin/bash -e
host=${!#} && host=${host#root@}
cp -r "${@:2:$#-2}" "$(dirname "$0")/../root-of-${host%:}/"
"""


def shell_blocks(text):
    """Returns the shell blocks, each with the place that its first line names."""
    blocks = re.findall(r"^```sh\n(.*?)^```", text, re.M | re.S)
    require(all(block.startswith("# on ") for block in blocks), "each block must begin with the place to run it")
    return [(block.partition("\n")[0].removeprefix("# on "), block) for block in blocks]


def guide_blocks(guide):
    require(blocks := shell_blocks(guide.read_text()), f"{guide} has no commands")
    return blocks


def guide_steps(guide):
    """Returns the blocks of each numbered step."""
    return {int(number): shell_blocks(text) for number, text in re.findall(r"^## (\d)\. (.*?)(?=^## |\Z)", guide.read_text(), re.M | re.S)}


class Deployment(Hosts):
    # The lifetime of the certificates for users. With 0, it is Pebble's default.
    certificate_seconds = 0

    def install(self, init_options="", variant=STATELESS, before_agents=""):
        """Runs the whole guide, with the variant's steps in the place of its own. Returns the seconds that it took."""
        for name in SITE_OF:
            self.create(name)
        self.prepare_operator()
        began = time.monotonic()
        steps = guide_steps(GUIDE) | (guide_steps(variant) if variant else {})
        steps[5] += [("a and b", before_agents)] * bool(before_agents)
        (_, init), *rest = (block for blocks in steps.values() for block in blocks)
        self.shell(f"{init.rstrip()} {init_options}")
        self.delegate()
        self.start_resolver()
        self.start_authority()
        self.follow(rest)
        return time.monotonic() - began

    def follow(self, blocks):
        for place, block in blocks:
            if place == "your machine":
                self.shell(block)
            elif place == "your machine, until it succeeds":
                until("the site and its readiness", lambda: self.shell(block), seconds=120, every=1)
            else:
                for name in re.split(", | and ", place):
                    self.on(SITE_OF[name], block)

    def boot(self, site):
        super().boot(site)
        home = self.dir / f"root-of-{ADDRESS[site]}"
        home.unlink(missing_ok=True)
        home.symlink_to(f"/proc/{self.init_of(site)}/root/root")

    def prepare_operator(self):
        """Gives the operator's machine what the guide expects: the program and its package."""
        tools = self.dir / "bin"
        tools.mkdir()
        (tools / "biplane").symlink_to(self.binary)
        (tools / "scp").write_text(SCP)
        (tools / "scp").chmod(0o755)
        (self.dir / "biplane_0_all.deb").touch()

    def start_authority(self):
        """Starts Pebble in the place of Let's Encrypt. Users trust its root, `web-ca.crt`."""
        new_key, host = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30", ADDRESS["users"]
        self.shell(f"{new_key} -subj /CN=authority -keyout pebble-ca.key -out pebble-ca.crt")
        extensions = f"-addext subjectAltName=IP:{host} -addext basicConstraints=CA:FALSE"
        self.shell(f"{new_key} -subj /CN=pebble {extensions} -CA pebble-ca.crt -CAkey pebble-ca.key -keyout pebble.key -out pebble.crt")
        settings = {"listenAddress": f"{host}:14000", "managementListenAddress": f"{host}:15000", "httpPort": 80, "tlsPort": 443}
        settings["certificateValidityPeriod"] = self.certificate_seconds
        (self.dir / "pebble.json").write_text(json.dumps({"pebble": settings | {"certificate": "pebble.crt", "privateKey": "pebble.key"}}))
        self.start("pebble", "env", "-i", "PEBBLE_VA_NOSLEEP=1", shutil.which("pebble"), "-config", "pebble.json")
        until("Pebble", lambda: self.shell(f"curl -fsS --cacert pebble-ca.crt -o web-ca.crt https://{host}:15000/roots/0; echo served"))
        for name in "ab":
            self.put(SITE_OF[name], self.dir / "pebble-ca.crt", "/etc")
            with open(self.dir / f"prod/{name}/gateway.toml", "a") as file:
                file.write(f'[acme]\ndirectory = "https://{host}:14000/dir"\nca = "/etc/pebble-ca.crt"\n')

    def shell(self, commands, **options):
        """Runs commands on the operator's machine."""
        environment = {"PATH": f"{self.dir}/bin:{os.environ['PATH']}", "HOME": self.dir, "CURL_CA_BUNDLE": self.dir / "web-ca.crt"}
        return run("bash", "-ec", commands, cwd=self.dir, env=environment, **options)

    def delegate(self):
        """Starts the domain's DNS provider with the records from `init`."""
        provider, delegation = ADDRESS["users"], (self.dir / "prod/delegation.zone").read_text()
        (self.dir / "example.com.zone").write_text(f"$TTL 3600\n@ SOA ns hostmaster 1 3600 600 86400 60\n@ NS ns\nns A {provider}\n{delegation}")
        self.start_provider()

    def start_resolver(self, settings=""):
        """Starts the users' resolver with an empty cache."""
        provider = ADDRESS["users"]
        if "resolver" in self.started:
            self.stop("resolver")
        # The stub takes the place of the root servers. Caching and the choice of name servers keep their defaults.
        (self.dir / "unbound.conf").write_text(
            f'server:\n  username: ""\n  chroot: ""\n  pidfile: ""\n  use-syslog: no\n  directory: "{self.dir}"\n{settings}\n'
            f'stub-zone:\n  name: "."\n  stub-addr: {provider}\nstub-zone:\n  name: "example.com"\n  stub-addr: {provider}\n'
        )
        self.start("resolver", "unbound", "-d", "-c", "unbound.conf")

    def biplane(self, words, code=0):
        return self.shell(f"biplane --dir prod {words}", code=code)

    def get(self, path, site="third"):
        """Reads from the API of one site's controller."""
        token = (self.dir / "prod/token").read_text().strip()
        request = urllib.request.Request(f"https://{ADDRESS[site]}:7400{path}", headers={"Authorization": f"Bearer {token}"})
        return read_json(request, ssl.create_default_context(cafile=self.dir / "prod/ca.crt"))

    def alerts(self):
        """Returns the alerts that Alertmanager has, without the heartbeat."""
        alerts = read_json(f"http://{ADDRESS['third']}:9093/api/v2/alerts")
        return [alert for alert in alerts if alert["labels"].get("severity") != "none"]

    def has_all_gateways(self):
        return "\ngateways = " in (self.dir / "prod/cluster.toml").read_text()

    def planes(self):
        """Returns the active plane of each group."""
        return {group["name"]: group["plane"] for group in self.get("/v1/status")["groups"]}

    def orders(self):
        """Returns the items of all orders on the primary."""
        return set(self.on(self.planes()["db"], "cd /; runuser -u postgres -- psql -XAt shop -c 'SELECT item FROM orders'").split())

    def rejoin(self):
        """Does what the alarms ask of an operator after a repair, and returns them."""
        alarms = self.get("/v1/alarms")
        for alarm in alarms:
            if asked := re.search(r"biplane (database rejoin \w+)", alarm["text"]):
                self.biplane(f"{asked[1]} --yes", code=None)
            elif alarm["kind"] in ("unstable", "failover") and not alarm.get("acknowledged"):
                self.biplane(f"ack {alarm['id']}", code=None)
        return alarms

    def settle(self):
        """Acts on the alarms, until all groups are ready and no alarm is left."""

        def is_settled():
            require(not (left := [it["text"] for it in self.rejoin() if it["kind"] != "failover"]), f"alarms: {left}")
            checks = [check for it in self.get("/v1/readiness") for check in it["checks"] if check["result"] in ("no", "unproven")]
            against = [it["text"] for it in checks if it.get("reasons", {}).get("text", {}).get("kind") not in AWAIT_A_DRILL]
            require(not against, f"not ready: {against}")
            return True

        until("the cluster to settle", is_settled, seconds=100, every=1)

    def switch(self, group, plane):
        if self.planes()[group] != plane:
            self.biplane(f"switch {group} --to {plane}")
            self.settle()

    def end_cooldown(self, group, plane):
        """Leaves a group on `plane`. A failover within the cooldown of the last one would wait, unless that ended with a switchover."""
        last = next((it for it in self.get("/v1/switchovers") if it["group"] == group), None)
        if last and last["kind"] == "automatic":
            self.switch(group, OTHER[self.planes()[group]])
        self.switch(group, plane)

    def save_logs(self):
        for site in set(SITE_OF.values()) & set(self.started):
            self.freeze(site, False)
            (self.dir / f"{site}.journal").write_text(self.on(site, "journalctl --no-pager -o short-precise", code=None))
        (self.dir / "events.txt").write_text(self.biplane("events", code=None))


def read_json(request, context=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        with opener.open(request, timeout=4) as response:
            return json.load(response)
    except OSError as error:
        raise Failed(f"{getattr(request, 'full_url', request)}: {error}") from None
