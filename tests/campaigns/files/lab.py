"""Two hosts that can lose power, each with its own disk, users and processes, and a third site."""

import contextlib
import json
import subprocess
import time
from pathlib import Path

from pyharness.cluster import CONTROLLERS, Cluster
from pyharness.sites import ADDRESS, OTHER, PAIRS, PLANES, Sites
from pyharness.steps import Failed, require, run, until

APPLICATION = Path(__file__).with_name("application.py")
CONTROLLER_AT = {site: name for name, site in CONTROLLERS.items()}
# Debian numbers its system users in the order of their installation.
USERS = {"east": {"app": 961, "guest": 962}, "west": {"app": 962, "guest": 963}}

CLUSTER = """cluster = "files"
planes = {{ east.site = "east", west.site = "west" }}
{members}
[databases.files]
engine = "files"
group = "app"
endpoints = {{ east = "{east}:7471", west = "{west}:7471" }}
{store}
[groups.app]
preferred_plane = "east"
mode = "auto"
cooldown = "0s"
budget = {{ switches = 100, window = "1s" }}
flap_limit = {{ downs = 100, window = "1s" }}
"""
AGENT = """name = "app-{site}"
plane = "{site}"
data_dir = "/srv/agent"
kill_hooks_by = "process-group"
{client}
[groups.app]
activate = ["{hook}"]
deactivate = ["{hook}"]
fence = ["{hook}"]
check = ["{hook}"]
check_interval = "1s"
[databases.files]
engine = "files"
group = "app"
key = "files.key"
{store}
"""
# Stands for an application that has no process. The scenario itself writes.
IDLE_HOOK = """#!/bin/sh
case $BIPLANE_HOOK in
    activate) [ -e /run/runs ] || { [ ! -e /etc/on-start ] || sh /etc/on-start </dev/null >/dev/null 2>&1; touch /run/runs; } ;;
    check) test -e /run/runs && test ! -e /etc/broken ;;
    *) [ ! -e /run/runs ] || { [ ! -e /etc/on-stop ] || sh /etc/on-stop; rm /run/runs; } ;;
esac
"""
BOOT = """mount -t overlay -o lowerdir=/etc,upperdir=$0/etc,workdir=$0/work overlay /etc
mount -t tmpfs tmpfs /run
cat /proc/sys/kernel/random/uuid > /run/boot-id
mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
mount -o loop $0/disk /srv
[ ! -e /etc/on-boot ] || sh /etc/on-boot
touch /run/booted
while :; do sleep 3600 & wait; done"""
# EXT4_IOC_SHUTDOWN without a flush: the disk keeps only what was synced.
CUT_POWER = "import fcntl, os, struct; fcntl.ioctl(os.open('/srv', os.O_RDONLY), 0x8004587D, struct.pack('I', 2))"


