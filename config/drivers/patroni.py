#!/usr/bin/python3
"""Makes the Patroni cluster of the active plane the primary, and that of the other plane its standby cluster.

    kind = "program"
    program = ["/usr/share/biplane/drivers/patroni.py", "east=http://192.0.2.20:8008", "west=http://198.51.100.20:8008"]
    epoch = "disk"
    required = true
    timeout = "1m"

Each URL leads to the REST API of that cluster's leader, and the route's upstreams to its PostgreSQL. `--auth=FILE` names a file with
USER:PASSWORD for the API. The old primary is demoted only if the new one streams from it, and the new one is promoted when it has
all of its WAL. If the old one does not answer, only an exclusive group is promoted: its route changes after its agents or devices have
fenced the old plane. A primary that returns is demoted, and is not promoted again until it streams. This program never rebuilds it.
"""

import base64
import http.client
import json
import sys
import time
from pathlib import Path
from urllib.parse import urlsplit

UNKNOWN, DENIED, BUSY, INVALID = 1, 12, 13, 14
# Keys in a cluster's dynamic configuration: the epoch of its last promotion, and whether it has not streamed since it was replaced.
PROMOTED, STALE = "biplane_promoted", "biplane_stale"
# A promotion removes `standby_cluster`. This key keeps the section, with settings such as restore_command, for the next demotion.
SAVED = "biplane_standby_cluster"
*ARGUMENTS, ACTION = sys.argv[1:]
URLS = dict(argument.split("=", 1) for argument in ARGUMENTS)
AUTH = URLS.pop("--auth", None)
CALL = json.load(sys.stdin)
DEADLINE = time.monotonic() + CALL["deadline_ms"] / 1000 * 0.9


def fail(code, text):
    print(text, file=sys.stderr)
    sys.exit(code)


def ask(plane, method, path, body=None):
    """The status and the text of the answer, or None if there is no answer."""
    url = urlsplit(URLS[plane])
    connect = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
    headers = {"Authorization": "Basic " + base64.b64encode(Path(AUTH).read_bytes().strip()).decode()} if AUTH else {}
    try:
        api = connect(url.netloc, timeout=CALL["deadline_ms"] / 10_000)
        api.request(method, path, body and json.dumps(body), headers)
        answer = api.getresponse()
        return answer.status, answer.read().decode()
    except (OSError, http.client.HTTPException):
        return None


def read(plane, path):
    """The JSON of the answer; empty if there is none, as from a load balancer without a leader."""
    status, text = ask(plane, "GET", path) or (None, "")
    try:
        return json.loads(text) if status == 200 else {}
    except ValueError:
        return {}


def xlog(plane):
    """Empty unless PostgreSQL runs."""
    return read(plane, "/patroni").get("xlog", {})


def is_primary(plane):
    # Only a server that has left recovery has a write location.
    return "location" in xlog(plane)


def streams(standby, source):
    """Whether the leader of `standby` receives WAL from `source`."""

    def names(plane, leads):
        members = read(plane, "/cluster").get("members", [])
        return [it["name"] for it in members if it["role"].endswith("leader") == leads]

    senders = read(source, "/patroni").get("replication", [])
    receivers = [it["application_name"] for it in senders if it["state"] == "streaming"]
    # A replica in the source's own cluster may have the same name.
    return any(receivers.count(name) > names(source, False).count(name) for name in names(standby, True))


def caught_up(new, old):
    # WAL locations can be compared only within one history.
    one_history = streams(new, old) or streams(old, new)
    return one_history and 0 < replayed(old) <= replayed(new)


def promotion(plane):
    """Orders two primaries: the one that was promoted later has the writes since the failover."""
    epoch = read(plane, "/config").get(PROMOTED, "0.0")
    return [int(part) for part in epoch.split(".")], read(plane, "/patroni").get("timeline", 0)


def is_stale(plane):
    return read(plane, "/config").get(STALE, False)


def configure(plane, change):
    status, text = ask(plane, "PATCH", "/config", change) or fail(UNKNOWN, f"no answer from {URLS[plane]}")
    if status != 200:
        fail(DENIED if status in (401, 403) else UNKNOWN, f"Patroni on {plane} answered {status}: {text}")


def wait(what, holds):
    while not holds():
        if time.monotonic() > DEADLINE:
            fail(BUSY, f"still waiting until {what}")
        time.sleep(0.1)


def replayed(plane):
    return xlog(plane).get("replayed_location") or 0


def is_ahead(standby, primary):
    # The primary is read last, so that it has had more time to advance.
    return replayed(standby) > xlog(primary).get("location", float("inf"))


