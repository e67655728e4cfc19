#!/usr/bin/python3
"""Makes the Patroni cluster of the active plane the primary, and that of the other plane its standby cluster.

    kind = "program"
    program = ["/usr/lib/biplane/patroni.py", "east=http://192.0.2.20:8008", "west=http://198.51.100.20:8008"]
    epoch = "disk"
    timeout = "1m"

Each URL leads to the REST API of that cluster's leader, and the route's upstreams to its PostgreSQL. `--auth=FILE` names a file with
USER:PASSWORD for the API. The old primary is demoted first, and the new one is promoted when it has all of its WAL. If the old one
does not answer, only an exclusive group is promoted: its route changes after its agents or devices have fenced the old plane.
"""

import base64
import http.client
import json
import sys
import time
from pathlib import Path
from urllib.parse import urlsplit

UNKNOWN, DENIED, BUSY, INVALID = 1, 12, 13, 14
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


def state(plane):
    answer = ask(plane, "GET", "/patroni")
    return answer and json.loads(answer[1])


def is_primary(state):
    # Only a server that has left recovery has a write location.
    return bool(state) and "location" in state.get("xlog", {})


def replayed(plane):
    return (state(plane) or {}).get("xlog", {}).get("replayed_location") or 0


def configure(plane, change):
    status, text = ask(plane, "PATCH", "/config", change) or fail(UNKNOWN, f"no answer from {URLS[plane]}")
    if status != 200:
        fail(DENIED if status in (401, 403) else UNKNOWN, f"Patroni on {plane} answered {status}: {text}")


def wait(what, holds):
    while not holds():
        if time.monotonic() > DEADLINE:
            fail(BUSY, f"still waiting until {what}")
        time.sleep(0.1)


def apply(new, old):
    if not (state(new) or {}).get("xlog"):
        fail(UNKNOWN, f"PostgreSQL on {new} does not run; {old} stays as it is")
    if state(old):
        host, _, port = CALL["upstream"][new].rpartition(":")
        configure(old, {"standby_cluster": {"host": host.strip("[]"), "port": int(port)}})
        wait(f"{old} is a standby", lambda: (ask(old, "GET", "/standby-leader") or [0])[0] == 200 and replayed(old))
        if not is_primary(state(new)):
            wait(f"{new} has all WAL of {old}", lambda: 0 < replayed(old) <= replayed(new))
    elif not CALL["exclusive"]:
        fail(UNKNOWN, f"{old} does not answer and may still take writes, so {new} is not promoted")
    configure(new, {"standby_cluster": None})
    wait(f"{new} is the primary", lambda: is_primary(state(new)))


if set(URLS) != set(CALL["routes"]):
    fail(INVALID, f"give one argument PLANE=URL for each of: {', '.join(CALL['routes'])}")
if ACTION == "observe":
    primaries = [plane for plane in URLS if is_primary(state(plane))]
    print(json.dumps({"plane": primaries[0]} if len(primaries) == 1 else {}))
elif ACTION == "check":
    for plane in URLS:
        # Removes a key that does not exist.
        configure(plane, {"biplane_check": None})
else:
    apply(CALL["plane"], *(plane for plane in URLS if plane != CALL["plane"]))
