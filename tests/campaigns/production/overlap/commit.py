"""Commits to this host's PostgreSQL, and tells the witness of each commit. It is no unit of the group, so only the server's end stops it."""

import contextlib
import socket
import time

import psycopg2

while True:
    with contextlib.suppress(psycopg2.Error), contextlib.closing(psycopg2.connect("")) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        while True:
            cursor.execute("INSERT INTO writes VALUES (now()) RETURNING extract(epoch FROM pg_postmaster_start_time())")
            with open("/mnt/backups/witness", "a") as witness:
                witness.write(f"{socket.gethostname()} postgresql {cursor.fetchone()[0]}\n")
            time.sleep(0.2)
    time.sleep(0.5)
