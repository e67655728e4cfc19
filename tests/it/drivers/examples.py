"""Tests one example program against its real servers: examples.py NAME. It needs root, and namespaces of its own."""

import ctypes
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parents[3] / "config/drivers"
NAME, DIR = sys.argv[1], Path(tempfile.mkdtemp())
HOSTS = {"east": "127.0.0.21", "west": "127.0.0.22"}
started = []


def sh(command):
    ended = subprocess.run(command, shell=True, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended
    return ended.stdout.strip()


def start(command):
    with open(DIR / "log", "a") as log:
        started.append(subprocess.Popen(f"exec {command}", shell=True, stdout=log, stderr=log, start_new_session=True))
    return started[-1]


def until(look):
    end = time.monotonic() + 240
    while True:
        try:
            assert look()
            return
        except AssertionError:
            if time.monotonic() > end:
                raise
            time.sleep(0.5)


def caller(arguments, port):
    routed = ["east"]

    def call(action, plane, code=0, more=(), **fields):
        """Runs the example program, and returns its JSON output, or its error text if `code` is not
        0. Each change of the plane raises the epoch.
        """
        if plane != routed[-1]:
            routed.append(plane)
        body = {
            "version": 1, "action": action, "owner": "prod", "group": "db", "route": "db", "expected": None, "epoch": f"1.{len(routed)}",
            "plane": plane, "routes": {it: 100 * (it == plane) for it in HOSTS}, "exclusive": False, "deadline_ms": 120_000,
            "upstream": {it: f"{host}:{port}" for it, host in HOSTS.items()}, **fields,
        }
        command = [EXAMPLES / f"{NAME}.py", *(more or arguments), action]
        ended = subprocess.run(command, input=json.dumps(body), capture_output=True, text=True, check=False)
        assert ended.returncode == code, ended
        return ended.stderr if code else json.loads(ended.stdout or "null")

    return call


def switch_database(call, sql, wrong):
    """Switches the database to west and back, and checks that no row is lost."""
    assert call("observe", "east") == {"plane": "east"}
    until(lambda: call("check", "east") is None)
    call("check", "east", 12, wrong)
    sql("east", "CREATE TABLE t (n int primary key)")
    for row, (old, new) in enumerate([("east", "west"), ("west", "east")], 1):
        sql(old, f"INSERT INTO t VALUES ({row})")
        call("apply", new)
        assert call("observe", new) == {"plane": new}
        assert sql(new, "SELECT count(*) FROM t") == str(row)
        until(lambda: call("check", new) is None)
    call("apply", "east")
    sql("east", "INSERT INTO t VALUES (3)")
    until(lambda: sql("west", "SELECT count(*) FROM t") == "3")


def rows(sql, plane):
    return sql(plane, "SELECT n FROM t ORDER BY n").split()


def fork_database(call, sql, kill, restart):
    """Makes the databases diverge: east commits a row that west never gets, and dies. After its
    restart, a switch back to east must be refused.
    """
    sql("east", "INSERT INTO t VALUES (4)")
    kill("east")
    call("apply", "west", 1)
    assert call("observe", "west") == {}, "a shared group is not promoted without a demotion"
    call("apply", "west", exclusive=True)
    sql("west", "INSERT INTO t VALUES (5)")
    restart("east")
    assert call("observe", "west") == {}, "the driver has work to do"
    call("apply", "east", 14)
    for action, plane in ("apply", "west"), ("check", "west"), ("apply", "east"):
        assert "rebuild" in call(action, plane, 14)
    assert call("observe", "west") == {}, "a fork is not in sync"
    sql("west", "INSERT INTO t VALUES (6)")
    kill("west")
    assert "Bring west back" in call("apply", "east", 14, exclusive=True)
    restart("west")
    assert (rows(sql, "east"), rows(sql, "west")) == (list("1234"), list("12356"))


def return_to_rebuilt(call, sql):
    until(lambda: call("apply", "west") is None)
    assert call("observe", "west") == {"plane": "west"}
    call("apply", "east")
    sql("east", "INSERT INTO t VALUES (7)")
    assert rows(sql, "east") == list("123567")


def patroni():
    shutil.chown(DIR, "postgres")
    start(f"etcd --data-dir {DIR}/etcd")
    processes = {}

    def sql(plane, statement):
        return sh(f"psql -h {HOSTS[plane]} -U postgres -Atc '{statement}'")

    def launch(plane, role="primary"):
        processes[plane] = start(f"setpriv --reuid=postgres --regid=postgres --clear-groups env -C {DIR} HOME={DIR} patroni {plane}.yml")
        location = '"location"' if role == "primary" else '"replayed_location"'
        until(lambda: location in sh(f"curl -fs http://{HOSTS[plane]}:8008/{role}"))

    for plane, host in HOSTS.items():
        standby = {"standby_cluster": {"host": HOSTS["east"], "port": 5432, "create_replica_methods": ["basebackup"]}} if plane == "west" else {}
        settings = {
            "scope": plane, "name": plane, "etcd3": {"host": "127.0.0.1:2379"},
            "restapi": {"listen": f"{host}:8008", "connect_address": f"{host}:8008", "authentication": {"username": "a", "password": "b"}},
            "bootstrap": {"dcs": {"loop_wait": 1, **standby}, "initdb": ["no-sync"]},
            "postgresql": {
                "listen": f"{host}:5432", "connect_address": f"{host}:5432", "data_dir": f"{DIR}/{plane}", "pgpass": f"{DIR}/{plane}.pass",
                "bin_dir": str(max(Path("/usr/lib/postgresql").glob("*/bin"))), "parameters": {"unix_socket_directories": ""},
                "pg_hba": ["host all all 127.0.0.0/8 trust", "host replication all 127.0.0.0/8 trust"],
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
            },
        }
        (DIR / f"{plane}.yml").write_text(json.dumps(settings))
        launch(plane, "standby-leader" if standby else "primary")

    def kill(plane):
        processes[plane].kill()
        postmaster = int((DIR / plane / "postmaster.pid").read_text().split()[0])
        os.kill(postmaster, signal.SIGQUIT)
        until(lambda: not (DIR / plane / "postmaster.pid").exists())

    urls = [f"{plane}=http://{host}:8008" for plane, host in HOSTS.items()]
    (DIR / "auth").write_text("a:b\n")
    call = caller([*urls, f"--auth={DIR}/auth"], 5432)
    switch_database(call, sql, urls)
    config = json.loads(sh(f"curl -fs http://{HOSTS['west']}:8008/config"))
    assert config["standby_cluster"]["create_replica_methods"] == ["basebackup"], "a switch there and back keeps the settings"
    # West must not get this change, so that the forked east can connect to it later, on a timeline with the same number.
    sender = int(sql("east", "SELECT pid FROM pg_stat_replication"))
    os.kill(sender, signal.SIGSTOP)
    sql("east", "ALTER ROLE replicator NOLOGIN")
    os.kill(sender, signal.SIGTERM)
    os.kill(sender, signal.SIGCONT)
    until(lambda: "west does not stream" in call("check", "east", 14))
    assert "west does not stream" in call("apply", "west", 14)
    # Give east's diverging history a higher WAL location than west will reach.
    sql("east", "CREATE TABLE filler AS SELECT generate_series(1, 100000)")
    fork_database(call, sql, kill, launch)
    call("apply", "east", 14)
    kill("east")
    shutil.rmtree(DIR / "east")
    sh(f"printf 'east\\nYes I am aware\\neast\\n' | patronictl -c {DIR}/east.yml remove east")
    settings = json.loads((DIR / "east.yml").read_text())
    settings["bootstrap"]["dcs"]["standby_cluster"] = {"host": HOSTS["west"], "port": 5432}
    (DIR / "east.yml").write_text(json.dumps(settings))
    launch("east", "standby-leader")
    return_to_rebuilt(call, sql)


def mysql():
    server = "mysqld --no-defaults --user=root --innodb-buffer-pool-size=16M --innodb-redo-log-capacity=8M --mysqlx=0"
    sh(f"{server} --initialize-insecure --datadir={DIR}/east && rm {DIR}/east/auto.cnf && cp -r {DIR}/east {DIR}/west")
    processes = {}

    def sql(plane, statement, database="shop"):
        return sh(f'mysql --no-defaults -S {DIR}/{plane}.sock -u root -NB -e "{statement}" {database}')

    def launch(plane, more="--super-read-only"):
        own = f"--datadir={DIR}/{plane} --socket={DIR}/{plane}.sock --bind-address={HOSTS[plane]} --server-id={HOSTS[plane][-2:]}"
        processes[plane] = start(f"{server} {own} --gtid-mode=ON --enforce-gtid-consistency {more}")
        until(lambda: sql(plane, "SELECT 1", ""))

    for plane, host in HOSTS.items():
        launch(plane, "")
        for name, password in (plane, "right"), (f"wrong-{plane}", "wrong"):
            (DIR / f"{name}.cnf").write_text(f"[client]\nhost={host}\nuser=biplane\npassword={password}\n")
    for plane, other in zip(HOSTS, reversed(HOSTS)):
        sql(plane, f"""SET sql_log_bin = 0; CREATE DATABASE shop; CREATE USER biplane IDENTIFIED BY 'right';
            GRANT SYSTEM_VARIABLES_ADMIN, REPLICATION_SLAVE_ADMIN, REPLICATION SLAVE ON *.* TO biplane;
            GRANT SELECT ON performance_schema.* TO biplane;
            CHANGE REPLICATION SOURCE TO SOURCE_HOST = '{HOSTS[other]}', SOURCE_USER = 'biplane', SOURCE_PASSWORD = 'right',
                SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1;
            SET GLOBAL super_read_only = ON""", "")
    call = caller([f"{plane}={DIR}/{plane}.cnf" for plane in HOSTS], 3306)
    call("apply", "east")

    def kill(plane):
        processes[plane].kill()
        processes[plane].wait()

    switch_database(call, sql, [f"{plane}={DIR}/wrong-{plane}.cnf" for plane in HOSTS])
    sql("west", "STOP REPLICA")
    assert "west does not replicate" in call("apply", "west", 14)
    # West tries to replicate, but cannot reach east.
    sql("west", "CHANGE REPLICATION SOURCE TO SOURCE_PORT = 3307; START REPLICA")
    assert "west does not replicate" in call("check", "west", 14)

    def restart(plane):
        launch(plane)
        if plane == "east":
            sql("west", "STOP REPLICA; CHANGE REPLICATION SOURCE TO SOURCE_PORT = 3306")

    fork_database(call, sql, kill, restart)
    assert "both servers are read-only" in call("apply", "west", 14)
    until(lambda: sql("west", "SELECT last_error_number FROM performance_schema.replication_connection_status") == "1045")
    assert rows(sql, "west") == list("12356"), "the restart has fetched nothing"
    # Rebuild east in place: discard its own transactions, and adopt the state of west.
    sql("east", f"""STOP REPLICA; SET GLOBAL super_read_only = OFF; DELETE FROM t WHERE n = 4; INSERT INTO t VALUES (5), (6);
        RESET BINARY LOGS AND GTIDS; SET GLOBAL gtid_purged = '{sql("west", "SELECT REPLACE(@@gtid_executed, CHAR(10), '')")}';
        SET GLOBAL super_read_only = ON""")
    return_to_rebuilt(call, sql)


def windows_dns():
    """Uses Samba as the domain controller."""
    ip, config = "10.9.0.1", f"{DIR}/etc/smb.conf"
    sh(f"ip link add dc type veth peer name dc2 && ip address add {ip}/24 dev dc && ip link set dc up && ip link set dc2 up")
    (DIR / "etc").mkdir()
    Path(config).write_text(
        "[global]\nnetbios name = DC1\nrealm = CORP.TEST\nworkgroup = CORP\nserver role = active directory domain controller\n"
        "interfaces = dc\nbind interfaces only = yes\nserver services = rpc, ldap, kdc, dns\n"
        f"private dir = {DIR}/private\nbinddns dir = {DIR}/bind\nlog file = {DIR}/samba.log\nxattr_tdb:file = {DIR}/xattr\n"
        "vfs objects = dfs_samba4 acl_xattr xattr_tdb\nncalrpc dir = /run/ncalrpc\n"
        + "".join(f"{kind} directory = {DIR}\n" for kind in ("lock", "state", "cache", "pid"))
        + f"[sysvol]\npath = {DIR}/sysvol\n[netlogon]\npath = {DIR}/sysvol/corp.test/scripts\n"
    )
    sh(f"samba-tool domain provision -s {config} --realm=CORP.TEST --domain=CORP --server-role=dc --host-name=dc1 --host-ip={ip}")
    for user in "biplane", "other":
        sh(f"samba-tool user create {user} --random-password -s {config}")
        sh(f"samba-tool domain exportkeytab {DIR}/{user} --principal={user} -s {config}")
    libraries = "[libdefaults]\ndefault_realm = CORP.TEST\nrdns = false\ndns_canonicalize_hostname = false\n"
    (DIR / "krb5.conf").write_text(f"{libraries}[realms]\nCORP.TEST = {{\nkdc = {ip}\n}}\n")
    os.environ["KRB5_CONFIG"] = str(DIR / "krb5.conf")
    start(f"samba -i -M single -s {config}")
    until(lambda: sh(f"dig +short +tcp @{ip} corp.test SOA"))

    def account(user, keytab):
        return [ip, "corp.test", "shop.corp.test", "5", f"{user}@CORP.TEST", f"{DIR}/{keytab}"]

    call, served = caller(account("biplane", "biplane"), 443), lambda: sh(f"dig +short @{ip} shop.corp.test")
    assert call("observe", "east") == {}
    call("check", "east")
    call("apply", "east")
    call("apply", "west", expected="1.1", epoch="1.3", config="9-a-b")
    call("apply", "east", 10, expected="1.1", epoch="1.2")
    call("check", "west")
    call("check", "west", 12, account("biplane", "other"))
    # Samba answers SERVFAIL to an account that does not own the records.
    call("apply", "east", 1, account("other", "other"), expected="1.3", epoch="1.4")
    assert served() == HOSTS["west"]
    assert call("observe", "west") == {"owner": "prod", "group": "db", "epoch": "1.3", "config": "9-a-b", "plane": "west"}
    call("apply", "west", expected="1.3", epoch="1.9", group="renamed")
    assert call("observe", "west")["group"] == "renamed"


def collect_orphans():
    """Reaps orphaned processes for the rest of this script, as init would. Patroni detaches
    PostgreSQL, and would otherwise wait for its zombie for ever.
    """
    set_child_subreaper = 36
    assert ctypes.CDLL(None).prctl(set_child_subreaper, 1, 0, 0, 0) == 0
    script = os.fork()
    while script:
        ended, status = os.wait()
        if ended == script:
            sys.exit(status != 0)


collect_orphans()
try:
    {"patroni": patroni, "mysql": mysql, "windows-dns": windows_dns}[NAME]()
    print("passed")
except AssertionError as error:
    # The summary of a test run shows only the first lines.
    lines = [str(frame.lineno) for frame in traceback.extract_tb(error.__traceback__)]
    sys.stderr.write(f"at lines {', '.join(lines)}: …{str(error)[-170:]}\n")
    sys.stderr.write((DIR / "log").read_text()[-3000:] if started else "")
    raise
finally:
    for process in started:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
