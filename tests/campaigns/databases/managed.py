"""A lab under Biplane: a controller at each site, an agent beside each server, and a gateway at the third site."""

import contextlib
import json
import shutil
import signal
import string
from pathlib import Path

import answers
from answers import GROUP
from clients import GATEWAY_PORT
from lab import Lab
from pyharness.cluster import Cluster
from pyharness.processes import send
from pyharness.sites import ADDRESS, OTHER, PLANES
from pyharness.slowness import Disk
from pyharness.steps import Failed, require, until

CLUSTER = string.Template((Path(__file__).parent / "cluster.toml").read_text())
GATEWAY = f'[[listen]]\naddress = "127.0.0.1:{GATEWAY_PORT}"\nroute = "{GROUP}"\n'
AGENT = """plane = "{plane}"
kill_hooks_by = "process-group"

[databases.orders]
engine = "{engine}"
{keys}
"""
PACKET_FILTER = """
[kernel_gate]
nft = "{nft}"

[[kernel_gate.passes]]
group = "orders"
address = "{address}"
port = {port}
"""


class ManagedLab(Lab):
    # The plane of each host that has an agent.
    agents = {plane: plane for plane in PLANES}

    def __init__(self, sites, engine, chance, binary, setup, max_loss):
        super().__init__(sites, engine, chance)
        self.binary, self.setup = binary, setup
        self.configured_loss, self.earlier = max_loss, {}
        self.cluster = Cluster(sites, binary, self.cluster_file())
        self.disks = {site: Disk(self.dir, site) for site in ADDRESS}
        for site in ADDRESS:
            self.start_controller(site)
        engine.create()
        self.cluster.write_settings("gateway", GATEWAY)
        self.cluster.start("gateway", "gateway", site="third")
        for host, plane in self.agents.items():
            text = AGENT.format(plane=plane, engine=engine.name, keys=engine.agent_keys(host))
            if setup.packet_filter:
                text += PACKET_FILTER.format(nft=shutil.which("nft"), address=ADDRESS[plane], port=engine.port)
            self.cluster.write_settings(f"agent-{host}", text)
            self.preflight(host)
        for host in self.agents:
            self.start_agent(host)
        self.start_clients(dns=True)

    def cluster_file(self):
        max_loss = f"{self.configured_loss}s" if self.configured_loss else "none"
        words = {"engine": self.engine.name, "port": self.engine.port, "rejoin": self.setup.rejoin, "group": self.setup.group}
        return CLUSTER.substitute(words, max_loss=max_loss)

    def start_controller(self, site):
        self.cluster.start("controller", site, site=site, env=self.disks[site].environment)

    def stop_controller(self, site):
        self.sites.stop(site)

    def preflight(self, plane):
        """Logs the findings of `biplane database check`, which often explain a failed round."""
        until("the controllers", self.status)
        self.sites.start(f"check-{plane}", self.binary, "database", "check", f"cluster/agent-{plane}.toml", site=plane)
        self.sites.wait(f"check-{plane}")

    def start_agent(self, plane):
        self.cluster.start("agent", f"agent-{plane}", site=plane)

    def stop_agent(self, plane, number=signal.SIGKILL):
        self.note(f"the agent of {plane} gets {number.name}")
        self.sites.stop(f"agent-{plane}", number)

    def kill_agent_and_guard(self, plane):
        self.note(f"the agent of {plane} and its guard are killed")
        pids = set(self.sites.processes(plane, self.binary.name)) - {self.sites.started[plane].pid}
        send(pids, signal.SIGSTOP)
        send(pids, signal.SIGKILL)
        self.sites.stop(f"agent-{plane}")

    def boot(self, plane):
        self.start_controller(plane)
        self.engine.boot(plane)
        self.start_agent(plane)

    def command(self, *words):
        """Runs a command of the CLI, which must succeed."""
        self.note("biplane " + " ".join(words))
        return self.cluster.command(*words)

    def get(self, path):
        return self.cluster.get(ADDRESS["third"], path)

    def status(self):
        return answers.Status(self.get("/v1/status"))

    def await_guarantee(self):
        until("a guarantee", lambda: self.status().guarantee is not None)

    def await_no_guarantee(self):
        until("the guarantee to be withdrawn", lambda: self.status().guarantee is None)

    def switch(self, plane):
        self.command("switch", GROUP, "--to", plane, "--wait", "180")

    def accept_loss(self, plane):
        self.max_loss = None
        self.command("switch", GROUP, "--to", plane, "--forced", "--accept-loss", "any", "--host-is-off", "--no-wait")

    def certify_fenced(self, plane):
        self.note(f"two people confirm that {plane} is off")
        self.cluster.certify_fenced(GROUP, plane, "it has no power")

    def require_ready(self, primary):
        status = self.status()
        require(not status.absent_controllers, f"controllers are absent: {status.absent_controllers}")
        require(not status.switchover and not status.drill, f"{status.switchover or status.drill} has not ended")
        roles = status.plane == primary and status.role(primary) == "primary" and status.streams(OTHER[primary])
        guaranteed = status.adopted and status.guarantee == status.max_loss == self.configured_loss
        require(roles and guaranteed, f"the route is on {status.plane}, and the database is {status.database}")
        require(not any("error" in status.concerns(plane) for plane in PLANES), f"an agent has found an error: {status.database}")
        require(set(status.health_reports) == {"up"}, f"the observers report {status.health_reports}")

    def await_concern(self, plane, kind):
        until(f"a concern `{kind}` on {plane}", lambda: kind in self.status().concerns(plane), 60)

    def restored_rows(self):
        if not hasattr(self.engine, "restore"):
            return None
        rows = self.engine.restore(self.primary)
        is_told = any("backup" in self.status().concerns(plane) for plane in PLANES)
        self.note(f"the restore has {len(rows)} rows{'; Biplane names a gap' * is_told}")
        if is_told:
            self.engine.back_up(self.primary)
        return None if is_told else rows

    def all_reports(self):
        return until("the switchovers", lambda: [answers.reports(self.get("/v1/switchovers?limit=50"))])[0]

    def begin(self, max_loss):
        if max_loss != self.configured_loss:
            self.configured_loss = max_loss
            (self.dir / "cluster.toml").write_text(self.cluster_file())
            self.command("config", "apply", "cluster.toml", "--yes")
        self.settle()
        self.max_loss, self.earlier = max_loss, self.all_reports()

    def reports(self, expect_count):
        """What Biplane says about the switchovers of this round. The count may follow the rejoin by a moment."""

        def of_this_round():
            return [report for id, report in self.all_reports().items() if id not in self.earlier]

        if expect_count:
            with contextlib.suppress(Failed):
                until("the count", lambda: any(report.transactions for report in of_this_round()), 10)
        return of_this_round()

    def save_history(self):
        super().save_history()
        for name in ("status", "switchovers"):
            with contextlib.suppress(Failed):
                (self.dir / f"{name}.json").write_text(json.dumps(self.get(f"/v1/{name}"), indent=1))
