"""`setup`, `apply` and `host replace` on hosts with a real sshd, apt and WireGuard. `tests/campaign` has the usage."""

import argparse
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from pyharness import namespaces, sites
from pyharness.processes import inside
from pyharness.steps import ROOT, binary_or_build, exit_unless_installed, require, run, run_script, until
from ssh_lab import NAME, PAGER_PORT, SITES, Lab, Users

RELEASED = "18fb335a"
FIRST = ["east", "west", "third"]
SETUP = (
    f"biplane setup prod a=root@{SITES['east']} b=second c=root@{SITES['third']} --notify http://{SITES['users']}:{PAGER_PORT}/hooks/key-of-pager"
    f" --public-site {NAME} --certificate site.crt --key site.key --port 3000 --units notes --files '/srv/my notes' --no-database"
)
# Runs a command of the operator's, and returns its output.
Run = Callable[[str], str]


def listener(unit: str, kind: str, address: str, port: int) -> str:
    program = f"import socket, time; s = socket.socket(type=socket.{kind}); s.bind(('{address}', {port})); s.type == 1 and s.listen(); time.sleep(1e6)"
    return f'systemd-run --quiet --unit {unit} python3 -c "{program}"; until ss -Hlntu | grep -q "{address}:{port} "; do sleep 0.1; done'


def refusals(lab: Lab) -> None:
    def refused(cause: str, *expected: str, command: str = SETUP) -> None:
        before = [lab.changes_on(it) for it in FIRST]
        message = lab.shell(command, code=1)
        require(all(it in " ".join(message.split()) for it in expected), f"{cause}: {message}")
        require([lab.changes_on(it) for it in FIRST] == before, f"{cause}: a host was changed")
        require(not (lab.dir / "prod").exists() and not list(lab.dir.glob(".prod*")), f"{cause}: files are left")
        print(f"ok     {cause}: one message, and no change")

    refused("a wrong key", "Permission denied", "`ssh nobody@", command=SETUP.replace("c=root", "c=nobody"))
    lab.on("third", "mount -t tmpfs -o size=20m none /var/cache")
    refused("a full disk", "c has 20.00 MiB free", "make room")
    lab.on("third", "umount /var/cache")
    lab.on("west", listener("web", "SOCK_STREAM", "0.0.0.0", 80))
    refused("a taken port", "on b, python3 listens at 0.0.0.0:80", "move it")
    lab.on("west", "systemctl stop web")
    lab.drop("oifname third udp dport 7411")
    refused("a blocked UDP port", "from a to c", "open UDP port 7411")
    lab.heal()


def set_up(lab: Lab, operate: Run) -> None:
    # As systemd-resolved does.
    lab.on("east", listener("resolved", "SOCK_DGRAM", "127.0.0.53", 53))
    began = time.monotonic()
    told = operate(SETUP)
    took = time.monotonic() - began
    require(f"ns2.gslb.example.com. A {SITES['west']}" in told, f"the records are missing: {told}")
    require(any(it.startswith("/hooks/key-of-pager ") for it in lab.pages), "the receiver has had no test")
    require("key-of-pager" not in lab.shell("biplane config show"), "the API shows the receiver's key")
    lab.publish(f"www A {SITES['east']}\n")
    lacking = " ".join(lab.shell("biplane ready", code=1).split())
    require(f"add {NAME}. CNAME" in lacking and f"add ns3.gslb.example.com. A {SITES['third']}" in lacking, f"`ready` does not name the records: {lacking}")
    lab.delegate()
    lab.await_ready()
    require(lab.shell("biplane apply") == f"the hosts match {lab.dir}/prod\n", "something differs after the setup")
    for site in FIRST:
        lab.on(site, "dpkg --verify biplane; test ! -e /var/cache/biplane-setup; test \"$(stat -c %a /etc/wireguard/biplane.conf)\" = 600")
        until("a backup", lambda site=site: lab.on(site, "ls /var/backups/biplane"))
    print(f"ok     setup, in {took:.0f} s")


