"""Two Patroni members at each site, each with an agent, and Patroni's default timers.

The host that has the site's name has its controller, its etcd, and the load balancer of docs/guides/patroni.md.
"""

import contextlib
import json
import re
import time

import patroni
import postgresql
from managed import ManagedLab
from patroni import API_PORT
from postgresql import PASSWORD, PORT, SCHEMA
from pyharness.clients import fetch
from pyharness.sites import ADDRESS, PLANES
from pyharness.steps import ROOT, Failed, require, until

MEMBERS = {"east1": "10.79.11.2", "east2": "10.79.12.2", "west1": "10.79.21.2", "west2": "10.79.22.2"}
HOSTS = ADDRESS | MEMBERS
OF_PLANE = {plane: [f"{plane}1", f"{plane}2"] for plane in PLANES}
PLANE_OF = {member: plane for plane in PLANES for member in OF_PLANE[plane]}


class Connection(postgresql.Connection):
    plane_at = {address: PLANE_OF[member] for member, address in MEMBERS.items()}


class Engine(patroni.Engine):
    connect = Connection

    def __init__(self, sites):
        super().__init__(sites, MEMBERS)

    def create(self):
        follows_east = {"standby_cluster": {"host": ADDRESS["east"], "port": PORT}}
        balancer = re.search(r"```haproxy\n(.*?)```", (ROOT / "docs/guides/patroni.md").read_text(), re.S)[1]
        for plane, dynamic in (("east", {}), ("west", follows_east)):
            text = balancer.replace("192.0.2.50", ADDRESS[plane])
            for member, address in zip(OF_PLANE[plane], ("192.0.2.51", "192.0.2.52")):
                text = text.replace(address, MEMBERS[member])
                self.write_settings(member, f"orders-{plane}", dynamic, etcd=ADDRESS[plane])
            (self.sites.dir / f"haproxy-{plane}.cfg").write_text("global\n    maxconn 200\n" + text)
            self.boot(plane)
        self.boot("east1")
        until("Patroni on east", lambda: self.query("east", "SELECT 1 FROM pg_roles WHERE rolname = 'replicator'"), 240)
        self.query("east", f"{SCHEMA} CREATE ROLE biplane LOGIN SUPERUSER PASSWORD '{PASSWORD}'")
        until("the load balancer", lambda: Connection(ADDRESS["east"], PORT)).close()
        for member in list(MEMBERS)[1:]:
            self.boot(member)
        for member in MEMBERS:
            until(f"the schema on {member}", lambda: self.query(member, "SELECT count(*) FROM orders"), 240)
        for plane in PLANES:
            self.ask_agents(self.leader(plane))

    def boot(self, host):
        if host in MEMBERS:
            return self.start_patroni(host)
        self.start_etcd(host, [host])
        self.sites.start(f"haproxy-{host}", "haproxy", "-db", "-f", f"haproxy-{host}.cfg", site=host)

    def leader(self, plane):
        for member in OF_PLANE[plane]:
            with contextlib.suppress(Failed):
                fetch(MEMBERS[member], API_PORT, "/leader", seconds=2)
                return member
        raise Failed(f"{plane} has no leader")

    def replica(self, plane):
        return next(member for member in OF_PLANE[plane] if member != self.leader(plane))

    def query(self, host, statement):
        return super().query(host if host in MEMBERS else self.leader(host), statement)

    def switch_inside(self, plane):
        leader = self.leader(plane)
        fetch(MEMBERS[leader], API_PORT, "/switchover", json.dumps({"leader": leader, "candidate": self.replica(plane)}), seconds=60)


class PairsLab(ManagedLab):
    agents = PLANE_OF

    def start_clients(self, dns):
        super().start_clients(dns)
        for member, address in MEMBERS.items():
            self.clients.start(member, member, lambda address=address: (address, PORT))

    def power_off(self, plane):
        hosts = [plane, *OF_PLANE[plane]]
        self.sites.drop(*(f"ip {end} {HOSTS[host]}" for host in hosts for end in ("saddr", "daddr")))
        for host in hosts:
            super().power_off(host)

    def boot(self, plane):
        for host in (plane, *OF_PLANE[plane]):
            self.boot_host(host)

    def boot_host(self, host):
        self.engine.boot(host)
        (self.start_agent if host in MEMBERS else self.start_controller)(host)

    @contextlib.contextmanager
    def without(self, host):
        super().power_off(host)
        yield
        self.sites.heal()
        self.boot_host(host)

    def require_ready(self, primary):
        super().require_ready(primary)
        row = self.clients.latest("gateway", 0).row
        time.sleep(1)
        behind = [member for member in MEMBERS if not self.engine.has_row(member, row)]
        require(not behind, f"{behind} do not replicate")

    def reports(self, expect_count):
        """Biplane makes no statement about a failover inside a site."""
        return super().reports(expect_count) or None
