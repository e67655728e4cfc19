#!/usr/bin/python3
"""Keeps a name in a zone of Active Directory on the active plane, with secure dynamic updates (GSS-TSIG).

    kind = "program"
    program = ["/usr/share/biplane/drivers/windows-dns.py", "dc1.corp.example", "corp.example", "shop.corp.example", "5",
               "biplane@CORP.EXAMPLE", "/etc/biplane/biplane.keytab"]

The arguments are the server, the zone, the name, its TTL, the account and its keytab. It needs kinit, nsupdate and dig. The name gets
the IP address of the route's upstream. The epoch is the TXT record _biplane.NAME, and a prerequisite of each update.
Each `check` registers the records again, so that a zone with aging and scavenging does not delete them.
"""

import ipaddress
import json
import os
import re
import subprocess
import sys
import tempfile

UNKNOWN, NEWER, FOREIGN, DENIED, INVALID = 1, 10, 11, 12, 14


def fail(code, text):
    print(text, file=sys.stderr)
    sys.exit(code)


if len(sys.argv) != 8:
    fail(INVALID, "usage: windows-dns.py SERVER ZONE NAME TTL ACCOUNT KEYTAB ACTION")
SERVER, ZONE, NAME, TTL, ACCOUNT, KEYTAB, ACTION = sys.argv[1:]
CALL, STAMP = json.load(sys.stdin), f"_biplane.{NAME}"
CONFIG = f"_config.{STAMP}"


def run(command, text=None, **environment):
    return subprocess.run(command, input=text, env={**os.environ, **environment}, capture_output=True, text=True, check=False)


def answer(name, kind):
    """The records as lists of name, TTL, class, type and data."""
    ended = run(["dig", "+tcp", "+norecurse", "+noall", "+comments", "+answer", f"@{SERVER}", name, kind])
    if not re.search("status: (NOERROR|NXDOMAIN)", ended.stdout):
        fail(UNKNOWN, f"{SERVER} does not answer for {name}: {ended.stdout.strip()}")
    return [line.split(None, 4) for line in ended.stdout.splitlines() if line and not line.startswith(";")]


def records(name, kind):
    return [record[4] for record in answer(name, kind)]


def address(plane):
    try:
        return ipaddress.ip_address(CALL["upstream"][plane].rpartition(":")[0].strip("[]"))
    except ValueError:
        fail(INVALID, f"the upstream of plane {plane} is not an IP address")


def observe():
    stamps, shown = records(STAMP, "TXT"), {}
    if stamps:
        stamp = re.fullmatch(r'"owner=(?P<owner>\S+) group=(?P<group>\S+) epoch=(?P<epoch>\S+)"', "".join(stamps))
        shown = stamp.groupdict() if stamp else fail(FOREIGN, f"{STAMP} holds no epoch: remove it")
        for config in records(CONFIG, "TXT"):
            shown["config"] = config.strip('"')
    if records(NAME, "A") + records(NAME, "AAAA") == [str(address(CALL["plane"]))]:
        shown["plane"] = CALL["plane"]
    return shown


def update(*lines):
    """Returns what nsupdate said. It can report a wrong signature for an update that was made, so its exit code tells nothing."""
    with tempfile.TemporaryDirectory() as directory:
        cache = f"FILE:{directory}/tickets"
        ended = run(["kinit", "-k", "-t", KEYTAB, ACCOUNT], KRB5CCNAME=cache)
        if ended.returncode:
            fail(UNKNOWN if "contact any KDC" in ended.stderr else DENIED, ended.stderr.strip())
        script = "\n".join([f"server {SERVER}", f"zone {ZONE}", *lines, "send", ""])
        said = run(["nsupdate", "-g"], script, KRB5CCNAME=cache).stderr.strip()
    if re.search("REFUSED|NOTAUTH|GSSAPI", said):
        fail(DENIED, f"{SERVER} does not let {ACCOUNT} update {NAME}: {said}")
    return said


def stamp(fields):
    return f'"owner={fields["owner"]} group={fields["group"]} epoch={fields["epoch"]}"'


def refresh():
    """Adds the records again, provided that they still exist. This changes only their timestamps."""
    shown = observe()
    if (shown.get("owner"), shown.get("plane")) != (CALL["owner"], CALL["plane"]):
        return
    own = [record for name, kind in [(STAMP, "TXT"), (CONFIG, "TXT"), (NAME, "A"), (NAME, "AAAA")] for record in answer(name, kind)]
    update(
        *(f"prereq yxrrset {name} {kind} {data}" for name, _, _, kind, data in own),
        *(f"add {name} {ttl} {kind} {data}" for name, ttl, _, kind, data in own),
    )


if ACTION == "observe":
    print(json.dumps(observe()))
elif ACTION == "check":
    for plane in CALL["upstream"]:
        address(plane)
    # Deletes records that do not exist.
    update(f"del {NAME} A 0.0.0.0", f'del {STAMP} TXT "permission check"')
    refresh()
else:
    new, expected = address(CALL["plane"]), CALL["expected"]
    # The stored group is the old one after a group was renamed.
    old = {**CALL, **observe(), "epoch": expected}
    said = update(
        f"prereq yxrrset {STAMP} TXT {stamp(old)}" if expected else f"prereq nxrrset {STAMP} TXT",
        *(f"del {STAMP} TXT", f"del {CONFIG} TXT", f"del {NAME} A", f"del {NAME} AAAA"),
        f"add {STAMP} {TTL} TXT {stamp(CALL)}",
        *([f'add {CONFIG} {TTL} TXT "{CALL["config"]}"'] if "config" in CALL else []),
        f"add {NAME} {TTL} {'A' if new.version == 4 else 'AAAA'} {new}",
    )
    shown = observe()
    if (shown.get("epoch"), shown.get("plane")) != (CALL["epoch"], CALL["plane"]):
        fail(UNKNOWN if shown.get("epoch") == expected else NEWER, f"{SERVER} does not show the update: {said}")
