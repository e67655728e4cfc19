"""Scripted users of the example shop, which check every order. Real clients recover more slowly: see `real_clients`."""

import contextlib
import http.client
import itertools
import select
import socket
import ssl
import time
from dataclasses import dataclass

import dns.exception
import dns.resolver
from deployment import NAME
from pyharness.clients import in_background

# After this many seconds without an answer, a user reloads the page.
PATIENCE = 3
PAUSE = 0.4


@dataclass
class Visit:
    """The page, an order, and the list of orders."""

    began: float
    ended: float
    # The plane whose API took the order, or None if anything failed.
    plane: str | None
    error: str | None


class Client:
    """It keeps a DNS answer for its TTL, a connection until that fails, and its cookie."""

    def __init__(self, tls, address=""):
        self.tls, self.address = tls, address
        self.resolver = dns.resolver.Resolver()
        self.resolver.cache, self.resolver.lifetime = dns.resolver.Cache(), PATIENCE
        self.connection = self.cookie = None
        self.headers = {}

    def connect(self):
        *earlier, last = ((it.address, 443) for it in self.resolver.resolve(NAME))
        for server in earlier:
            with contextlib.suppress(ConnectionRefusedError):
                return socket.create_connection(server, PATIENCE, (self.address, 0))
        return socket.create_connection(last, PATIENCE, (self.address, 0))

    def request(self, method, path, expected, body=None):
        if not self.connection:
            plain = self.connect()
            self.connection = http.client.HTTPConnection(NAME)
            self.connection.sock = self.tls.wrap_socket(plain, server_hostname=NAME)
            self.connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.connection.request(method, path, body, self.headers | ({"Cookie": self.cookie} if self.cookie else {}))
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.will_close:
            self.disconnect()
        if response.status not in expected:
            raise http.client.HTTPException(f"{method} {path}: {response.status} {text.strip()[:80]}")
        return response, text

    def disconnect(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def drop_closed_connection(self):
        """A browser notices when the server closes an idle connection."""
        if self.connection and select.select([self.connection.sock], [], [], 0)[0]:
            self.disconnect()


class Browser(Client):
    def __init__(self, name, authority, keeps_connection):
        super().__init__(ssl.create_default_context(cafile=authority))
        self.name, self.keeps_connection = name, keeps_connection
        self.visits = []
        # The time at which each order was acknowledged, by its item.
        self.orders = {}
        in_background(self.keep_visiting)

    def keep_visiting(self):
        for number in itertools.count():
            began, plane, error = time.time(), None, None
            try:
                plane = self.visit(f"{self.name}-{number}")
            except (OSError, http.client.HTTPException, dns.exception.DNSException) as failure:
                error = f"{type(failure).__name__}: {failure}"
            self.visits.append(Visit(began, time.time(), plane, error))
            if error or not self.keeps_connection:
                self.disconnect()
            time.sleep(PAUSE)

    def visit(self, item):
        self.request("GET", "/", [200])
        response, _ = self.request("POST", "/api/orders", [201, 401], item)
        if response.status == 401:
            self.cookie = self.request("POST", "/api/login", [200], self.name)[0].headers["Set-Cookie"].partition(";")[0]
            response, _ = self.request("POST", "/api/orders", [201], item)
        self.orders[item] = time.time()
        if f'"{item}"' not in self.request("GET", "/api/orders", [200])[1]:
            raise http.client.HTTPException("the order is not in the list")
        return response.headers["X-Served-By"]

    def outages(self, since):
        """Returns each run of failed visits after `since`, from the first one's start to the start of the next good one, or to now."""
        outages, first = [], None
        for visit in (it for it in list(self.visits) if it.ended >= since):
            if visit.error:
                first = first or max(visit.began, since)
            elif first:
                outages.append((first, visit.began))
                first = None
        return outages + [(first, time.time())] * bool(first)


class Browsers(list):
    """Half of them open a new connection for each visit, as new users do."""

    def __init__(self, authority, count=4):
        super().__init__(Browser(f"user{number}", authority, keeps_connection=number % 2) for number in range(count))

    def are_served(self, seconds):
        """Returns whether all have had only good visits, and some, in the last seconds."""
        since = time.time() - seconds
        recent = [[it for it in browser.visits[-50:] if it.ended >= since] for browser in self]
        return all(visits and not any(it.error for it in visits) for visits in recent)

    def longest_outage(self, since):
        return max((end - start for browser in self for start, end in browser.outages(since)), default=0)

    def all_fail_at(self, moment, since):
        return all(any(start <= moment <= end for start, end in browser.outages(since)) for browser in self)

    def errors(self, since):
        return [it.error for browser in self for it in list(browser.visits) if it.ended >= since and it.error]

    def planes(self):
        """Returns the planes that served the last visits."""
        return {browser.visits[-1].plane for browser in self}

    def take_orders(self, before):
        """Returns and forgets the orders that were acknowledged before a moment."""
        return {item: browser.orders.pop(item) for browser in self for item, at in list(browser.orders.items()) if at < before}
