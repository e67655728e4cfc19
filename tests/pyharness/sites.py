"""Three sites, each a network namespace: their links, their processes, and the faults of both.

This runs inside the lab's own mount, network and PID namespaces, so it sees no other process of the machine.
"""

import contextlib
import ctypes
import itertools
import os
import signal
import subprocess
import sys
from pathlib import Path

from .processes import Processes, inside, send
from .steps import require, run, until

ADDRESS = {"east": "10.79.1.2", "west": "10.79.2.2", "third": "10.79.3.2"}
PLANES = ["east", "west"]
OTHER = {"east": "west", "west": "east"}
PAIRS = list(itertools.combinations(sorted(ADDRESS), 2))
DELAY_LINE = Path(__file__).with_name("delay.py")
TOOLS = ["ip", "tc", "nft", "nsenter", "unshare", "setpriv"]
CLONE_NEWNET = 0x40000000


def enter(site):
    """Moves the calling thread to a site."""
    with open(f"/run/netns/{site}") as namespace:
        require(ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0, f"cannot enter the site {site}")


class Sites(Processes):
    """Connects the sites through the namespace `hub`, and moves this process to one of them."""

    def __init__(self, directory, round_trips, address=ADDRESS, home="third"):
        """`round_trips` has the milliseconds for each pair of sites, or a site and an address. Each address is in a /24 whose router ends with 1."""
        super().__init__(directory)
        self.address, self.netem = address, None
        os.makedirs("/run/netns", exist_ok=True)
        run("mount", "-t", "tmpfs", "none", "/run/netns")
        # Servers look up their clients' names, and the machine's name servers are out of reach.
        hosts = "".join(f"{address} {site}\n" for site, address in self.address.items())
        for name, text in ("hosts", Path("/etc/hosts").read_text() + "\n" + hosts), ("resolv.conf", "nameserver 127.0.0.1\n"):
            (directory / name).write_text(text)
            run("mount", "--bind", directory / name, f"/etc/{name}")
        run("ip", "netns", "add", "hub")
        run(*inside("hub"), "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        for site, address in self.address.items():
            router = address.rpartition(".")[0] + ".1"
            run("ip", "netns", "add", site)
            outer = f"link add {site} type veth peer eth0 netns {site}\naddr add {router}/24 dev {site}\nlink set {site} up"
            inner = f"link set lo up\naddr add {address}/24 dev eth0\nlink set eth0 up\nroute add default via {router}"
            run("ip", "-n", "hub", "-batch", "-", input=outer)
            run("ip", "-n", site, "-batch", "-", input=inner)
        self.filter("add table ip faults", "add chain ip faults cuts { type filter hook forward priority 0; }")
        if any(round_trips.values()):
            self.delay(round_trips)
        enter(home)

    def delay(self, round_trips):
        """Uses netem if the kernel has it and all round trips are equal, and otherwise a process."""
        if len(times := set(round_trips.values())) == 1:
            queue = f"netem delay {max(times) / 2}ms limit 100000"
            netem = "\n".join(f"qdisc add dev {site} root {queue}" for site in self.address)
            if not subprocess.run([*inside("hub"), "tc", "-batch", "-"], input=netem, text=True, capture_output=True).returncode:
                self.netem = queue
                return
        pairs = [f"{self.address[one]},{self.address.get(other, other)},{ms}" for (one, other), ms in round_trips.items()]
        self.start("delay", sys.executable, "-B", DELAY_LINE, *pairs, site="hub")
        until("the delay line", lambda: "ready" in self.log("delay"))

    @contextlib.contextmanager
    def throttled(self, site, rate):
        """The link that leads to a site carries only `rate`, and queues for at most 100 ms."""
        replace = [*inside("hub"), "tc", "qdisc", "replace", "dev", site, "root"]
        run(*replace, "tbf", "rate", rate, "burst", "32k", "latency", "100ms")
        yield
        run(*replace, *(self.netem or "pfifo limit 10000").split())

    @staticmethod
    def filter(*commands):
        run(*inside("hub"), "nft", "-f", "-", input="\n".join(commands) + "\n")

    def drop(self, *matches):
        self.filter(*(f"add rule ip faults cuts {match} drop" for match in matches))

    def cut_off(self, site):
        self.drop(f"ip saddr {self.address[site]}", f"ip daddr {self.address[site]}")

    def cut_link(self, port=None):
        """Drops the packets between east and west: all, or those to and from one TCP port."""
        planes = f"{{ {self.address['east']}, {self.address['west']} }}"
        ports = [f"tcp sport {port}", f"tcp dport {port}"] if port else [""]
        self.drop(*(f"ip saddr {planes} ip daddr {planes} {match}" for match in ports))

    def heal(self):
        self.filter("flush chain ip faults cuts")

    @staticmethod
    def processes(site, program=None):
        """The ids of a site's processes: all, or those whose executable has this file name."""
        namespace, found = os.stat(f"/run/netns/{site}").st_ino, []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (process / "ns/net").stat().st_ino == namespace and program in (None, (process / "exe").readlink().name):
                    found.append(int(process.name))
        return found

    def kill(self, site, program=None):
        """Kills `processes`. They are paused first, so that none reacts to the end of another."""

        def none_left():
            pids = self.processes(site, program)
            send(pids, signal.SIGSTOP)
            send(pids, signal.SIGKILL)
            return not pids

        until(f"the processes of {site} to end", none_left, every=0.02)

    def power_off(self, site):
        """Ends all processes of a site. The cut comes first, so that no peer sees a connection close."""
        self.cut_off(site)
        self.kill(site)
        for process in self.started.values():
            process.poll()
        run(*inside(site), "nft", "flush", "ruleset")
