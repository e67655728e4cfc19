"""A MySQL source on east and its replica on west, set up as docs/guides/mysql.md says."""

import contextlib
import shutil

import pymysql

from clients import CONNECT_LIMIT, QUERY_LIMIT, ReadOnly
from lasting import mount_disk
from pyharness.processes import inside
from pyharness.sites import ADDRESS, PLANES
from pyharness.steps import Failed, run, until

PORT = 3306
PASSWORD = "only-for-this-lab"
READ_ONLY = 1290
OPTIONS = """[mysqld]
user = root
datadir = {home}/data
socket = {home}/mysqld.sock
pid_file = {home}/mysqld.pid
tmpdir = {home}
server_id = {id}
log_bin = binlog
relay_log = relay
gtid_mode = ON
enforce_gtid_consistency = ON
mysqlx = OFF
innodb_buffer_pool_size = 32M
innodb_redo_log_capacity = 16M
"""
# Like systemd, it restarts a server that asks for it, as after a clone.
SUPERVISOR = 'export MYSQLD_PARENT_PID=$$; while mysqld --defaults-file="$1"; [ $? = 16 ]; do :; done'
PLUGINS = [
    "INSTALL PLUGIN clone SONAME 'mysql_clone.so'",
    "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'",
    "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'",
]
REPLICA = [
    "SET GLOBAL super_read_only = ON",
    "SET PERSIST replica_net_timeout = 5, PERSIST rpl_semi_sync_replica_enabled = ON",
    f"""CHANGE REPLICATION SOURCE TO SOURCE_HOST = '{ADDRESS["east"]}', SOURCE_USER = 'biplane', SOURCE_PASSWORD = '{PASSWORD}',
        SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 1, SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_CONNECT_RETRY = 1,
        SOURCE_RETRY_COUNT = 1000000000""",
    "START REPLICA",
]
SCHEMA = [
    f"CREATE USER biplane IDENTIFIED BY '{PASSWORD}'",
    "GRANT CONNECTION_ADMIN, PROCESS, SYSTEM_USER, SYSTEM_VARIABLES_ADMIN ON *.* TO biplane",
    "GRANT RELOAD, REPLICATION CLIENT, REPLICATION SLAVE, REPLICATION_SLAVE_ADMIN ON *.* TO biplane",
    "GRANT BACKUP_ADMIN, CLONE_ADMIN, EVENT ON *.* TO biplane",
    "GRANT SELECT ON performance_schema.* TO biplane",
    "GRANT CREATE, DELETE, INSERT, SELECT ON biplane.* TO biplane",
    f"CREATE USER app IDENTIFIED BY '{PASSWORD}'",
    "CREATE DATABASE shop",
    "CREATE TABLE shop.orders (id bigint PRIMARY KEY)",
    "CREATE TABLE shop.ballast (id bigint PRIMARY KEY)",
    "GRANT INSERT ON shop.orders TO app",
]


@contextlib.contextmanager
def failures():
    try:
        yield
    except (pymysql.Error, OSError) as error:
        raise (ReadOnly if error.args[:1] == (READ_ONLY,) else Failed)(repr(error)) from None


def execute(connection, *statements):
    """Returns the first column of the last statement's result."""
    with failures(), connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return [row[0] for row in cursor.fetchall()]


class Connection:
    """A client's connection."""

    def __init__(self, host, port):
        limits = {"connect_timeout": CONNECT_LIMIT, "read_timeout": QUERY_LIMIT, "write_timeout": QUERY_LIMIT}
        with failures():
            self.connection = pymysql.connect(host=host, port=port, user="app", password=PASSWORD, autocommit=True, **limits)
        (server_id,) = execute(self.connection, "SELECT @@server_id")
        self.plane = self.host = PLANES[server_id - 1]

    def insert(self, row):
        execute(self.connection, f"INSERT INTO shop.orders VALUES ({row})")
        return self.plane

    def close(self):
        with contextlib.suppress(pymysql.Error):
            self.connection.close()


