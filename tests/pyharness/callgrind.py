"""Counts what a running process does, with valgrind's callgrind. Unlike times, the counts do not depend on the machine's load."""

import re
import time
from collections import Counter
from dataclasses import dataclass, field

from .steps import run, until

# mimalloc's entry points, and the C library's. A stripped program shows only the latter.
ALLOCATORS = re.compile(r"(mi_(malloc|zalloc|realloc)(_aligned)?|malloc|calloc|realloc)$")


@dataclass
class Counts:
    """`functions` has the instructions of each function, without those of its callees."""

    instructions: float = 0
    allocations: float = 0
    system_calls: float = 0
    functions: Counter = field(default_factory=Counter)

    def for_each(self, less, number):
        """Returns what each of `number` further operations adds to the counts `less`."""
        functions = Counter({name: (count - less.functions[name]) / number for name, count in self.functions.items()})
        totals = ((getattr(self, it) - getattr(less, it)) / number for it in ("instructions", "allocations", "system_calls"))
        return Counts(*totals, functions)


def parse(text):
    counts, function, callee, is_call = Counts(), "", "", False
    for line in text.splitlines():
        if line.startswith("fn="):
            function = line[3:]
        elif line.startswith("cfn="):
            callee = line[4:]
        elif line.startswith("calls="):
            is_call = True
            if ALLOCATORS.match(callee) and not ALLOCATORS.match(function):
                counts.allocations += int(line[6:].split()[0])
        elif line[:1].isdigit():
            # The line after `calls=` has the cost of the callee, which is counted with that function.
            if not is_call:
                _, instructions, system_calls, *_ = *map(int, line.split()), 0, 0
                counts.instructions += instructions
                # Only under valgrind is a read of the clock a system call.
                if not function.startswith(("clock_gettime", "gettimeofday")):
                    counts.system_calls += system_calls
                counts.functions[function] += instructions
            is_call = False
    return counts


class Counted:
    """A process under callgrind."""

    def __init__(self, processes, name, *command):
        self.file, self.dumps = processes.dir / f"{name}.callgrind", 0
        options = ["--collect-systime=yes", "--compress-strings=no", "--compress-pos=no", "--fair-sched=yes", "--dump-line=yes"]
        self.process = processes.start(name, "valgrind", "--tool=callgrind", f"--callgrind-out-file={self.file}", *options, *command)

    def during(self, work, seconds=0):
        """Returns the counts while `work` runs, for at least these seconds, and how long that took."""
        run("vgdb", f"--pid={self.process.pid}", "zero")
        began = time.monotonic()
        work()
        time.sleep(max(0, began + seconds - time.monotonic()))
        took = time.monotonic() - began
        run("vgdb", f"--pid={self.process.pid}", "dump")
        self.dumps += 1
        dump = self.file.with_name(f"{self.file.name}.{self.dumps}")
        until("callgrind's counts", lambda: dump.exists() and "\ntotals:" in dump.read_text())
        return parse(dump.read_text()), took

    def for_each(self, work, few, many):
        """Returns the counts for one operation of `work(number)`. Two runs of equal length differ only in the number, so their
        difference leaves out the handshakes and the timers.
        """
        work(few)
        more, took = self.during(lambda: work(many))
        less, _ = self.during(lambda: work(few), took)
        return more.for_each(less, many - few)
