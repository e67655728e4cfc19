#!/usr/bin/python3
"""Makes the MySQL server of the active plane writable, and that of the other plane its read-only replica.

    kind = "program"
    program = ["/usr/lib/biplane/mysql.py", "east=/etc/biplane/east.cnf", "west=/etc/biplane/west.cnf"]
    epoch = "disk"
    timeout = "1m"

Each file is an option file of the client `mysql`, with host, user and password. Both servers need GTIDs, `super_read_only = ON` in
their own option files, and the other server as their replication source. The old source becomes read-only first, and the new one
opens when it has all of its transactions. If the old one does not answer, only an exclusive group opens: its route changes after its
agents or devices have fenced the old plane.
"""

import json
import re
import subprocess
import sys

UNKNOWN, DENIED, BUSY, INVALID = 1, 12, 13, 14
ACCESS_DENIED, UNREACHABLE = {"1044", "1045", "1142", "1227"}, {"2002", "2003", "2005", "2013"}
*ARGUMENTS, ACTION = sys.argv[1:]
FILES = dict(argument.split("=", 1) for argument in ARGUMENTS)
CALL = json.load(sys.stdin)
SECONDS = max(CALL["deadline_ms"] // 10_000, 1)


def fail(code, text):
    print(text, file=sys.stderr)
    sys.exit(code)


def sql(plane, statements, optional=False):
    """The output; None if the server is optional and cannot be reached."""
    command = ["mysql", f"--defaults-file={FILES[plane]}", f"--connect-timeout={SECONDS}", "-NBr", "-e", statements]
    ended = subprocess.run(command, capture_output=True, text=True, check=False)
    if ended.returncode == 0:
        return ended.stdout.strip()
    errors = set(re.findall(r"ERROR (\d+)", ended.stderr))
    if optional and errors & UNREACHABLE:
        return None
    fail(DENIED if errors & ACCESS_DENIED else UNKNOWN, f"MySQL on {plane}: {ended.stderr.strip()}")


def apply(new, old):
    # Fails before the old source is closed, if the new one is away.
    is_open = sql(new, "SELECT @@read_only") == "0"
    if sql(old, "SELECT 1", optional=True):
        needed = sql(old, "SET GLOBAL super_read_only = ON; START REPLICA; SELECT @@global.gtid_executed")
    elif CALL["exclusive"]:
        needed = sql(new, "SELECT received_transaction_set FROM performance_schema.replication_connection_status")
    else:
        fail(UNKNOWN, f"{old} does not answer and may still take writes, so {new} is not opened")
    if is_open:
        return
    if sql(new, f"START REPLICA; SELECT WAIT_FOR_EXECUTED_GTID_SET('{needed}', {6 * SECONDS})") != "0":
        fail(BUSY, f"{new} does not have all transactions of {old} yet")
    sql(new, "STOP REPLICA; SET GLOBAL read_only = OFF")


if set(FILES) != set(CALL["routes"]):
    fail(INVALID, f"give one argument PLANE=FILE for each of: {', '.join(CALL['routes'])}")
if ACTION == "observe":
    writable = [plane for plane in FILES if sql(plane, "SELECT @@read_only", optional=True) == "0"]
    print(json.dumps({"plane": writable[0]} if len(writable) == 1 else {}))
elif ACTION == "check":
    for plane in FILES:
        grants = sql(plane, "SHOW GRANTS")
        for needed in "SYSTEM_VARIABLES_ADMIN", "REPLICATION_SLAVE_ADMIN":
            if needed not in grants:
                fail(DENIED, f"the user on {plane} lacks the privilege {needed}")
else:
    apply(CALL["plane"], *(plane for plane in FILES if plane != CALL["plane"]))
