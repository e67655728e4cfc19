"""A PostgreSQL primary on east and its standby on west, set up as docs/guides/postgresql.md says."""

import contextlib
import select
import shutil
import signal
import subprocess
import time
from pathlib import Path

import psycopg2
import psycopg2.errors
from psycopg2.extensions import POLL_OK, POLL_READ

from clients import CONNECT_LIMIT, QUERY_LIMIT, ReadOnly
from lasting import mount_disk
from pyharness.processes import inside, send
from pyharness.sites import ADDRESS, PLANES
from pyharness.steps import Failed, require, run, until

PORT = 5432
PASSWORD = "only-for-this-lab"
AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"]
PARAMETERS = {
    "wal_keep_size": "1GB",
    "wal_log_hints": "on",
    "wal_retrieve_retry_interval": "1s",
    # This kind of memory ends with the lab's IPC namespace, also after a kill.
    "dynamic_shared_memory_type": "sysv",
}
ACCESS = ["local all biplane reject", "local all,replication all trust", "host postgres,replication all 0.0.0.0/0 scram-sha-256"]
DOWNLOAD = "test -e {0}/%f.gz && gunzip < {0}/%f.gz > %p"
SCHEMA = f"""
CREATE ROLE app LOGIN PASSWORD '{PASSWORD}';
-- The standby's local job fails twenty times a second.
ALTER ROLE app SET log_min_messages = fatal;
CREATE TABLE orders (id bigint PRIMARY KEY);
CREATE TABLE ballast (id bigint PRIMARY KEY);
GRANT INSERT ON orders TO app;
"""


def programs():
    """The directory of the PostgreSQL in PATH, or else of Debian's newest."""
    if found := shutil.which("pg_rewind"):
        return Path(found).parent
    return max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: float(path.parent.name))


class Connection:
    """A client's connection. It is asynchronous, because libpq has no time limit for a query."""

    plane_at = {ADDRESS[plane]: plane for plane in PLANES}

    def __init__(self, host, port):
        try:
            self.connection = psycopg2.connect(
                host=host, port=port, dbname="postgres", user="app", password=PASSWORD,
                sslmode="disable", gssencmode="disable", async_=True,
            )
        except psycopg2.Error as error:
            raise Failed(str(error).strip()) from None
        try:
            self.wait(CONNECT_LIMIT)
        except Failed:
            self.close()
            raise

    def wait(self, seconds):
        end = time.monotonic() + seconds
        try:
            while (state := self.connection.poll()) != POLL_OK:
                ready = select.poll()
                ready.register(self.connection, select.POLLIN if state == POLL_READ else select.POLLOUT)
                require(ready.poll(max(0, end - time.monotonic()) * 1000), f"no answer within {seconds} s")
        except psycopg2.errors.ReadOnlySqlTransaction:
            raise ReadOnly("the server is read-only") from None
        except psycopg2.Error as error:
            raise Failed(str(error).strip()) from None

    def insert(self, row):
        try:
            cursor = self.connection.cursor()
            cursor.execute("INSERT INTO orders VALUES (%s) RETURNING host(inet_server_addr())", [row])
        except psycopg2.Error as error:
            raise Failed(str(error).strip()) from None
        self.wait(QUERY_LIMIT)
        (self.host,) = cursor.fetchone()
        return self.plane_at[self.host]

    def close(self):
        self.connection.close()