class Engine:
    """The lab itself uses Unix sockets, which no fault or fence affects."""

    name, port, program, connect = "mysql", PORT, "mysqld", Connection
    has_devices = False
    # A setting with which the standby cannot take over in time, and its repair.
    delay = "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 3600", "CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0"

    def __init__(self, sites):
        self.sites = sites
        self.starters = {
            plane: sites.write_starter(f"mysql-{plane}", "sh", "-c", SUPERVISOR, "supervisor", self.home(plane) / "my.cnf")
            for plane in PLANES
        }
        self.password_file = sites.dir / "database.password"
        self.password_file.touch(0o600)
        self.password_file.write_text(PASSWORD)

    def home(self, plane):
        return self.sites.dir / f"mysql-{plane}"

    def session(self, plane):
        with failures():
            socket = str(self.home(plane) / "mysqld.sock")
            return contextlib.closing(pymysql.connect(unix_socket=socket, user="root", autocommit=True, read_timeout=200))

    def query(self, plane, *statements):
        with self.session(plane) as connection:
            return execute(connection, *statements)

    def create(self):
        for id, plane in enumerate(PLANES, 1):
            self.home(plane).mkdir()
            mount_disk(self.home(plane), self.has_devices)
            (self.home(plane) / "my.cnf").write_text(OPTIONS.format(home=self.home(plane), id=id))
        run("mysqld", f"--defaults-file={self.home('east')}/my.cnf", "--initialize-insecure")
        # Without auto.cnf, the copy gets a UUID of its own.
        shutil.copytree(self.home("east") / "data", self.home("west") / "data", ignore=shutil.ignore_patterns("auto.cnf"))
        for plane in PLANES:
            with open(self.home(plane) / "my.cnf", "a") as options:
                options.write("super_read_only = ON\n")
            self.boot(plane)
        for plane in PLANES:
            until(f"MySQL on {plane}", lambda: self.query(plane, "SELECT 1"), 240)
            self.query(plane, "SET GLOBAL read_only = OFF", *PLUGINS)
        self.query("east", *SCHEMA)
        self.query("west", *REPLICA)
        until("the schema on west", lambda: self.query("west", "SELECT count(*) FROM shop.ballast"))

    def stop(self, plane):
        self.query(plane, "SHUTDOWN")
        until("MySQL to end", lambda: not self.sites.processes(plane, self.program))

    def start_by_hand(self, plane):
        self.boot(plane)
        until(f"MySQL on {plane}", lambda: self.query(plane, "SELECT 1"), 240)

    @contextlib.contextmanager
    def replay_blocked(self, primary, standby):
        """A dump of the replica holds a read lock."""
        with contextlib.suppress(pymysql.Error), self.session(standby) as dump:
            execute(dump, "FLUSH TABLES WITH READ LOCK")
            yield

    @contextlib.contextmanager
    def backup_running(self, plane):
        """XtraBackup holds this lock throughout."""
        with contextlib.suppress(pymysql.Error), self.session(plane) as backup:
            execute(backup, "LOCK INSTANCE FOR BACKUP")
            yield

    def change(self, plane, statement):
        self.query(plane, "STOP REPLICA SQL_THREAD", statement, "START REPLICA SQL_THREAD")

    def boot(self, plane):
        run(*inside(plane), self.starters[plane])

    def agent_keys(self, plane):
        return f"""login = {{ user = "biplane", password = {{ file = "{self.password_file}" }} }}
start = ["{self.starters[plane]}"]
data_dir = "{self.home(plane)}/data"
"""

    def rows(self, plane):
        return set(self.query(plane, "SELECT id FROM shop.orders"))

    def has_row(self, plane, row):
        return self.query(plane, f"SELECT id FROM shop.orders WHERE id = {row}")

    def write_ballast(self, plane):
        numbers = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500000) SELECT i FROM n"
        self.query(plane, "SET cte_max_recursion_depth = 500000", f"INSERT INTO shop.ballast {numbers}")

    @contextlib.contextmanager
    def replay_held(self, plane):
        """The replica waits for this lock when it gets to the ballast. Later commits wait behind it."""
        with self.session(plane) as connection:
            execute(connection, "LOCK TABLES shop.ballast READ")
            yield
