"""Compares what passed the three proxies by meaning, and the differences with the accepted ones."""
import re
import zlib
from dataclasses import dataclass
from fnmatch import fnmatchcase

from clients import HANGS
from script import CLOSE, DATE

HEADING = "## Differences from nginx and HAProxy"
# Each hop chooses these for itself.
OF_ONE_HOP = {"connection", "keep-alive", "transfer-encoding", "content-length"}
# Several lines of these do not mean the same as one line with commas.
NOT_LISTS = {"cookie", "set-cookie", "host"}


def field_meanings(kind, fields):
    values = {}
    for name, value in fields:
        # A proxy may unfold a line into any number of spaces.
        values.setdefault(name, []).append(re.sub("[ \t]{2,}", " ", value.lower() if name == "expect" else value))
    return {f"{kind} {name}": ("\n" if name in NOT_LISTS else ", ").join(lines) for name, lines in values.items()}


def escaped(target):
    """Servers read these bytes of a URL alike, with or without percent-encoding."""
    return re.sub('["<>`\x80-\xff]', lambda found: f"%{ord(found[0]):02X}", target)


def meaning(message):
    """Returns the aspects of a message that an application can depend on."""
    # A proxy may add the current date, but must keep the plane's.
    headers = [(name, value) for name, value in message.headers if name not in OF_ONE_HOP and (name != "date" or value == DATE)]
    lengths, codings = message.tokens("content-length"), message.tokens("transfer-encoding")
    return {
        **message.start,
        "target": escaped(message.start.get("target", "")),
        **field_meanings("header", headers),
        **field_meanings("trailer", message.trailers),
        "body": message.body,
        "announced length": lengths if message.bodiless else None,
        "transfer codings": [coding for coding in codings if coding != "chunked"],
        "ambiguous framing": len(lengths) + codings.count("chunked") > 1,
        # 100 Continue matters only to a client that waits for it, and that one hangs without it.
        "interim": [(early.start["status"], early.values("link")) for early in message.interim if early.start["status"] != 100],
    }


def is_from_plane(response):
    return bool(response.values("x-plane"))


@dataclass
class Outcome:
    """What the plane received and what the client got, through one proxy."""

    requests: list
    responses: list

    def passed(self):
        """Returns the meaning of each message that arrived whole, by its number and kind."""
        requests = {(n, "request"): meaning(it) for n, it in enumerate(self.requests, 1) if not it.fault}
        return requests | {(n, "response"): meaning(it) for n, it in enumerate(self.responses, 1) if not it.fault and is_from_plane(it)}

    def hangs(self):
        return self.responses[-1].fault == HANGS

    def fate(self, key):
        if key in self.passed():
            return "passes"
        response = self.responses[: key[0]][-1]
        return f"{response.start.get('status', '')} {response.fault}".strip()


def short(value):
    text = ascii(value)
    return text if len(text) <= 60 else f"{text[:30]}… ({len(value)} long, CRC {zlib.crc32(text.encode()):08x})"


def side_by_side(values):
    return " | ".join(f"{proxy} {value}" for proxy, value in values.items())


def differences(outcomes):
    """Yields a line for each way in which Biplane differs from its peers."""
    passed = {proxy: outcome.passed() for proxy, outcome in outcomes.items()}
    for key in sorted(set().union(*passed.values())):
        label = key[1] if key[0] == 1 else f"{key[1]} {key[0]}"
        versions = {proxy: messages[key] for proxy, messages in passed.items() if key in messages}
        peers = [version for proxy, version in versions.items() if proxy != "Biplane"]
        if "Biplane" not in versions or not peers:
            yield f"{label}: " + side_by_side({proxy: outcome.fate(key) for proxy, outcome in outcomes.items()})
            # Later messages differ as a consequence.
            return
        for aspect in sorted(set().union(*versions.values())):
            if all(versions["Biplane"].get(aspect) != peer.get(aspect) for peer in peers):
                yield f"{label}, {aspect[:40]}: " + side_by_side({proxy: short(it.get(aspect)) for proxy, it in versions.items()})
    if [proxy for proxy, outcome in outcomes.items() if outcome.hangs()] == ["Biplane"]:
        yield "only Biplane hangs"


def errors_without_text(case, outcome):
    """Resets of HTTP/2 streams do not count: the protocol demands them for malformed requests."""
    for response in outcome.responses:
        if response.start and not (response.fault or is_from_plane(response) or response.bodiless or response.body.strip()):
            yield f"Biplane's {response.start['status']} has no text"
    if not (case.is_http2 or CLOSE in case.sends or outcome.requests or outcome.responses[0].start):
        yield "Biplane refuses without a response"


def guide_rows(guide):
    """Returns the first cells of the guide's table of differences."""
    section = guide.partition(f"\n{HEADING}\n")[2].partition("\n## ")[0]
    return [line.split("|")[1].strip() for line in section.splitlines() if line.startswith("|")][2:]


def is_accepted(name, accepted):
    return any(fnmatchcase(name, pattern) for patterns in accepted.values() for pattern in patterns)


def stale_entries(accepted, guide, names, alike):
    """Yields what is wrong with accepted.toml. `alike` names the cases that ran and did not differ."""
    for row, patterns in accepted.items():
        if row not in guide_rows(guide):
            yield f"the guide has no row {row!r}"
        for pattern in patterns:
            if not any(fnmatchcase(name, pattern) for name in names):
                yield f"there is no case {pattern}"
    for name in alike:
        if is_accepted(name, accepted):
            yield f"{name} does not differ"
