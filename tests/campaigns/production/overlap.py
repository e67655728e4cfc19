"""Strikes agents, their guards and links under default settings, and asks a witness whether both planes ever ran at once.

Every process of the group appends its host and a name of its own to one file outside both planes. The planes have overlapped
if a process has lines before and after one of the other host.
"""

import contextlib
import random
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from deployment import Deployment
from faults import power_loss
from hosts import ADDRESS
from pyharness.sites import OTHER
from pyharness.steps import require, until

AGENT = "biplane-database-agent"
GUARDS = "'biplane-guard-*'"
# The writers that overlap.md installs. `postgresql` writes after each commit.
WRITERS = {"web", "wanted", "left-behind", "docker", "docker-detached", "podman", "podman-detached", "postgresql"}
SETTINGS = "/etc/biplane/agent.toml"
# With this, systemd's restart of the agent fails.
TYPO = f"echo 'stop_timout = 1' >> {SETTINGS}"
# A fault lasts this long after the other plane has begun, so that a process that is left writes often.
LINGER_SECONDS = 2

Strike = Callable[[Deployment, str], AbstractContextManager[None]]


@dataclass(frozen=True)
class Line:
    host: str
    writer: str
    # It differs for each start of a writer.
    run: str


class Witness:
    def __init__(self, file: Path) -> None:
        self.file = file
        self.lines: list[Line] = []
        self.offset = 0

    def read(self) -> int:
        """Returns the number of lines so far."""
        with self.file.open("rb") as file:
            file.seek(self.offset)
            whole = file.read().rpartition(b"\n")[0]
        self.offset += len(whole) + bool(whole)
        self.lines += [Line(*it.split()) for it in whole.decode().splitlines()]
        return len(self.lines)

    def await_all(self, host: str) -> set[Line]:
        """Waits until every writer of a host writes, and returns them."""
        since = self.read()

        def writing() -> set[Line]:
            self.read()
            lines = {it for it in self.lines[since:] if it.host == host}
            require(not (silent := WRITERS - {it.writer for it in lines}), f"silent: {sorted(silent)}")
            return lines

        found: set[Line] = until(f"all writers on {host}", writing, seconds=120, every=0.3)
        return found

    def overlapping(self) -> set[Line]:
        self.read()
        turn, host = 0, ""
        first_turn: dict[Line, int] = {}
        found = set()
        for line in self.lines:
            turn, host = turn + (line.host != host), line.host
            if first_turn.setdefault(line, turn) != turn:
                found.add(line)
        return found


def commands(words: str, repair: str = "true") -> Strike:
    @contextlib.contextmanager
    def strike(deployment: Deployment, site: str) -> Iterator[None]:
        deployment.on(site, words)
        yield
        deployment.on(site, f"{repair}; sed -i /^stop_timout/d {SETTINGS}; systemctl start {AGENT}")

    return strike


def cut(then: str = "true") -> Strike:
    @contextlib.contextmanager
    def strike(deployment: Deployment, site: str) -> Iterator[None]:
        deployment.drop(f"ip saddr {ADDRESS[site]}", f"ip daddr {ADDRESS[site]}")
        with commands(then)(deployment, site):
            yield
            deployment.heal()

    return strike


def signal(name: str, units: str) -> str:
    return f"systemctl kill --signal={name} {units}"


NO_RESTART = f"mkdir -p /run/systemd/system/{AGENT}.service.d; cd /run/systemd/system/{AGENT}.service.d"
# These move the group.
FAULTS: dict[str, Strike] = {
    "cut-off": cut(),
    "power-loss": power_loss,
    "agent-killed": commands(f"{TYPO}; {signal('KILL', AGENT)}"),
    "agent-stopped": commands(f"systemctl stop {AGENT}"),
    "agent-hung": commands(
        f"{NO_RESTART}; printf '[Service]\\nRestart=no\\n' > dead.conf; systemctl daemon-reload; {signal('STOP', AGENT)}",
        f"{NO_RESTART}; rm dead.conf; systemctl daemon-reload; {signal('KILL', AGENT)} || true",
    ),
    "agent-masked": commands(f"systemctl mask --runtime {AGENT}; {signal('KILL', AGENT)}", f"systemctl unmask --runtime {AGENT}"),
    "group-renamed": commands(
        f"cp {SETTINGS} good.toml; sed -i 's/groups.app/groups.ap/; s/group = \"app\"/group = \"ap\"/' {SETTINGS}; systemctl restart {AGENT} || true",
        f"cp good.toml {SETTINGS}; systemctl stop {AGENT}",
    ),
    "both-killed": commands(f"{TYPO}; {signal('KILL', f'{AGENT} {GUARDS}')}"),
    "guard-hung": commands(f"{TYPO}; {signal('STOP', GUARDS)}; {signal('KILL', AGENT)}"),
    "guard-stopped": commands(f"{TYPO}; {signal('KILL', AGENT)}; systemctl stop --no-block {GUARDS}"),
    "program-gone": commands(
        f"mount --bind /dev/null /usr/bin/biplane; {signal('KILL', f'{AGENT} {GUARDS}')}",
        "umount /usr/bin/biplane",
    ),
    "cut-off-and-both-hung": cut(signal("STOP", f"{AGENT} {GUARDS}")),
}
# These interrupt nobody.
HARMLESS = {
    "agent-restarted": f"systemctl restart {AGENT}",
    "agent-crashed": signal("KILL", AGENT),
    "guard-killed": signal("KILL", GUARDS),
    "guard-hung-alone": signal("STOP", GUARDS),
    "guard-stopped-alone": f"systemctl stop {GUARDS}",
}
NAMES = [*FAULTS, *HARMLESS, "planned", "stop-given-up"]


