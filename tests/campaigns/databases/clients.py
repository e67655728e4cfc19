"""Clients that insert rows, and remember which were acknowledged, when, and by which server."""

import contextlib
import itertools
import time

from judge import Write
from pyharness.clients import in_background, resolve
from pyharness.sites import ADDRESS, PLANES, enter
from pyharness.steps import Failed

GATEWAY_PORT = 6000
WRITE_EVERY = 0.05
RETRY_AFTER = 0.1
# The time limits of a client, in seconds.
CONNECT_LIMIT, QUERY_LIMIT = 1, 2


class ReadOnly(Failed):
    """The server refused a write, but the connection still works."""


class Resolver:
    """Asks the controllers for the database's address, and caches it for its TTL."""

    def __init__(self):
        self.cached, self.expires = None, 0

    def address(self):
        if time.monotonic() >= self.expires:
            self.cached, ttl = self.ask()
            self.expires = time.monotonic() + ttl
        return self.cached

    @staticmethod
    def ask():
        for site in ("third", *PLANES):
            with contextlib.suppress(Failed):
                for answer in resolve((ADDRESS[site], 53), "orders.shop.test", {it: ADDRESS[it] for it in PLANES}, seconds=0.5):
                    return ADDRESS[answer.plane], answer.ttl
        raise Failed("no controller resolves the name")


class Clients:
    """The clients `gateway` and `dns` at the third site, and a local job named after each plane.

    `engine.connect(host, port)` returns a connection with `insert(row)`, which returns the plane that answered, `host` and `close()`.
    """

    def __init__(self, engine, dns):
        self.engine, self.rows = engine, itertools.count(1)
        self.writes, self.failures = [], []
        self.remote = ["gateway", "dns"] if dns else ["gateway"]
        self.start("gateway", "third", lambda: ("127.0.0.1", GATEWAY_PORT))
        if dns:
            resolver = Resolver()
            self.start("dns", "third", lambda: (resolver.address(), engine.port))
        for plane in PLANES:
            self.start(plane, plane, lambda plane=plane: (ADDRESS[plane], engine.port))

    def start(self, *arguments):
        in_background(self.keep_writing, *arguments)

    def keep_writing(self, name, site, find_server):
        enter(site)
        while True:
            try:
                with contextlib.closing(self.engine.connect(*find_server())) as connection:
                    while True:
                        self.write(name, connection)
            except Failed as error:
                self.failures.append((name, time.monotonic(), str(error)))
                time.sleep(RETRY_AFTER)

    def write(self, name, connection):
        row, sent = next(self.rows), time.monotonic()
        try:
            server = connection.insert(row)
            self.writes.append(Write(row, name, server, sent, time.monotonic(), connection.host))
        except ReadOnly:
            # A local job keeps trying, so it writes as soon as its server lets it. The others look for the primary again.
            if name in self.remote:
                raise
        time.sleep(max(0, sent + WRITE_EVERY - time.monotonic()))

    def latest(self, name, since):
        """The newest write of a client, if it was sent after `since`."""
        newest = next((write for write in reversed(self.writes) if write.client == name), None)
        return newest if newest and newest.sent > since else None

    def last_failure(self, name):
        return next((error for client, _, error in reversed(self.failures) if client == name), None)