class Servers:
    """What is the same with and without Patroni. The lab itself uses Unix sockets, which no fault or fence affects."""

    port, program, connect = PORT, "postgres", Connection

    def __init__(self, sites, hosts=PLANES):
        self.sites = sites
        for plane in hosts:
            self.home(plane).mkdir()
            shutil.chown(self.home(plane), "postgres", "postgres")
        self.password_file = sites.dir / "database.password"
        self.password_file.touch(0o600)
        self.password_file.write_text(PASSWORD)

    def home(self, plane):
        """The directory with a server's socket, and its `data`."""
        return self.sites.dir / f"postgresql-{plane}"

    def query(self, plane, statement):
        try:
            with contextlib.closing(psycopg2.connect(host=self.home(plane), user="postgres", connect_timeout=10)) as connection:
                connection.autocommit = True
                cursor = connection.cursor()
                cursor.execute(statement)
                return [row[0] for row in cursor] if cursor.description else []
        except psycopg2.Error as error:
            raise Failed(f"{plane}: {str(error).strip()}") from None

    def rows(self, plane):
        return set(self.query(plane, "SELECT id FROM orders"))

    def has_row(self, plane, row):
        return self.query(plane, f"SELECT id FROM orders WHERE id = {row}")

    def write_ballast(self, plane):
        """Writes about 130 MB of WAL."""
        self.query(plane, "INSERT INTO ballast SELECT generate_series(1, 1000000)")

    @contextlib.contextmanager
    def replay_held(self, plane):
        """The promotion ends the pause."""
        self.query(plane, "SELECT pg_wal_replay_pause()")
        yield