def install(deployment: Deployment) -> float:
    shutil.copytree(Path(__file__).with_name("overlap"), deployment.dir / "backups/overlap")
    (deployment.dir / "backups/witness").touch(0o666)
    (deployment.dir / "backups/witness").chmod(0o666)
    took: float = deployment.install(variant=Path(__file__).with_name("overlap.md"))
    return took


def settle(deployment: Deployment) -> None:
    """Does what an operator would, until the group could fail over again."""

    def is_protected() -> bool:
        for alarm in deployment.rejoin():
            if alarm["kind"] == "budget" and not alarm.get("acknowledged"):
                deployment.biplane(f"ack {alarm['id']}", code=None)
        group = deployment.get("/v1/status")["groups"][0]
        return bool(group["database"].get("guarantee")) and not group.get("switchover") and deployment.biplane("ready app") is not None

    until("the standby", is_protected, seconds=180, every=1)


def one_round(deployment: Deployment, witness: Witness, name: str) -> None:
    site = deployment.planes()["app"]
    before = witness.await_all(site)
    if name in HARMLESS:
        deployment.on(site, HARMLESS[name])
        # Longer than a lease.
        time.sleep(7)
        require(witness.await_all(site) == before, f"{name} has interrupted the application")
    elif name == "stop-given-up":
        stop_is_given_up(deployment, witness)
    elif name == "planned":
        deployment.biplane("switch app")
        witness.await_all(OTHER[site])
    else:
        with FAULTS[name](deployment, site):
            witness.await_all(OTHER[site])
            time.sleep(LINGER_SECONDS)
    settle(deployment)
    require(not (both := witness.overlapping()), f"after {name} on {site}, these have run beside the other plane: {both}")


def first_start_adopts(deployment: Deployment, witness: Witness) -> None:
    witness.await_all(deployment.planes()["app"])
    require(len(runs := {it for it in witness.lines if it.writer == "web"}) == 1, f"the unit that ran was restarted: {runs}")
    print("ok     the first start adopts what runs")


def failed_worker_is_an_alarm(deployment: Deployment, witness: Witness) -> None:
    site = deployment.planes()["app"]
    before = {it for it in witness.await_all(site) if it.writer == "web"}
    deployment.on(site, signal("KILL", "scheduler"))
    until("the alarm", lambda: any("scheduler.service" in it["text"] for it in deployment.get("/v1/alarms")), seconds=60, every=1)
    deployment.on(site, "systemctl start scheduler")
    require(before <= witness.await_all(site), "a failed worker has interrupted the application")
    print("ok     a failed worker is an alarm")


def stop_is_given_up(deployment: Deployment, witness: Witness) -> None:
    site = deployment.planes()["app"]
    slow = "/run/systemd/system/wanted.service.d"
    deployment.on(site, f"mkdir -p {slow}; printf '[Service]\\nExecStop=/bin/sleep 900\\nTimeoutStopSec=900\\n' > {slow}/slow.conf; systemctl daemon-reload")
    require("wanted.service did not stop" in " ".join(deployment.biplane("switch app 2>&1", code=1).split()), "the unit is not named")
    witness.await_all(site)
    deployment.on(site, f"rm -r {slow}; systemctl daemon-reload")


def container_crashes(deployment: Deployment, witness: Witness) -> None:
    """The agent carries out the restart policy that it has taken from Docker."""
    site = deployment.planes()["app"]
    for words in ["/usr/bin/docker kill --signal USR1 detached", "systemctl restart docker"]:
        deployment.on(site, words)
        time.sleep(1)
        witness.await_all(site)
    deployment.on(site, "/usr/bin/docker stop -t 0 detached; sleep 7; test -z \"$(/usr/bin/docker ps -qf name=detached)\"")
    deployment.on(site, "/usr/bin/docker start detached")
    print("ok     a container is started again, unless somebody has stopped it")


def foreign_container_survives(deployment: Deployment, witness: Witness) -> None:
    """A process of the group enters a container that is not the group's."""
    site = deployment.planes()["app"]
    deployment.on(site, "/usr/bin/podman run -d --network host --name foreign localhost/box /bin/busybox sleep 999")
    enter = "echo $$ > /sys/fs/cgroup/system.slice/scheduler.service/cgroup.procs; exec /usr/bin/podman exec foreign /bin/busybox sleep 99"
    deployment.on(site, f"INVOCATION_ID=1 setsid -f sh -c '{enter}' >/dev/null 2>&1; sleep 6")
    one_round(deployment, witness, "planned")
    deployment.on(site, "/usr/bin/podman exec foreign /bin/busybox true && /usr/bin/podman rm -ft 0 foreign")
    print("ok     a fence leaves another's container alone")


def prove(deployment: Deployment, words: list[str]) -> bool:
    """`words` are the names of rounds, or a number of them and a seed."""
    names = words
    if words[0].isdigit():
        draw = random.Random(words[1])
        names = [it for _ in range(int(words[0])) for it in draw.sample(NAMES, len(NAMES))][: int(words[0])]
    witness = Witness(deployment.dir / "backups/witness")
    for check in [first_start_adopts, failed_worker_is_an_alarm, container_crashes, foreign_container_survives]:
        check(deployment, witness)
    once = (deployment.dir / "backups/once").read_text().split()
    require(once == ["migrate"], f"after one move, these one-shot units have run: {once}")
    for name in names:
        began = time.monotonic()
        one_round(deployment, witness, name)
        print(f"ok     {name}, in {time.monotonic() - began:.0f} s", flush=True)
    print(f"ok     {len(names)} rounds, and no overlap in {len(witness.lines)} writes")
    return True