def require_streaming(standby, primary):
    # Two promotions can choose the same timeline number. A forked server then streams, but cannot replay what it gets.
    if not streams(standby, primary) or is_ahead(standby, primary):
        fail(INVALID, f"{standby} does not stream from {primary}, which stays the primary. If {standby} was the primary before a "
             f"failover, its history may have forked: save the rows that only {standby} has, then rebuild it from {primary}")


def require_one_history(standby, primary):
    """Waits until a former primary has replayed the present WAL of `primary`, which a forked one never does."""
    location = xlog(primary).get("location") or fail(UNKNOWN, f"no answer from {URLS[primary]}")
    require_streaming(standby, primary)
    wait(f"{standby} has replayed the WAL of {primary}; if it never does, rebuild it", lambda: replayed(standby) >= location)


def as_standby(plane, source):
    """The change that makes `plane` a standby of `source`."""
    host, _, port = CALL["upstream"][source].rpartition(":")
    config = read(plane, "/config")
    saved = {} if "standby_cluster" in config else config.get(SAVED, {})
    change = {"standby_cluster": {**saved, "host": host.strip("[]"), "port": int(port)}}
    return {**change, SAVED: None} if saved else change


def demote(old, new, stale):
    configure(old, {**as_standby(old, new), STALE: stale or None})
    wait(f"{old} is a standby", lambda: (ask(old, "GET", "/standby-leader") or [0])[0] == 200 and "replayed_location" in xlog(old))


def promote(new):
    config = read(new, "/config") or fail(UNKNOWN, f"no answer from {URLS[new]}")
    saved = {SAVED: config["standby_cluster"]} if "standby_cluster" in config else {}
    configure(new, {**saved, "standby_cluster": None, PROMOTED: CALL["epoch"], STALE: None})
    wait(f"{new} is the primary", lambda: is_primary(new))


def fail_over(new, old):
    if not CALL["exclusive"]:
        fail(UNKNOWN, f"{old} does not answer and may still take writes, so {new} is not promoted")
    if is_stale(new):
        fail(INVALID, f"{new} has not streamed since {old} replaced it as the primary, so it is not promoted. Bring {old} back. "
             f"To give up all writes since that failover instead, remove {STALE} from the Patroni configuration of {new}")
    # Patroni may be alive without PostgreSQL.
    ask(old, "PATCH", "/config", {**as_standby(old, new), STALE: True})
    promote(new)


def rejoin(old, new):
    """Makes a primary that has returned the standby of the one that replaced it."""
    if is_primary(old) and promotion(old) >= promotion(new):
        fail(INVALID, f"both planes are primaries, and {new} may lack writes of {old}, so nothing was changed. "
             f"Switch to {old}, or set standby_cluster on the plane whose data you give up")
    if not streams(old, new):
        demote(old, new, stale=True)
    if is_stale(old):
        require_one_history(old, new)
    configure(old, {STALE: None})


def switch_over(new, old):
    if is_primary(old):
        (require_one_history if is_stale(new) else require_streaming)(new, old)
    elif is_stale(new) and not streams(new, old):
        fail(INVALID, f"{new} has not streamed since {old} replaced it as the primary, so it is not promoted. Switch to {old}")
    demote(old, new, stale=is_stale(old))
    wait(f"{new} streams, and has all WAL of {old}", lambda: caught_up(new, old))
    promote(new)


def is_being_demoted(plane):
    return read(plane, "/patroni").get("state") in ("stopping", "restarting") and "standby_cluster" in read(plane, "/config")


def apply(new, old):
    # An earlier call may have run out of time during the shutdown, which is no outage.
    wait(f"{old} has shut down", lambda: not is_being_demoted(old))
    if not xlog(new):
        fail(UNKNOWN, f"PostgreSQL on {new} does not run; {old} stays as it is")
    if not xlog(old):
        fail_over(new, old)
    elif is_primary(new):
        rejoin(old, new)
    else:
        switch_over(new, old)


if set(URLS) != set(CALL["routes"]):
    fail(INVALID, f"give one argument PLANE=URL for each of: {', '.join(CALL['routes'])}")
OTHER = dict(zip(URLS, reversed(URLS)))
if ACTION == "apply":
    apply(CALL["plane"], OTHER[CALL["plane"]])
    sys.exit()
primaries = [plane for plane in URLS if is_primary(plane)]
primary = primaries[0] if len(primaries) == 1 else None
if ACTION == "observe":
    # The driver repeats `apply` until a server that has returned streams.
    rejoins = primary and is_stale(OTHER[primary]) and xlog(OTHER[primary])
    print(json.dumps({"plane": primary} if primary and not rejoins else {}))
elif ACTION == "check":
    for plane in URLS:
        # Removes a key that does not exist.
        configure(plane, {"biplane_check": None})
    if primary:
        require_streaming(OTHER[primary], primary)
