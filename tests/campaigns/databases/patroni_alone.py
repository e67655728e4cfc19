"""A lab without Biplane, for comparison: one Patroni cluster on east and west, with etcd at all three sites.

HAProxy takes the gateway's place. It asks for the primary four times a second, so that it adds little to Patroni's times.
"""

import json

import patroni
from clients import GATEWAY_PORT
from lab import Lab
from patroni import API_PORT
from pyharness.clients import fetch
from pyharness.sites import ADDRESS, OTHER, PLANES
from pyharness.steps import require

# The least values are those that Patroni's documentation allows.
TIMERS = {
    "patroni-default": {"ttl": 30, "loop_wait": 10, "retry_timeout": 10},
    "patroni-minimum": {"ttl": 20, "loop_wait": 1, "retry_timeout": 3},
}
HAPROXY = f"""listen orders
    bind 127.0.0.1:{GATEWAY_PORT}
    maxconn 100
    timeout connect 1s
    timeout check 1s
    timeout client 1h
    timeout server 1h
    option httpchk GET /primary
    default-server check port {API_PORT} inter 250ms fall 3 rise 1 on-marked-down shutdown-sessions
""" + "".join(f"    server {plane} {ADDRESS[plane]}:{patroni.PORT}\n" for plane in PLANES)


class PatroniLab(Lab):
    def __init__(self, sites, chance, timers):
        super().__init__(sites, patroni.Members(sites), chance)
        for site in ADDRESS:
            self.engine.start_etcd(site, ADDRESS)
        for plane in PLANES:
            self.engine.write_settings(plane, "orders", TIMERS[timers])
        self.engine.start_both()
        (self.dir / "haproxy.cfg").write_text(HAPROXY)
        sites.start("haproxy", "haproxy", "-db", "-f", "haproxy.cfg", site="third")
        self.start_clients(dns=False)

    @staticmethod
    def ask(plane, path, body=None):
        return fetch(ADDRESS[plane], API_PORT, path, body and json.dumps(body), seconds=60)

    def switch(self, plane):
        self.ask(OTHER[plane], "/switchover", {"leader": OTHER[plane], "candidate": plane})

    def boot(self, plane):
        self.engine.start_etcd(plane, ADDRESS)
        self.engine.start_patroni(plane)

    def require_ready(self, primary):
        members = {it["name"]: it for it in json.loads(self.ask(primary, "/cluster"))["members"]}
        leader, replica = members.get(primary, {}), members.get(OTHER[primary], {})
        follows = replica.get("state") in ("running", "streaming") and replica.get("timeline") == leader.get("timeline")
        require(leader.get("role") == "leader" and follows, f"Patroni's members are {members}")

    def reports(self, expect_count):
        return None
