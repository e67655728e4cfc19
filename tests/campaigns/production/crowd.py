"""Users from many addresses, who keep a record of every request."""

import http.client
import random
import ssl
import time
from dataclasses import dataclass

import dns.exception
from browsers import Client
from hosts import ADDRESS
from pyharness.clients import in_background
from pyharness.steps import run

USERS = 160
RATE = 30
# A long poll, which the server answers after three seconds.
POLL = "/api/inbox"
# The share of each kind of request, in percent. A star stands for a number.
MIX = {"GET /pages/home": 25, "GET /api/products/*": 25, "GET /api/search": 12, "GET /api/offers": 3, "GET /api/orders": 15, "POST /api/orders": 20}


@dataclass
class Request:
    ended: float
    # The plane that answered, if one did.
    plane: str | None
    is_write: bool
    status: int | None

    @property
    def has_failed(self):
        return self.status not in (200, 201)


class Crowd:
    """Each user keeps a connection for about three requests."""

    def __init__(self, authority):
        self.rate, self.requests, self.tls = RATE, [], ssl.create_default_context(cafile=authority)
        # With this address, all users come through one proxy.
        self.proxy = None
        self.addresses = [f"{ADDRESS['users'].rpartition('.')[0]}.{number}" for number in range(20, 20 + USERS)]
        run("ip", "-batch", "-", input="".join(f"address add {it}/32 dev eth0\n" for it in self.addresses))
        for address in self.addresses:
            in_background(self.keep_visiting, address)

    def keep_visiting(self, address):
        client = Client(self.tls)
        while True:
            time.sleep(random.expovariate(1))
            if random.random() >= self.rate / USERS:
                continue
            if random.random() < 1 / 3 or client.address != (self.proxy or address):
                client.disconnect()
            client.address = self.proxy or address
            client.headers = {"X-Forwarded-For": address} if self.proxy else {}
            [request] = random.choices(list(MIX), MIX.values())
            if "orders" in request and not client.cookie:
                request = "POST /api/login"
            self.requests.append(send(client, *request.replace("*", str(random.randrange(50))).split()))

    def crawl(self, rate):
        """Requests missing pages from one address, for ever."""
        client = Client(self.tls, ADDRESS["users"])
        while True:
            send(client, "GET", f"{random.choice(['/old', '/api/old', '/wp-admin'])}/{random.getrandbits(32):x}.php")
            time.sleep(1 / rate)

    def keep_tab_open(self, address):
        """Polls for ever. One time in three, the user goes to another page meanwhile."""
        client = Client(self.tls, address)
        while True:
            if client.connection and client.connection.sock:
                client.connection.sock.settimeout(random.choice([random.uniform(1, 2.5), 10, 10]))
            status = send(client, "GET", POLL).status
            if status is None:
                send(client, "GET", "/api/search")
            time.sleep(0 if status == 200 else 2)

    def between(self, start, end=float("inf")):
        return [it for it in list(self.requests) if start <= it.ended < end]


def send(client, method, path):
    client.drop_closed_connection()
    try:
        response, _ = client.request(method, path, range(200, 600), "item" if method == "POST" else None)
    except (OSError, http.client.HTTPException, dns.exception.DNSException):
        client.disconnect()
        return Request(time.time(), None, method == "POST", None)
    client.cookie = response.headers.get("Set-Cookie", "").partition(";")[0] or client.cookie
    return Request(time.time(), response.headers["X-Served-By"], method == "POST", response.status)
