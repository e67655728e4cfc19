#!/usr/bin/python3
"""Makes the MySQL server of the active plane writable, and that of the other plane its read-only replica.

    kind = "program"
    program = ["/usr/share/biplane/drivers/mysql.py", "east=/etc/biplane/east.cnf", "west=/etc/biplane/west.cnf"]
    epoch = "disk"
    required = true
    timeout = "1m"

Each file is an option file of the client `mysql`, with host, user and password. Both servers need GTIDs, `super_read_only = ON` in
their own option files, and the other server as their replication source. The user needs SYSTEM_VARIABLES_ADMIN,
REPLICATION_SLAVE_ADMIN, and SELECT on performance_schema. The old source becomes read-only only if the new one replicates from it, and
the new one opens when it has all of its transactions. If the old one does not answer, only an exclusive group opens: its route changes
after its agents or devices have fenced the old plane. A source that returns with transactions of its own is left read-only, and is not
opened again. This program never rebuilds it.
"""

import json
import re
import subprocess
import sys
import time

UNKNOWN, DENIED, BUSY, INVALID = 1, 12, 13, 14
ACCESS_DENIED, UNREACHABLE = {"1044", "1045", "1142", "1143", "1227"}, {"2002", "2003", "2005", "2013"}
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


def is_open(plane, optional=False):
    return sql(plane, "SELECT @@read_only", optional) == "0"


def executed(plane):
    return sql(plane, "SELECT @@global.gtid_executed")


def only_on(plane, other):
    """The transactions that `plane` has and `other` lacks."""
    return sql(other, f"SELECT GTID_SUBTRACT('{executed(plane)}', @@global.gtid_executed)")


def replica(plane):
    """The state of the receiver thread, the number of its last error, and the state of the applier thread."""
    tables = "performance_schema.replication_connection_status r JOIN performance_schema.replication_applier_status a USING (channel_name)"
    return sql(plane, f"SELECT r.service_state, r.last_error_number, a.service_state FROM {tables}").split() or ["OFF", "0", "OFF"]


def streams(plane):
    receiver, _, applier = replica(plane)
    return receiver == applier == "ON"


def source_user(plane):
    """Why the server is detached (None if it is not), and the user that it replicates as."""
    user = sql(plane, "SELECT user FROM performance_schema.replication_connection_configuration", optional=True) or ""
    return re.fullmatch(r"(?:detached-([^:]*):)?(.*)", user).groups()


def set_detached(plane, why):
    """Stops replication. A detached server has a user name that its source refuses, so no restart makes it fetch old transactions."""
    user = source_user(plane)[1]
    if user:
        name = (f"detached-{why}:{user}" if why else user).replace("\\", "\\\\").replace("'", "''")
        sql(plane, f"STOP REPLICA; CHANGE REPLICATION SOURCE TO SOURCE_USER = '{name}'")


def require_streaming(standby, source):
    if not streams(standby):
        fail(INVALID, f"{standby} does not replicate from {source}, so it cannot take over. See SHOW REPLICA STATUS on {standby}")


def refuse_fork(plane, other):
    if own := only_on(plane, other):
        fail(INVALID, f"{plane} has transactions that {other} lacks ({own}), so it can neither replicate from {other} nor take over. "
             f"Save what you need of them, then rebuild {plane} from {other}")


def catch_up(new, old, needed):
    if sql(new, f"SELECT WAIT_FOR_EXECUTED_GTID_SET('{needed}', {6 * SECONDS})") != "0":
        fail(BUSY, f"{new} does not have all transactions of {old} yet")


def open_source(plane):
    set_detached(plane, CALL["epoch"])
    sql(plane, "SET GLOBAL read_only = OFF")


def fail_over(new, old):
    if not CALL["exclusive"]:
        fail(UNKNOWN, f"{old} does not answer and may still take writes, so {new} is not opened")
    # The source of this very epoch is read-only after a restart.
    if not is_open(new) and source_user(new)[0] != CALL["epoch"]:
        receiver, error, applier = replica(new)
        if source_user(new)[0] or applier != "ON" or (receiver == "OFF" and error not in UNREACHABLE):
            fail(INVALID, f"{new} was not replicating from {old}, so it is not opened. Bring {old} back. "
                 f"To give up the writes that {new} lacks instead, run SET GLOBAL read_only = OFF there")
        catch_up(new, old, sql(new, "SELECT received_transaction_set FROM performance_schema.replication_connection_status"))
    open_source(new)


def switch_over(new, old):
    if not is_open(new) and (is_open(old) or only_on(old, new)):
        if source_user(new)[0] and not is_open(old):
            fail(INVALID, f"both servers are read-only, and {old} has transactions that {new} lacks. Run SET GLOBAL read_only = OFF "
                 f"on the one that took writes last, and switch to its plane")
        refuse_fork(new, old)
        require_streaming(new, old)
    sql(old, "SET GLOBAL super_read_only = ON")
    if not is_open(new):
        catch_up(new, old, executed(old))
    open_source(new)


def rejoin(old, new):
    """Makes the old source a replica, unless it has transactions of its own."""
    if only_on(old, new):
        set_detached(old, "forked")
        refuse_fork(old, new)
    if source_user(old)[0]:
        set_detached(old, None)
    sql(old, "START REPLICA")
    end = time.monotonic() + SECONDS
    while not streams(old) and time.monotonic() < end:
        time.sleep(0.1)
    require_streaming(old, new)


def apply(new, old):
    # Fails before the old source is closed, if the new one is away.
    sql(new, "SELECT 1")
    if sql(old, "SELECT 1", optional=True):
        switch_over(new, old)
        rejoin(old, new)
    else:
        fail_over(new, old)


if set(FILES) != set(CALL["routes"]):
    fail(INVALID, f"give one argument PLANE=FILE for each of: {', '.join(CALL['routes'])}")
OTHER = dict(zip(FILES, reversed(FILES)))
if ACTION == "apply":
    apply(CALL["plane"], OTHER[CALL["plane"]])
    sys.exit()
writable = [plane for plane in FILES if is_open(plane, optional=True)]
source = writable[0] if len(writable) == 1 else None
if ACTION == "observe":
    # The driver repeats `apply` until the source is detached, and a server that has returned is not.
    detached, user = source_user(source) if source else (None, "")
    settled = source and (detached or not user) and not source_user(OTHER[source])[0]
    print(json.dumps({"plane": source} if settled else {}))
elif ACTION == "check":
    for plane in FILES:
        grants = sql(plane, "SHOW GRANTS")
        for needed in "SYSTEM_VARIABLES_ADMIN", "REPLICATION_SLAVE_ADMIN":
            if needed not in grants:
                fail(DENIED, f"the user on {plane} lacks the privilege {needed}")
    if source:
        refuse_fork(OTHER[source], source)
        require_streaming(OTHER[source], source)
