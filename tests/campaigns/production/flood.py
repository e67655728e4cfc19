"""One address floods a gateway that has 256 MiB with slow, large and idle clients, also during planned moves. No other user may notice."""

import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import overlap
from deployment import Deployment
from hosts import ADDRESS
from pyharness.steps import require, run

USERS = 50
CAP_MIB = 256
# It is no multiple of a wave, so that the moves meet different attacks.
MOVE_EVERY = 27


def install(deployment: Deployment) -> float:
    files = shutil.copytree(Path(__file__).with_name("flood"), deployment.dir / "backups/flood")
    shutil.copy(run("node", "-p", "process.execPath").strip(), files / "node")
    took: float = deployment.install(variant=Path(__file__).with_name("flood.md"))
    return took


def start_clients(deployment: Deployment, role: str, seconds: int, addresses: list[str]) -> "subprocess.Popen[str]":
    script = Path(__file__).with_name("flood") / "clients.mjs"
    environment = os.environ | {"NODE_EXTRA_CA_CERTS": str(deployment.dir / "web-ca.crt")}
    return subprocess.Popen(["node", script, role, ADDRESS["east"], str(seconds), *addresses], stdout=subprocess.PIPE, text=True, env=environment)


def gateway_status(deployment: Deployment) -> dict[str, int]:
    text = deployment.on("east", "cat /proc/$(systemctl show -P MainPID biplane-gateway)/status")
    return {name: int(number) for name, number in re.findall(r"^(Pid|VmHWM):\s+(\d+)", text, re.MULTILINE)}


def prove(deployment: Deployment, seconds: int) -> bool:
    network = ADDRESS["users"].rpartition(".")[0]
    flooder, *users = (f"{network}.{100 + number}" for number in range(USERS + 1))
    for address in [flooder, *users]:
        run("ip", "address", "add", f"{address}/24", "dev", "eth0")
    before, end = gateway_status(deployment), time.monotonic() + seconds
    moves, alarms = 0, set()
    with start_clients(deployment, "flood", seconds, [flooder]) as flood, start_clients(deployment, "users", seconds, users) as ordinary:
        while time.monotonic() + MOVE_EVERY < end:
            time.sleep(MOVE_EVERY)
            alarms |= {it["text"] for it in deployment.get("/v1/alarms") if it["kind"] == "gateway-full"}
            overlap.settle(deployment)
            deployment.biplane("switch app")
            moves += 1
        attacks, visits = (json.loads(it.communicate()[0]) for it in (flood, ordinary))
    after = gateway_status(deployment)
    print(f"       {seconds} s, {moves} planned moves; the flood: {attacks}; the users: {visits}; at most {after['VmHWM'] >> 10} MiB", flush=True)
    require(after["Pid"] == before["Pid"] and after["VmHWM"] >> 10 < CAP_MIB, "the gateway has not stayed within its memory")
    require(list(visits) == ["served"], "visits of ordinary users have failed")
    require(any(flooder in it for it in alarms), f"no alarm has named the address: {alarms}")
    print("ok     the gateway has survived, and has served all ordinary users")
    return True