def privacy(lab: Lab, users: Users) -> None:
    recording = lab.dir / "link.pcap"
    between_planes = f"host {SITES['east']} and host {SITES['west']}"
    with subprocess.Popen([*inside("hub"), "tcpdump", "-Z", "root", "-Ui", "east", "-w", recording, between_planes], stderr=subprocess.PIPE) as recorder:
        until("the recording", recording.exists)
        users.judge("ordinary use")
        time.sleep(2)
        recorder.send_signal(signal.SIGTERM)
    require(recording.stat().st_size > 20_000, "nothing was recorded")
    require(not any(it in recording.read_bytes() for it in (b"password-of-ann", b"note-", b"HTTP/")), "the link between the planes can be read")
    # The application listens on all addresses.
    for site, wanted in ("east", {22, 53, 80, 443, 7400, 3000}), ("west", {22, 53, 80, 443, 7400}), ("third", {22, 53, 7400}):
        require((found := lab.open_ports(site)) == wanted, f"users reach these ports of {site}: {found}")
    print("ok     the link cannot be read, and users reach only the intended ports")


def change(lab: Lab, users: Users, operate: Run) -> None:
    lab.on("west", "echo '# mine' >> /etc/biplane/gateway.toml")
    lab.shell(
        """for host in a b c; do echo 'keep = 5' > line; sed -i '/^directory = /r line' prod/$host/controller.toml; done
        for host in a b; do echo 'set_response_headers = { x-new = "yes" }' >> prod/$host/gateway.toml; echo '# new' >> prod/$host/agent.toml; done
        sed -i '/^mode = /a cooldown = "7s"' prod/cluster.toml
        echo text > "prod/c/it's \\$(a) file\""""
    )
    require("/etc/biplane/gateway.toml was edited on b" in lab.shell("biplane apply", code=1), "the edit was not named")
    require("on c:" in lab.shell("biplane apply --dry-run --overwrite"), "the dry run shows nothing")
    lab.on("west", "grep mine /etc/biplane/gateway.toml; test -z \"$(grep keep /etc/biplane/controller.toml)\"")
    before = lab.on("third", "systemctl show -P MainPID biplane-controller")
    operate("biplane apply --overwrite")
    require(lab.on("third", "systemctl show -P MainPID biplane-controller") != before, "the controller was not restarted")
    require(lab.on("third", "cat /etc/biplane/it*") == "text\n", "the new file is missing")
    require("7s" in lab.shell("biplane config show"), "the cluster file is not active")
    require(all("x-new: yes" in users.visit("", "-i", turn=it).stdout for it in (0, 1)), "a gateway has its old settings")
    users.judge("apply")
    lab.shell("cp prod/cluster.toml paged.toml; sed -i '/^.notify.pager/,$d' prod/cluster.toml")
    refused = " ".join(lab.shell(f"biplane host replace a root@{SITES['spare']}", code=1).split())
    require("is not the active cluster file" in refused, f"a replacement would activate an edit: {refused}")
    lab.shell("biplane config apply prod/cluster.toml --yes")
    require("no receiver" in lab.shell("biplane ready", code=1), "`ready` passes without a receiver")
    lab.shell("mv paged.toml prod/cluster.toml; biplane config apply prod/cluster.toml --yes")


def upgrade(lab: Lab, users: Users, operate: Run) -> None:
    program = lab.dir / "bin/biplane"
    newer = program.read_bytes() + b"another build"
    program.unlink()
    program.write_bytes(newer)
    program.chmod(0o755)
    operate("biplane apply")
    for site in FIRST:
        units = "biplane-controller" + " biplane-gateway biplane-database-agent" * (site != "third")
        lab.on(site, f"for unit in {units}; do tail -c 20 /proc/$(systemctl show -P MainPID $unit)/exe | grep -qa 'another build'; done")
    users.judge("an upgrade")


def plane(lab: Lab) -> str:
    found: str = json.loads(lab.shell("biplane status --json || true"))["groups"][0]["plane"]
    return found


