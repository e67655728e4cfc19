"""Clients that insert rows, and remember which were acknowledged, when, and by which server."""

import contextlib
import itertools
import socket
import threading
import time

import sites
from judge import Write
from sites import ADDRESS, PLANES
from steps import Failed

GATEWAY_PORT = 6000
WRITE_EVERY = 0.05
RETRY_AFTER = 0.1
# The time limits of a client, in seconds.
CONNECT_LIMIT, QUERY_LIMIT = 1, 2
DNS_QUERY = b"\0\1\0\0\0\1\0\0\0\0\0\0\6orders\4shop\4test\0\0\1\0\1"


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
            with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as client:
                client.settimeout(0.5)
                client.sendto(DNS_QUERY, (ADDRESS[site], 53))
                reply = client.recv(512)
                for plane in PLANES:
                    # A record ends with its TTL, the length of its data, and the address.
                    if (at := reply.find(b"\0\4" + socket.inet_aton(ADDRESS[plane]))) > 0:
                        return ADDRESS[plane], int.from_bytes(reply[at - 4 : at], "big")
        raise Failed("no controller resolves the name")


class Clients:
    """The clients `gateway` and `dns` at the third site, and a local job named after each plane.

    `engine.connect(host, port)` returns a connection with `insert(row)`, which returns the plane that answered, and `close()`.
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
        threading.Thread(target=self.keep_writing, args=arguments, daemon=True).start()

    def keep_writing(self, name, site, find_server):
        sites.enter(site)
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
            self.writes.append(Write(row, name, server, sent, time.monotonic()))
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