class Engine(Servers):
    """Both servers archive to one directory, and an upload takes a second."""

    name = "postgresql"
    has_devices = False
    # Settings that delay the standby and that break `max_loss = "none"`, each with its repair.
    delay = "ALTER SYSTEM SET recovery_min_apply_delay = '1h'", "ALTER SYSTEM RESET recovery_min_apply_delay"
    weaken = "ALTER SYSTEM SET synchronous_commit = local", "ALTER SYSTEM RESET synchronous_commit"

    def tool(self, plane, name, *arguments):
        run(*inside(plane), *AS_POSTGRES, programs() / name, "-D", self.home(plane) / "data", *arguments, cwd="/")

    def configure(self, plane, parameters):
        with open(self.home(plane) / "data/postgresql.conf", "a") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in parameters.items())

    def start(self, plane):
        self.tool(plane, "pg_ctl", "start", "--timeout=200", "--log", self.home("backup") / f"{plane}.log")

    def create(self):
        for plane in PLANES:
            mount_disk(self.home(plane), self.has_devices)
            shutil.chown(self.home(plane), "postgres", "postgres")
        self.tool("east", "initdb", "--no-sync", "--auth=trust")
        (self.home("east") / "data/pg_hba.conf").write_text("\n".join(ACCESS) + "\n")
        self.home("backup").mkdir()
        shutil.chown(self.home("backup"), "postgres", "postgres")
        upload = self.at_archive("test ! -e {0}/broken && sleep 1 && gzip -1 < %p > {0}/%f.part && mv {0}/%f.part {0}/%f.gz")
        self.configure("east", {"archive_mode": "on", "archive_command": upload})
        self.configure("east", PARAMETERS | {"listen_addresses": "*", "unix_socket_directories": self.home("east")})
        self.start("east")
        self.query("east", f"CREATE ROLE biplane SUPERUSER REPLICATION LOGIN PASSWORD '{PASSWORD}'; {SCHEMA}")
        source = f"host={ADDRESS['east']} user=biplane password={PASSWORD}"
        self.tool("west", "pg_basebackup", "--dbname", source, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
        self.configure("west", {"unix_socket_directories": self.home("west")})
        self.start("west")
        self.back_up("east")

    def at_archive(self, command):
        return ("while test -e {0}/lost; do sleep 0.2; done; " + command).format(self.home("backup"))

    @contextlib.contextmanager
    def archive_hung(self):
        """No call returns, as when the archive's host is lost. Both servers read from the archive from now on."""
        for plane in PLANES:
            self.change(plane, f"ALTER SYSTEM SET restore_command = '{self.at_archive(DOWNLOAD)}'")
        (self.home("backup") / "lost").touch()
        yield
        (self.home("backup") / "lost").unlink()

    @contextlib.contextmanager
    def archive_failing(self, primary):
        (self.home("backup") / "broken").touch()
        self.query(primary, "SELECT pg_switch_wal()")
        until("a failure", lambda: self.query(primary, "SELECT 1 FROM pg_stat_archiver WHERE last_failed_time > last_archived_time"))
        yield
        (self.home("backup") / "broken").unlink()

    @contextlib.contextmanager
    def backup_running(self, plane):
        slow = ["--format=tar", "--wal-method=none", "--checkpoint=fast", "--max-rate=32k", "--pgdata=-"]
        self.sites.start("backup", *AS_POSTGRES, programs() / "pg_basebackup", "-h", self.home(plane), *slow, stdout=subprocess.DEVNULL)
        until("the backup", lambda: self.query(plane, "SELECT 1 FROM pg_stat_progress_basebackup"))
        yield
        self.sites.stop("backup")

    @contextlib.contextmanager
    def little_wal(self, plane):
        sizes = {"wal_keep_size": "32MB", "min_wal_size": "32MB", "max_wal_size": "64MB"}
        for name, size in sizes.items():
            self.change(plane, f"ALTER SYSTEM SET {name} = '{size}'")
        self.query(plane, "CHECKPOINT")
        yield
        for name in sizes:
            self.change(plane, f"ALTER SYSTEM RESET {name}")

    def write_wal(self, plane, megabytes):
        self.query(plane, f"SELECT pg_logical_emit_message(false, 'batch', repeat('x', {megabytes << 20}))")

    def back_up(self, primary):
        base = self.home("backup") / "base"
        shutil.rmtree(base, ignore_errors=True)
        run(*AS_POSTGRES, programs() / "pg_basebackup", "-h", self.home(primary), "-D", base, "--checkpoint=fast", "--no-sync", cwd="/")

    def restore(self, primary):
        """Returns the rows of the base backup and the archive, once that has all that the primary has written."""
        (last,) = self.query(primary, "SELECT pg_walfile_name(pg_switch_wal())")
        until("the archive", (self.home("backup") / f"{last}.gz").exists)
        data = self.home("backup") / "data"
        run("cp", "-a", self.home("backup") / "base", data)
        (data / "postgresql.auto.conf").write_text("")
        (data / "recovery.signal").touch()
        private = {"listen_addresses": "", "unix_socket_directories": self.home("backup"), "archive_mode": "off", "wal_keep_size": 0}
        self.configure("backup", private | {"restore_command": self.at_archive(DOWNLOAD)})
        control = [*AS_POSTGRES, programs() / "pg_ctl", "-D", data]
        run(*control, "start", "--log", self.home("backup") / "server.log", cwd="/")
        try:
            until("the restore", lambda: self.query("backup", "SELECT pg_is_in_recovery()") == [False], 120)
            return self.rows("backup")
        finally:
            run(*control, "stop", "--mode=immediate", cwd="/")
            shutil.rmtree(data)

    def stop(self, plane):
        self.tool(plane, "pg_ctl", "stop", "--timeout=200")

    def start_by_hand(self, plane):
        self.start(plane)

    @contextlib.contextmanager
    def replay_blocked(self, primary, standby):
        """A report on the standby holds up a change of its table."""
        self.change(standby, "ALTER SYSTEM SET max_standby_streaming_delay = -1")
        with contextlib.closing(psycopg2.connect(host=self.home(standby), user="postgres")) as report:
            report.cursor().execute("SELECT count(*) FROM ballast")
            self.query(primary, "TRUNCATE ballast")
            yield

    @contextlib.contextmanager
    def replay_hung(self, plane):
        """The agent's fence kills the process."""
        startup = [it for it in self.sites.processes(plane, self.program) if b"startup" in Path(f"/proc/{it}/cmdline").read_bytes()]
        send(startup, signal.SIGSTOP)
        yield

    def change(self, plane, statement):
        self.query(plane, statement)
        self.query(plane, "SELECT pg_reload_conf()")

    def boot(self, plane):
        """Only the agent starts PostgreSQL."""

    def agent_keys(self, plane):
        return f"""login = {{ user = "biplane", password = {{ file = "{self.password_file}" }} }}
data_dir = "{self.home(plane)}/data"
bin_dir = "{programs()}"
"""
