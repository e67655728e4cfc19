#!/usr/bin/python3
"""Keeps a DNS name on the active plane, through a webhook provider of external-dns.

    kind = "program"
    program = ["/usr/lib/biplane/external-dns.py", "http://127.0.0.1:8888", "shop.example.com", "60"]
    epoch = "disk"

The arguments are the provider's URL, the name and its TTL. The name gets the host of the route's upstream: as an A or AAAA record,
or as a CNAME. The protocol has no precondition, so run one driver, beside the provider.
"""

import http.client
import ipaddress
import json
import sys
from urllib.parse import urlsplit

MEDIA = "application/external.dns.webhook+json;version=1"
UNKNOWN, DENIED, BUSY, INVALID = 1, 12, 13, 14


def fail(code, text):
    print(text, file=sys.stderr)
    sys.exit(code)


def ask(url, path, body=None):
    parts = urlsplit(url)
    connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    provider = connect(parts.netloc)
    method, data = ("GET", None) if body is None else ("POST", json.dumps(body))
    try:
        provider.request(method, parts.path.rstrip("/") + path, data, {"Accept": MEDIA, "Content-Type": MEDIA})
        answer = provider.getresponse()
        text = answer.read().decode()
    except (OSError, http.client.HTTPException) as error:
        fail(UNKNOWN, f"no answer from {url}: {error}")
    if answer.status >= 300:
        code = {401: DENIED, 403: DENIED, 429: BUSY}.get(answer.status, UNKNOWN if answer.status >= 500 else INVALID)
        fail(code, f"the provider answered {answer.status} for {path}: {text}")
    return json.loads(text or "null")


def record_for(upstream, name, ttl):
    host = upstream.rpartition(":")[0].strip("[]")
    try:
        kind = "A" if ipaddress.ip_address(host).version == 4 else "AAAA"
    except ValueError:
        kind = "CNAME"
    return {"dnsName": name, "recordType": kind, "recordTTL": int(ttl), "targets": [host]}


def values(record):
    return record["recordType"], record.get("recordTTL"), sorted(it.rstrip(".") for it in record["targets"])


def main(url, name, ttl, action):
    call, name = json.load(sys.stdin), name.lower().rstrip(".")
    if action == "check":
        zones = [zone.strip(".") for zone in ask(url, "/").get("include") or []]
        if zones and not any(f".{name}".endswith(f".{zone}") for zone in zones):
            fail(INVALID, f"the provider manages {', '.join(zones)}, and not {name}")
    # The provider may change what it stores, such as a TTL below its minimum.
    (new,) = ask(url, "/adjustendpoints", [record_for(call["upstream"][call["plane"]], name, ttl)])
    records = ask(url, "/records") or []
    old = [it for it in records if it["dnsName"].lower().rstrip(".") == name and it["recordType"] in ("A", "AAAA", "CNAME")]
    matches = [values(it) for it in old] == [values(new)]
    if action == "observe":
        print(json.dumps({"plane": call["plane"]} if matches else {}))
    elif action == "apply" and not matches:
        # An update keeps the name from being empty in between.
        same = [it for it in old if it["recordType"] == new["recordType"] and not it.get("setIdentifier")]
        changes = {"create": [] if same else [new], "updateOld": same, "updateNew": [new] if same else []}
        ask(url, "/records", {**changes, "delete": [it for it in old if it not in same]})


if len(sys.argv) != 5:
    fail(INVALID, "usage: external-dns.py URL NAME TTL ACTION")
main(*sys.argv[1:])
