"""The building blocks of cases: what a client sends, and what the plane answers.

Text is Latin-1 throughout, so that one character is one byte on the wire.
"""
import asyncio
import enum
from dataclasses import dataclass, field

HOST = "shop.test"
# Tells a response of the plane from one that a proxy made.
MARK = "X-Plane: east"
DATE = "Mon, 01 Jan 2024 00:00:00 GMT"


class Step(enum.Enum):
    """What a script can do between two pieces of text."""

    PAUSE = "give the peer time to read what was sent as a packet of its own"
    CLOSE = "close the sending side"
    RESPONSE = "client: wait for the next final response"
    CONTINUE = "client: wait for 100 Continue"
    ECHO = "plane: send back all further bytes"


PAUSE, CLOSE, RESPONSE, CONTINUE, ECHO = Step


async def play(step, writer):
    """Performs a step that means the same for the client and the plane."""
    if step is PAUSE:
        await asyncio.sleep(0.05)
    elif step is CLOSE:
        writer.write_eof()
    else:
        writer.write(step.encode("latin-1"))


def steps(script):
    return script if isinstance(script, list) else [script]


def head(*lines):
    return "".join(f"{line}\r\n" for line in lines) + "\r\n"


def chunks(*pieces, trailers=()):
    return "".join(f"{len(piece):x}\r\n{piece}\r\n" for piece in pieces) + head("0", *trailers)


def filler(size):
    """Returns text without a period, so that lost or swapped pieces show."""
    return "".join(f"{n:07}." for n in range(size // 8 + 1))[:size]


def request_head(*lines, method="GET", target="/", version="HTTP/1.1"):
    return head(f"{method} {target} {version}", f"Host: {HOST}", *lines)


def response_head(*lines, status="200 OK", version="HTTP/1.1"):
    return head(f"{version} {status}", MARK, *lines)


def response(*lines, body="hello", **start):
    return response_head(*lines, f"Content-Length: {len(body)}", **start) + body


@dataclass
class Stream:
    """A request of an HTTP/2 client. `body` is a script in which each text starts a DATA frame."""

    headers: list
    body: list = field(default_factory=list)
    trailers: list = field(default_factory=list)


def pseudo_headers(method="GET", target="/", host=HOST):
    return [(":method", method), (":scheme", "http"), (":authority", host), (":path", target)]


class Request:
    """A request that both HTTP versions can express."""

    def __init__(self, *lines, method="GET", target="/", host=HOST, body=None):
        self.method, self.target, self.host, self.body = method, target, host, body or ""
        self.lines = lines if body is None else (*lines, f"Content-Length: {len(body)}")

    def http1(self):
        return head(f"{self.method} {self.target} HTTP/1.1", f"Host: {self.host}", *self.lines) + self.body

    def http2(self):
        fields = [(name.lower(), value) for name, _, value in (line.partition(": ") for line in self.lines)]
        return Stream(pseudo_headers(self.method, self.target, self.host) + fields, [self.body] if self.body else [])


@dataclass
class Case:
    """One client connection, and the plane behind it."""

    name: str
    # A script for HTTP/1, or streams for HTTP/2.
    sends: list
    # The plane's script for the first request. By default, and for later requests, it answers 200.
    answer: str | list | None = None
    # Whether the plane answers the first request before it reads the body.
    early: bool = False
    # One for each response that an HTTP/1 client expects. Only HEAD changes how it reads them.
    methods: tuple = ("GET",)

    @property
    def is_http2(self):
        return self.name.startswith("h2/")


def h1(name, script, answer=None, **options):
    return Case(f"h1/{name}", steps(script), answer, **options)


def h2(name, streams, answer=None, **options):
    return Case(f"h2/{name}", steps(streams), answer, **options)


def both(name, requests, answer=None):
    """Returns a case for each HTTP version. Each request waits for the previous response."""
    requests = steps(requests)
    script = [step for request in requests for step in (request.http1(), RESPONSE)]
    return [
        h1(name, script, answer, methods=tuple(request.method for request in requests)),
        h2(name, [request.http2() for request in requests], answer),
    ]
