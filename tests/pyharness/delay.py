"""Delays the IPv4 packets that this network namespace forwards between given hosts.

usage: delay.py ADDRESS,ADDRESS,ROUND_TRIP_MS...

Policy routing sends those packets into the TUN device `wan`, and this process writes each one back after half the round trip.
Unlike a proxy, this also delays TCP handshakes. Unlike netem, it needs no kernel module. Prints `ready` once packets are delayed.
"""

import contextlib
import fcntl
import heapq
import itertools
import os
import select
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

DEVICE, TABLE = "wan", 77
# From linux/if_tun.h.
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def divert(delays):
    """Returns the TUN device that receives the packets between these pairs of addresses."""
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI))
    # Turn off reverse path filtering. Delayed packets re-enter through the TUN device, not through
    # the device that routes to their source address.
    for setting in Path("/proc/sys/net/ipv4/conf").glob("*/rp_filter"):
        setting.write_text("0")
    commands = [
        f"link set {DEVICE} up txqueuelen 10000",
        f"route add default dev {DEVICE} table {TABLE}",
        f"rule add pref 100 iif {DEVICE} lookup main",
        *(f"rule add pref 200 from {source} to {target} lookup {TABLE}" for source, target in delays),
    ]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)
    return device


def carry(device, delays):
    by_header = {socket.inet_aton(source) + socket.inet_aton(target): delay for (source, target), delay in delays.items()}
    held, order = [], itertools.count()
    while True:
        wait = max(0, held[0][0] - time.monotonic()) if held else None
        if select.select([device], [], [], wait)[0]:
            packet = os.read(device, 65536)
            if (delay := by_header.get(packet[12:20])) is not None:
                heapq.heappush(held, (time.monotonic() + delay, next(order), packet))
        while held and held[0][0] <= time.monotonic():
            os.write(device, heapq.heappop(held)[2])


def main():
    delays = {}
    for pair in sys.argv[1:]:
        one, other, round_trip_ms = pair.split(",")
        delays[one, other] = delays[other, one] = float(round_trip_ms) / 2000
    device = divert(delays)
    # On a busy machine, waiting for a CPU would add to the delay. A nice value would count only within this session.
    with contextlib.suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    print("ready", flush=True)
    carry(device, delays)


if __name__ == "__main__":
    main()