class Lab(Sites):
    def __init__(self, directory, binary, disk="1500M", round_trip=0, mkfs="mkfs.ext4 -q -m0", is_direct=False):
        """`is_direct` keeps the disks' pages from being cached a second time."""
        super().__init__(directory, dict.fromkeys(PAIRS, round_trip))
        self.binary, self.cluster = binary, None
        (directory / "witness").mkdir(mode=0o777)
        (directory / "witness").chmod(0o777)
        for site in PLANES:
            for name in "etc", "work":
                (directory / site / name).mkdir(parents=True)
            run("truncate", "-s", disk, directory / site / "disk")
            run(*mkfs.split(), directory / site / "disk")
            self.boot(site)
            if is_direct:
                self.on(site, "losetup --direct-io=on $(findmnt -no SOURCE /srv)")
            for name, number in USERS[site].items():
                self.on(site, f"groupadd -g {number} {name}; useradd -u {number} -g {name} -M {name} 2>/dev/null")
        self.on("east", "install -d -o app -g app /srv/app")

    def boot(self, site):
        unshare = ["unshare", "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
        self.start(f"host-{site}", *unshare, "bash", "-ec", BOOT, self.dir / site, site=site)
        until(f"{site} to boot", lambda: self.on(site, "test -e /run/booted; echo up"), seconds=20, every=0.05)

    def enter(self, site):
        parent = self.started[f"host-{site}"].pid
        init = Path(f"/proc/{parent}/task/{parent}/children").read_text().strip()
        require(init, f"{site} does not run: {self.log(f'host-{site}')}")
        return ["nsenter", "-t", init, "-m", "-p", "-n", "-i", "--wdns=/"]

    def on(self, site, commands, **options):
        """Runs shell commands as root on a host, and returns their output."""
        return run(*self.enter(site), "bash", "-ec", commands, stdin=subprocess.DEVNULL, **options)

    def has(self, site, test):
        return self.on(site, f"if {test}; then echo yes; fi").strip() == "yes"

    def configure(self, store='paths = ["/srv/app"]', hook=IDLE_HOOK, in_cluster='max_loss = "10s"', binary=None):
        """Starts the controllers, and writes the agents' files."""
        members = "\n".join(
            f'members.{name} = {{ id = {number}, site = "{site}", member = "{ADDRESS[site]}:7410", '
            f'api = "{ADDRESS[site]}:7400", dns = "{ADDRESS[site]}:53" }}'
            for number, (name, site) in enumerate(CONTROLLERS.items(), 1)
        )
        self.cluster = Cluster(self, binary or self.binary, CLUSTER.format(members=members, store=in_cluster, **ADDRESS))
        for name, site in CONTROLLERS.items():
            self.cluster.start("controller", name, site=site)
        (self.cluster.dir / "files.key").write_text("only-for-this-lab-and-long-enough")
        (self.dir / "hook").write_text(hook)
        (self.dir / "hook").chmod(0o755)
        for site in PLANES:
            self.write_agent(site, store)

    def agent_file(self, site):
        return self.cluster.dir / f"{site}.toml"

    def write_agent(self, site, store):
        client = (self.cluster.dir / "client.toml").read_text().replace('"token"', '"gateway.token"')
        self.agent_file(site).write_text(AGENT.format(site=site, client=client, hook=self.dir / "hook", store=store))

    def start_agent(self, site, binary=None):
        self.start(f"agent-{site}", *self.enter(site), binary or self.binary, "agent", self.agent_file(site))

    def start_agents(self, binary=None):
        for site in PLANES:
            self.start_agent(site, binary)

    def end_agent(self, site, signal="TERM"):
        """The guard stays, as it does under systemd."""
        self.on(site, f"pkill -{signal} -P 0 -f '^[^ ]* agent '")
        self.wait(f"agent-{site}")

    def restart_agent(self, site, signal="TERM", binary=None):
        self.end_agent(site, signal)
        self.start_agent(site, binary)

    def lose_power(self, site):
        """Returns the time at which the disk took its last write."""
        self.cut_off(site)
        self.on(site, f'python3 -c "{CUT_POWER}"')
        struck = time.time()
        self.kill(site)
        for name in f"host-{site}", f"agent-{site}", CONTROLLER_AT[site]:
            self.stop(name)
        until(f"the disk of {site} to be free", lambda: not run("losetup", "-j", self.dir / site / "disk"), every=0.05)
        return struck

    def power_on(self, site):
        self.heal()
        self.boot(site)
        self.cluster.start("controller", CONTROLLER_AT[site], site=site)
        self.start_agent(site)

    def reset_link(self):
        """Breaks the connection for copies, for a moment."""
        self.filter("add rule ip faults cuts tcp dport 7471 reject with tcp reset")
        time.sleep(0.3)
        self.heal()

    def get(self, path):
        return self.cluster.get(ADDRESS["third"], path)

    def group(self):
        return self.get("/v1/groups/app")

    def server(self, site):
        return self.group()["database"]["servers"].get(site, {})

    def concerns(self, site):
        return " ".join(f"{it['text']}; {it['advice']}" for it in self.server(site).get("concerns", []))

    def biplane(self, words, code=0):
        """Returns both outputs of an operator's command, as one line."""
        script = f'"$0" --dir "$1" {words} 2>&1'
        return " ".join(run("sh", "-c", script, self.cluster.binary, self.cluster.dir, code=code).split())

    def files(self, site, action, rest="", code=0):
        """Runs `biplane files` on a host."""
        return " ".join(self.on(site, f"{self.binary} files {action} {self.agent_file(site)} {rest} 2>&1", code=code).split())

    def sets(self, kind=None):
        return [it for it in json.loads(self.cluster.command("files", "list", "app", "--json")) if kind in (None, it["kind"])]

    def runs_on(self, site):
        group = self.group()
        return group["plane"] == site and not group.get("switchover") and self.server(site).get("role") == "primary"

    def settle(self, site=None, seconds=90):
        """Waits until the group could fail over. Returns its plane."""

        def is_ready():
            group = self.group()
            active = group["plane"]
            servers = group["database"]["servers"]
            is_followed = servers.get(OTHER[active], {}).get("streaming") and group["database"].get("guarantee")
            require(is_followed and site in (None, active) and self.runs_on(active), json.dumps(group["database"]))
            self.biplane("ready app")
            return active

        return until("a standby", is_ready, seconds)

    def copied(self, site, seconds=60):
        """Waits until the standby shows all that `site` has now."""
        mark = str(time.time_ns())
        self.on(site, f"echo {mark} > /srv/app/mark")
        until("a copy", lambda: self.has(OTHER[site], f"grep -qs {mark} /srv/app/mark"), seconds, every=0.1)

    def switch(self, site):
        self.biplane(f"switch app --to {site}")

    def lose(self, site):
        """The active host loses power, and the group fails over."""
        struck = self.lose_power(site)
        until("the failover", lambda: self.runs_on(OTHER[site]) and self.has(OTHER[site], "test -e /run/runs"), 60, every=0.1)
        return struck

    def bytes_to(self, site):
        return json.loads(run("ip", "-n", "hub", "-j", "-s", "link", "show", site))[0]["stats64"]["tx"]["bytes"]

    def explain(self):
        """Returns what helps to understand a failure."""
        text = ""
        with contextlib.suppress(Failed, AttributeError):
            text += run(self.cluster.binary, "--dir", self.cluster.dir, "status", "app", code=None)
        for log in sorted(self.dir.glob("agent-*.log")):
            text += f"--- {log.name}\n" + "".join(it[:300] + "\n" for it in log.read_text().splitlines()[-12:])
        return text