def replace_leaving(lab: Lab, users: Users, operate: Run) -> None:
    lab.await_ready()
    lab.install_system("spare")
    told = operate(f"biplane host replace a root@{SITES['spare']}")
    require(f"ns1.gslb.example.com. A {SITES['spare']}" in told, f"the record is missing: {told}")
    require(SITES["east"] not in lab.shell("biplane config show"), "the cluster still has the old address")
    require(lab.open_ports("east") == {22}, "the old host still serves")
    require(f"remove ns1.gslb.example.com. A {SITES['east']}" in lab.shell("biplane ready", code=1), "`ready` passes with the old record")
    lab.delegate()
    lab.await_ready()
    lab.shell("biplane switch app --to east")
    lab.on("spare", "systemctl is-active notes")
    users.judge("the replacement of the active host, and a move to the new one")


def replace_lost(lab: Lab, users: Users, operate: Run) -> None:
    lab.await_ready()
    lab.switch_off("spare")
    until("the failover", lambda: plane(lab) == "west", every=1)
    users.judge("the loss of the active host", may_fail=True)
    with users.lock:
        # The first host is installed anew, and then the lost one returns.
        lab.stop("east")
        lab.install_system("east")
    operate(f"biplane host replace a root@{SITES['east']}")
    lab.delegate()
    lab.await_ready()
    lab.heal()
    run("ip", "-n", "spare", "link", "delete", "biplane", code=None)
    lab.boot("spare")
    time.sleep(10)
    lab.await_ready()
    lab.shell("biplane switch app --to east")
    lab.on("east", "systemctl is-active notes")
    require(lab.on("spare", "systemctl is-active notes", code=None).strip() != "active", "the application runs on the old host too")
    users.judge("the replacement of the lost host, and its return")


def reboot(lab: Lab, users: Users) -> None:
    lab.await_ready()
    lab.on("east", "systemctl --no-block poweroff", code=None)
    until("the shutdown", lambda: lab.started["east"].poll() is not None)
    lab.boot("east")
    lab.await_ready()
    require(plane(lab) == "west", "the group was not handed over")
    users.judge("a reboot of the active host")


def set_up_by_hand(lab: Lab, old: Path) -> None:
    """Follows the production guide of 0.4.0, with a package of that program, its units and its scripts."""
    controllers = ",".join(f"{name}={SITES[site]}" for name, site in zip("abc", FIRST))
    lab.shell(
        f"""mkdir -p old/DEBIAN old/usr/bin old/usr/lib/systemd/system; strip -o old/usr/bin/biplane {old}
        git -C {ROOT} archive {RELEASED} config | tar x; cp config/biplane-*.s* old/usr/lib/systemd/system; cp config/package/debian/p* old/DEBIAN
        printf '%s\\n' 'Package: biplane' 'Version: 0.4.0-1' 'Architecture: all' 'Maintainer: lab <root@localhost>' 'Description: old' > old/DEBIAN/control
        chmod -R 755 old; dpkg-deb --root-owner-group -Znone --build old biplane_0.deb
        old/usr/bin/biplane init prod --public-site {NAME} --controllers {controllers} --port 3000 --units notes --files '/srv/my notes' --no-database"""
    )
    for name, site in zip("abc", FIRST):
        for file in lab.dir / "biplane_0.deb", lab.dir / "prod/cluster.toml", *lab.dir.glob("site.*"), *(lab.dir / "prod" / name).iterdir():
            lab.put(site, file, "/root")
        lab.on(
            site,
            """apt-get install -y ./biplane_0.deb
            install -m 640 -g biplane cluster.toml controller.toml ca.crt member.crt member.key tokens /etc/biplane/
            mv -T data /var/lib/biplane && chown -R biplane:biplane /var/lib/biplane; systemctl enable --now --no-block biplane-node""",
        )
    lab.on("third", "install -m 644 alertmanager.yml /etc/prometheus/ && systemctl restart prometheus-alertmanager")
    for site in FIRST[:2]:
        lab.on(
            site,
            """install -m 600 agent.toml agent.token files.key /etc/biplane/
            install -m 640 -g biplane gateway.toml gateway.token site.crt site.key /etc/biplane/
            systemctl enable --now biplane-database-agent biplane-gateway""",
        )
    until("readiness", lambda: lab.shell("old/usr/bin/biplane --dir prod ready"), every=1)


