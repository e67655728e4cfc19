"""Three controllers, two gateways in `http` mode, two planes and their users, all on loopback."""

import asyncio
import collections
import contextlib
import json
import pathlib
import random
import subprocess
import sys
import time

from pyharness.clients import resolve, send_at_random
from pyharness.cluster import DNS, LOOPBACK, Cluster, loopback_file
from pyharness.steps import Failed, require, until

HOSTS = {"east": "127.0.0.31", "west": "127.0.0.32"}
USERS = [f"127.0.1.{number}" for number in range(1, 201)]
RATE = 100
PLANE_PORT = 8080
GATEWAY_PORTS = {1: 8081, 2: 8082}

Response = collections.namedtuple("Response", "sent method status plane")


def cluster_file(window):
    comparison = f'comparison = {{ window = "{window}s", learn = 10 }}' if window else ""
    return f"""{loopback_file("users")}{comparison}
[services.web]
endpoints = {{ east = "{HOSTS['east']}:{PLANE_PORT}", west = "{HOSTS['west']}:{PLANE_PORT}" }}
checks.page = {{ kind = "http", path = "/health", timeout = "5s", interval = "{'200ms' if window else '1s'}" }}
[groups.shop]
services = ["web"]
mode = "auto"
max_errors = 5
when_slow = "auto"
# A round has two failovers within seconds.
dwell = "1s"
budget = {{ switches = 100, window = "1h" }}
[routes.shop]
group = "shop"
[zones."shop.test"]
ttl = 5
name_servers = {{ "ns1.shop.test" = ["127.0.0.1"] }}
rname = "hostmaster.shop.test"
names."www.shop.test".group = "shop"
"""


class Lab:
    """The processes and users of one cluster. The users end when `stack` is closed."""

    def __init__(self, stack, processes, binary, window):
        self.planes, self.responses = {}, collections.deque(maxlen=100_000)
        # Requests a second of all users, and of the client that asks only for /boom.
        self.rate, self.boom_rate = RATE, 0
        self.chance = random.Random(1)
        self.cluster = Cluster(processes, binary, cluster_file(window))
        for name, host in HOSTS.items():
            command = [sys.executable, "-B", pathlib.Path(__file__).resolve().with_name("plane.py"), name, host, str(PLANE_PORT)]
            self.planes[name] = processes.start(name, *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            require(self.planes[name].stdout.readline(), f"the server of {name} did not start")
        self.cluster.start_controllers()
        for number, port in GATEWAY_PORTS.items():
            listener = f'address = "127.0.0.1:{port}"\nroute = "shop"\nmode = "http"\nset_request_headers = {{ x-gateway = "{number}" }}\n'
            self.cluster.write_settings(f"gateway-{number}", f'admin = "127.0.0.1:{7460 + number}"\n[[listen]]\n{listener}', own_token=True)
            self.cluster.start("gateway", f"gateway-{number}")
        stack.callback(send_at_random(self.chance, lambda: self.rate + self.boom_rate, self.send_any, most=500).set)

    def send_any(self):
        """Half of the users' requests are POST."""
        chance = self.chance
        if chance.random() * (self.rate + self.boom_rate) < self.boom_rate:
            request = ("127.0.2.1", "GET", "/boom")
        else:
            request = (chance.choice(USERS), chance.choice(("GET", "POST")), f"/page/{chance.randrange(1000)}")
        return self.send(chance.choice((1, 2)), *request)

    async def send(self, gateway, address, method, path):
        sent, status, plane = time.monotonic(), 0, None
        body = "content-length: 1\r\n\r\nx" if method == "POST" else "\r\n"
        with contextlib.suppress(OSError, IndexError):
            reader, writer = await asyncio.open_connection("127.0.0.1", GATEWAY_PORTS[gateway], local_addr=(address, 0))
            with contextlib.closing(writer):
                writer.write(f"{method} {path} HTTP/1.1\r\nhost: www.shop.test\r\nconnection: close\r\n{body}".encode())
                response = (await reader.read()).decode()
            status, plane = int(response.split()[1]), next((it for it in HOSTS if f"x-plane: {it}" in response), None)
        self.responses.append(Response(sent, method, status, plane))

    def posts_since(self, moment):
        return [it for it in self.responses.copy() if it.sent >= moment and it.method == "POST"]

    def dns_planes(self):
        """The planes that the DNS servers of the controllers answer with."""
        planes = set()
        for host in LOOPBACK.values():
            with contextlib.suppress(Failed):
                planes.update(answer.plane for answer in resolve((host, DNS), "www.shop.test", HOSTS, seconds=2))
        return planes

    def run(self, *words):
        return self.cluster.command(*words, code=None)

    def group(self):
        printed = self.run("status", "--json")
        return (json.loads(printed)["groups"] or [{}])[0] if printed else {}

    def events(self, *kinds):
        return self.cluster.events(*kinds)

    def fault(self, plane, **faults):
        print(json.dumps(faults), file=self.planes[plane].stdin, flush=True)
        self.planes[plane].stdout.readline()

    def until(self, what, seconds, holds, every=0.5):
        try:
            until(what, holds, seconds, every)
        except Failed as error:
            raise Failed(f"{error}\n{self.run('explain', 'shop')}\n{self.run('events')}") from None
