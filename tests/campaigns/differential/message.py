"""A received message, and a lenient HTTP/1 parser that records whatever a proxy lets through."""
import asyncio
import re
from dataclasses import dataclass, field

# The connection ended too early, or the bytes are not HTTP.
BROKEN = (asyncio.IncompleteReadError, asyncio.LimitOverrunError, OSError, ValueError)
LONGEST_LINE = 1 << 20


@dataclass
class Message:
    # The method and target of a request, or the status and reason of a response.
    start: dict = field(default_factory=dict)
    headers: list = field(default_factory=list)
    body: bytes = b""
    trailers: list = field(default_factory=list)
    # The 1xx responses that came before this one.
    interim: list = field(default_factory=list)
    # Whether this response describes a body without having one, as those to HEAD do.
    bodiless: bool = False
    # Why the message is unusable. Empty once it has arrived whole.
    fault: str = "nothing"

    def values(self, name):
        return [value for key, value in self.headers if key == name]

    def tokens(self, name):
        return [token.strip().lower() for value in self.values(name) for token in value.split(",")]


async def read_line(reader):
    return (await reader.readuntil(b"\n")).decode("latin-1").removesuffix("\n").removesuffix("\r")


async def read_fields(reader):
    fields = []
    while line := await read_line(reader):
        name, _, value = line.partition(":")
        fields.append((name.lower(), value.strip(" \t")))
    return fields


def number(text, base):
    """Unlike `int`, refuses signs, prefixes and underscores."""
    if not re.fullmatch("[0-9a-fA-F]+", text):
        raise ValueError(f"bad length {text!r}")
    return int(text, base)


async def read_body(reader, message, until_close):
    """`until_close` says whether a message without framing has a body, as a response does."""
    if message.tokens("transfer-encoding")[-1:] == ["chunked"]:
        pieces = []
        while size := number((await read_line(reader)).partition(";")[0].strip(), 16):
            pieces.append(await reader.readexactly(size))
            if await read_line(reader):
                raise ValueError("a chunk is longer than its size")
        message.body, message.trailers = b"".join(pieces), await read_fields(reader)
    elif lengths := message.tokens("content-length"):
        message.body = await reader.readexactly(number(lengths[0], 10))
    elif until_close:
        message.body = await reader.read()