def take_over(lab: Lab, old: Path, operate: Run) -> None:
    set_up_by_hand(lab, old)
    users = Users(lab)
    lab.on("west", "echo '# mine' >> /etc/biplane/gateway.toml")
    a, c = (f"root@{SITES[it]}" for it in ("east", "third"))
    require("has not run controller a" in lab.shell(f"biplane setup prod a={c} b=second c={a}", code=1), "hosts were mixed up")
    lab.shell(f"biplane setup prod a={a} b=second c={c}")
    require("site.crt is missing" in " ".join(lab.shell("biplane apply", code=1).split()), "the certificate was not asked for")
    lab.shell("cp site.crt site.key prod/a; cp site.crt site.key prod/b")
    require("/etc/biplane/gateway.toml was edited on b" in lab.shell("biplane apply", code=1), "the edit was not named")
    lab.shell("echo '# mine' >> prod/b/gateway.toml")
    operate("biplane apply")
    for site in FIRST:
        units = "biplane-controller" + " biplane-gateway biplane-database-agent" * (site != "third")
        lab.on(site, f"for unit in {units}; do cmp /usr/bin/biplane /proc/$(systemctl show -P MainPID $unit)/exe; done")
    require(lab.shell("biplane apply") == f"the hosts match {lab.dir}/prod\n", "something differs after the upgrade")
    users.judge("the upgrade of a cluster of 0.4.0")
    until("the end of the upgrade", lambda: lab.shell("biplane upgrade finish"), every=2)
    lab.shell("biplane files move-in app")
    lab.delegate()
    reboot(lab, users)


def prove(lab: Lab, parts: list[str], old: Path | None) -> None:
    operate = lab.interrupted if "interrupted" in parts else lab.shell
    for site in FIRST:
        lab.install_system(site)
    if old:
        take_over(lab, old, operate)
        return
    if "refusals" in parts:
        refusals(lab)
    set_up(lab, operate)
    users = Users(lab)
    privacy(lab, users)
    if "changes" in parts:
        change(lab, users, operate)
        upgrade(lab, users, operate)
    if "replacements" in parts:
        replace_leaving(lab, users, operate)
        replace_lost(lab, users, operate)
    if "reboot" in parts:
        reboot(lab, users)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/campaign hosts")
    parser.add_argument("parts", nargs="*", default=["refusals", "changes", "replacements", "reboot"])
    parser.add_argument("--binary", type=Path)
    parser.add_argument("--old", type=lambda it: Path(it).resolve())
    options = parser.parse_args()
    require(set(options.parts) <= {"refusals", "changes", "replacements", "reboot", "interrupted"}, "see tests/campaign --help")
    programs = ["/lib/systemd/systemd", "sshd", "sudo", "wg-quick", "wireguard-go", "tcpdump", "btrfs", "dig", "knotd", "curl", "openssl"]
    exit_unless_installed(programs + sites.TOOLS, root=True)
    binary = binary_or_build(options.binary, "release")
    if not os.environ.get(namespaces.INSIDE):
        return subprocess.call(namespaces.isolated(*options.parts, "--binary", binary, *(["--old", options.old] if options.old else [])))
    directory = namespaces.directory_in_memory("hosts")
    with Lab(directory, binary) as lab:
        try:
            prove(lab, options.parts, options.old)
        except BaseException:
            lab.save_logs()
            print(f"kept: {directory}")
            raise
    shutil.rmtree(directory, ignore_errors=True)
    return 0


if __name__ == "__main__":
    run_script(main)
