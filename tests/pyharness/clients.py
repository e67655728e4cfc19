"""DNS and HTTP requests, and the pace at which users send them."""

import asyncio
import collections
import contextlib
import http.client
import itertools
import os
import socket
import threading
import time

from .steps import Failed, require

Answer = collections.namedtuple("Answer", "plane ttl")


def resolve(server, name, planes, seconds=5):
    """Asks a DNS server for the addresses of `name`. Returns an `Answer` for each plane whose address in `planes` is among them."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    query = os.urandom(2) + b"\0\0\0\1\0\0\0\0\0\0" + labels + b"\0\0\1\0\1"
    try:
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.settimeout(seconds)
            client.connect(server)
            client.send(query)
            reply = client.recv(512)
    except OSError as error:
        raise Failed(f"DNS at {server}: {error!r}") from None
    require(reply[:2] == query[:2] and reply[3] & 15 == 0, f"DNS at {server} answered {reply.hex()}")
    # A record ends with its TTL, the length of its data, and the address.
    places = {plane: reply.find(b"\0\4" + socket.inet_aton(address)) for plane, address in planes.items()}
    return [Answer(plane, int.from_bytes(reply[at - 4 : at], "big")) for plane, at in places.items() if at > 0]


def fetch(host, port, path="/", body=None, seconds=5):
    """Sends a GET on a new connection, or a POST if there is a body. Returns the text of a response with status 200."""
    try:
        with contextlib.closing(http.client.HTTPConnection(host, port, timeout=seconds)) as connection:
            connection.request("POST" if body else "GET", path, body)
            reply = connection.getresponse()
            text = reply.read().decode()
    except (OSError, http.client.HTTPException) as error:
        raise Failed(f"{host}:{port}{path}: {error!r}") from None
    require(reply.status == 200, f"{host}:{port}{path}: {reply.status} {text}")
    return text


def in_background(work, *arguments):
    """Starts a thread that ends with the script."""
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def send_steadily(seconds, send):
    """Calls `send(due)` at this interval. Each call has its own thread, so that a slow one does not delay the next."""

    def keep_sending():
        for due in itertools.count(time.monotonic(), seconds):
            time.sleep(max(0, due - time.monotonic()))
            in_background(send, due)

    in_background(keep_sending)


def send_at_random(chance, rate, send, most):
    """Runs the coroutine `send()` at random times, `rate()` times a second, but at most `most` at once. Returns an event that ends it."""
    ended = threading.Event()

    async def keep_sending():
        under_way, due = set(), time.monotonic()
        while not ended.is_set():
            due += chance.expovariate(rate())
            await asyncio.sleep(due - time.monotonic())
            if len(under_way) < most:
                task = asyncio.create_task(send())
                under_way.add(task)
                task.add_done_callback(under_way.discard)

    in_background(asyncio.run, keep_sending())
    return ended
