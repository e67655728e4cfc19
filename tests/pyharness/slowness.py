"""Slows a running process down, by its disk or by its share of the processor."""

import contextlib
import os
import signal
import struct
import threading
import time

from .processes import send
from .steps import ROOT, require, run


class Disk:
    """Controls tests/harness/preload.c in the processes that are started with `environment`."""

    def __init__(self, directory, name):
        library, self.page = directory / "preload.so", directory / f"{name}.page"
        if not library.exists():
            run("cc", "-O1", "-shared", "-fPIC", "-o", library, ROOT / "tests/harness/preload.c", "-ldl")
        self.page.write_bytes(bytes(4096))
        self.environment = os.environ | {"LD_PRELOAD": str(library), "CHAOS_PAGE": str(self.page)}

    @contextlib.contextmanager
    def slowed(self, sync_ms):
        with open(self.page, "r+b") as page:
            os.pwrite(page.fileno(), struct.pack("QQ", sync_ms, 0), 0)
            yield
            require(any(os.pread(page.fileno(), 8, 8)), "no sync was delayed")
            os.pwrite(page.fileno(), bytes(8), 0)


@contextlib.contextmanager
def starved(pid):
    """Lets a process run on one core, for 10 ms in each 100 ms."""
    cores, ended = os.sched_getaffinity(pid), threading.Event()

    def pin(allowed):
        run("taskset", "--all-tasks", "--pid", "--cpu-list", ",".join(map(str, allowed)), str(pid))

    def starve():
        while not ended.is_set():
            for number, seconds in (signal.SIGSTOP, 0.09), (signal.SIGCONT, 0.01):
                send([pid], number)
                time.sleep(seconds)

    pin([sorted(cores)[pid % len(cores)]])
    thread = threading.Thread(target=starve, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        pin(cores)
