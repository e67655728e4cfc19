"""An application with six kinds of data in /srv/app, and the checker of that data. It knows nothing of Biplane.

Each step writes its number to all six, one after the other, and then to the witness outside both hosts.
usage: application.py create | serve WITNESS | check | digest DIRECTORY
"""

import contextlib
import hashlib
import json
import mmap
import os
import signal
import sqlite3
import stat
import struct
import subprocess
import sys
import time
from pathlib import Path

DATA = Path("/srv/app")
SOCKETS = Path("/run/app")
POSTGRESQL = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)
MARIADB = [
    "--no-defaults",
    f"--datadir={DATA}/mariadb",
    "--innodb-log-file-size=8M",
    "--innodb-buffer-pool-size=16M",
    "--aria-pagecache-buffer-size=1M",
    f"--tmpdir={SOCKETS}",
]
LEDGER_BYTES = 1 << 20


def run(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"{command}: {done.stdout}{done.stderr}")
    return done.stdout


def git(*words, text=None):
    return run("git", "-c", "user.name=app", "-c", "user.email=app@example.com", "-C", DATA / "git", *words, text=text).strip()


def connections():
    """Returns a cursor of each server."""
    import psycopg2
    import pymysql

    mariadb = pymysql.connect(unix_socket=str(SOCKETS / "mariadb"), user="root", autocommit=True)
    postgresql = psycopg2.connect(host=str(SOCKETS), dbname="postgres")
    postgresql.autocommit = True
    return mariadb.cursor(), postgresql.cursor()


@contextlib.contextmanager
def servers():
    # The numbers of the other host's processes mean nothing here.
    (DATA / "postgresql/postmaster.pid").unlink(missing_ok=True)
    for stale in SOCKETS.glob(".s.PGSQL*"):
        stale.unlink()
    options = [f"--socket={SOCKETS}/mariadb", f"--pid-file={SOCKETS}/pid", "--skip-networking", "--skip-grant-tables"]
    mariadb = subprocess.Popen(["/usr/sbin/mariadbd", *MARIADB, *options])
    options = ["-k", SOCKETS, "-c", "listen_addresses=", "-c", "shared_buffers=8MB", "-c", "max_wal_size=16MB", "-c", "min_wal_size=4MB"]
    postgresql = subprocess.Popen([POSTGRESQL / "postgres", "-D", DATA / "postgresql", *options])
    try:
        while mariadb.poll() is None and postgresql.poll() is None:
            with contextlib.suppress(Exception):
                cursors = connections()
                break
            time.sleep(0.05)
        else:
            raise RuntimeError("a server does not start")
        yield cursors
    finally:
        mariadb.terminate()
        postgresql.send_signal(signal.SIGINT)
        mariadb.wait()
        postgresql.wait()


def create():
    (DATA / "mariadb").mkdir()
    run(POSTGRESQL / "initdb", "--data-checksums", "--wal-segsize=1", "--no-sync", DATA / "postgresql")
    with servers() as (mariadb, postgresql):
        mariadb.execute("CREATE DATABASE app")
        mariadb.execute("CREATE TABLE app.steps (step int PRIMARY KEY, text varchar(900), KEY (text(40)))")
        postgresql.execute("CREATE EXTENSION amcheck; CREATE TABLE steps (step int PRIMARY KEY, text text)")
    sqlite3.connect(DATA / "notes.db").execute("CREATE TABLE steps (id PRIMARY KEY, step, text)")
    run("git", "init", "--quiet", "--bare", "--initial-branch=main", DATA / "git")
    git("update-ref", "HEAD", git("commit-tree", "-m", "0", git("mktree", text="")))
    for name in "tmp", "new", "cur":
        (DATA / "mail" / name).mkdir(parents=True)
    (DATA / "ledger").write_bytes(bytes(LEDGER_BYTES))


def deliver(step):
    """Delivers a letter as a mail server does, and moves the one before it as a reader does."""
    with open(DATA / f"mail/tmp/{step}", "w") as letter:
        letter.write(f"{step}\n" * 200)
        letter.flush()
        os.fsync(letter.fileno())
    for read in (DATA / "mail/new").iterdir():
        read.rename(DATA / "mail/cur" / read.name)
    (DATA / f"mail/tmp/{step}").rename(DATA / f"mail/new/{step}")


