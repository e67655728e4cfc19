"""A PostgreSQL primary on east and its standby on west, set up as docs/guides/postgresql.md says."""

import contextlib
import select
import shutil
import time
from pathlib import Path

import psycopg2
import psycopg2.errors
from psycopg2.extensions import POLL_OK, POLL_READ

from clients import CONNECT_LIMIT, QUERY_LIMIT, ReadOnly
from pyharness.processes import inside
from pyharness.sites import ADDRESS, PLANES
from pyharness.steps import Failed, require, run

PORT = 5432
PASSWORD = "only-for-this-lab"
AS_POSTGRES = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"]
PARAMETERS = {
    "shared_buffers": "32MB",
    "wal_keep_size": "1GB",
    "wal_log_hints": "on",
    "wal_retrieve_retry_interval": "1s",
    # This kind of memory ends with the lab's IPC namespace, also after a kill.
    "dynamic_shared_memory_type": "sysv",
}
ACCESS = ["local all biplane reject", "local all all trust", "host postgres,replication all 0.0.0.0/0 scram-sha-256"]
SCHEMA = f"""
CREATE ROLE app LOGIN PASSWORD '{PASSWORD}';
-- The standby's local job fails twenty times a second.
ALTER ROLE app SET log_min_messages = fatal;
CREATE TABLE orders (id bigint PRIMARY KEY);
CREATE TABLE ballast (id bigint PRIMARY KEY);
GRANT INSERT ON orders TO app;
"""


def programs():
    """The directory of Debian's newest PostgreSQL."""
    return max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: float(path.parent.name))


class Connection:
    """A client's connection. It is asynchronous, because libpq has no time limit for a query."""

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
        (address,) = cursor.fetchone()
        return next(plane for plane in PLANES if ADDRESS[plane] == address)

    def close(self):
        self.connection.close()


class Servers:
    """What is the same with and without Patroni. The lab itself uses Unix sockets, which no fault or fence affects."""

    port, program, connect = PORT, "postgres", Connection

    def __init__(self, sites):
        self.sites = sites
        for plane in PLANES:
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
    name = "postgresql"

    def tool(self, plane, name, *arguments):
        run(*inside(plane), *AS_POSTGRES, programs() / name, "-D", self.home(plane) / "data", *arguments, cwd="/")

    def configure(self, plane, parameters):
        with open(self.home(plane) / "data/postgresql.conf", "a") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in parameters.items())

    def start(self, plane):
        self.tool(plane, "pg_ctl", "start", "--timeout=200", "--log", self.home(plane) / "server.log")

    def create(self):
        self.tool("east", "initdb", "--no-sync", "--auth=trust")
        (self.home("east") / "data/pg_hba.conf").write_text("\n".join(ACCESS) + "\n")
        self.configure("east", PARAMETERS | {"listen_addresses": "*", "unix_socket_directories": self.home("east")})
        self.start("east")
        self.query("east", f"CREATE ROLE biplane SUPERUSER REPLICATION LOGIN PASSWORD '{PASSWORD}'; {SCHEMA}")
        source = f"host={ADDRESS['east']} user=biplane password={PASSWORD}"
        self.tool("west", "pg_basebackup", "--dbname", source, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
        self.configure("west", {"unix_socket_directories": self.home("west")})
        self.start("west")

    def boot(self, plane):
        """Only the agent starts PostgreSQL."""

    def agent_keys(self, plane):
        return f"""login = {{ user = "biplane", password = {{ file = "{self.password_file}" }} }}
data_dir = "{self.home(plane)}/data"
"""