def serve(witness):
    """Writes while the witness has the file `write`, and begins again after an error."""
    is_stopping = []
    signal.signal(signal.SIGTERM, lambda *_: is_stopping.append(True))
    while not is_stopping:
        try:
            with servers() as (mariadb, postgresql), open(DATA / "ledger", "r+b") as file, mmap.mmap(file.fileno(), 0) as ledger:
                notes = sqlite3.connect(DATA / "notes.db", isolation_level=None)
                for lock in (DATA / "git").rglob("*.lock"):
                    lock.unlink()
                Path("/run/app/up").touch()
                while not is_stopping:
                    time.sleep(0.1)
                    if (witness / "write").exists():
                        write(witness, notes, ledger, mariadb, postgresql)
                    elif not (SOCKETS / "rests").exists():
                        (SOCKETS / "rests").touch()
        except Exception as error:  # noqa: BLE001 - a full disk can raise anything
            print("the application begins again:", error, flush=True)
            time.sleep(0.3)


def write(witness, notes, ledger, mariadb, postgresql):
    (SOCKETS / "rests").unlink(missing_ok=True)
    with open(witness / "begun", "ab") as begun:
        begun.write(b".")
        step = begun.tell()
    text = os.urandom(400).hex()
    tree = git("mktree", text=f"100644 blob {git('hash-object', '-w', '--stdin', text=text)}\tfile")
    git("update-ref", "HEAD", git("commit-tree", "-p", "HEAD", "-m", str(step), tree))
    notes.execute("INSERT INTO steps VALUES (?, ?, ?)", (text[:32], step, text))
    mariadb.execute("INSERT INTO app.steps VALUES (%s, %s)", (step, text))
    postgresql.execute("INSERT INTO steps VALUES (%s, %s)", (step, text))
    deliver(step)
    # Nothing syncs this page, and no event tells of the write.
    ledger[step * 4 : step * 4 + 4] = struct.pack("I", step)
    with open(witness / "confirmed", "a") as confirmed:
        confirmed.write(f"{step} {time.time()}\n")


def check():
    """Runs each program's own check, and prints the steps that each kind of data has."""
    mariadb, postgresql = connections()
    git("fsck", "--full", "--strict", "--no-dangling")
    steps = {"git": [int(it) for it in git("log", "--format=%s").split()[:-1]]}
    notes = sqlite3.connect(DATA / "notes.db")
    assert notes.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    steps["sqlite"] = [it for (it,) in notes.execute("SELECT step FROM steps")]
    mariadb.execute("CHECK TABLE app.steps EXTENDED")
    assert [it[3] for it in mariadb.fetchall()] == ["OK"]
    mariadb.execute("SELECT step FROM app.steps")
    steps["mariadb"] = [it for (it,) in mariadb.fetchall()]
    postgresql.execute("SELECT count(*), bt_index_parent_check('steps_pkey', true) FROM verify_heapam('steps')")
    assert postgresql.fetchone()[0] == 0
    postgresql.execute("SELECT step FROM steps")
    steps["postgresql"] = [it for (it,) in postgresql.fetchall()]
    letters = [*(DATA / "mail/new").iterdir(), *(DATA / "mail/cur").iterdir()]
    assert all(it.read_text() == f"{it.name}\n" * 200 for it in letters)
    steps["mail"] = [int(it.name) for it in letters]
    steps["ledger"] = [it for (it,) in struct.iter_unpack("I", (DATA / "ledger").read_bytes()) if it]
    print(json.dumps(steps))


def digest(top):
    """Prints a line for each file, with all that a move must keep. Owners are given by name."""
    import grp
    import pwd

    def named(find, number):
        with contextlib.suppress(KeyError):
            return find(number)[0]
        return number

    def attribute(path, name):
        value = os.getxattr(path, name, follow_symlinks=False)
        if not name.startswith("system.posix_acl"):
            return value
        find = {2: pwd.getpwuid, 8: grp.getgrgid}
        entries = struct.iter_unpack("<HHI", value[4:])
        return sorted(str((tag, rights, named(find[tag], who) if tag in find else 0)) for tag, rights, who in entries)

    first_names, lines = {}, []
    for directory, directories, files, descriptor in os.fwalk(top):
        directories.sort()
        os.fchdir(descriptor)
        for name in [".", *sorted(files + [it for it in directories if os.path.islink(it)])]:
            found, path = os.lstat(name), os.path.join(directory, name)
            content = os.readlink(name) if stat.S_ISLNK(found.st_mode) else None
            if stat.S_ISREG(found.st_mode):
                content = hashlib.sha256(Path(name).read_bytes()).hexdigest(), first_names.setdefault(found.st_ino, path)
            attributes = {it: attribute(name, it) for it in sorted(os.listxattr(name, follow_symlinks=False))}
            owners = named(pwd.getpwuid, found.st_uid), named(grp.getgrgid, found.st_gid)
            lines.append(ascii((path, oct(found.st_mode), owners, found.st_mtime_ns, attributes, content)))
    print("\n".join(lines))


if __name__ == "__main__":
    {"create": create, "serve": serve, "check": check, "digest": digest}[sys.argv[1]](*map(Path, sys.argv[2:]))
