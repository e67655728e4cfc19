"""Three Debian hosts under systemd, 40 ms apart, and the network of the users."""

import contextlib
import itertools
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from pyharness.sites import Sites
from pyharness.steps import ROOT, Failed, run, until

ADDRESS = {"east": "192.0.2.10", "west": "198.51.100.10", "third": "203.0.113.10", "users": "100.64.0.10"}
SITE_OF = {"a": "east", "b": "west", "c": "third"}
ROUND_TRIP_MS = 40
# The address of docs/guides/moving-address.md.
MOVING_ADDRESS = "198.18.0.80"

# The hosts have no network for packages, and have the machine's already. This does what is left of an installation.
APT_GET = """#!/bin/sh -e
[ "$1" = install ] || exit 0
for package; do
    case $package in
        *.deb) id biplane >/dev/null 2>&1 || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin biplane
            install -d -m 700 -o biplane -g biplane /var/backups/biplane ;;
        postgresql) systemctl enable postgresql && systemctl start postgresql@15-main ;;
        nginx | prometheus-alertmanager) systemctl enable --now "$package" ;;
    esac
done
"""


class Hosts(Sites):
    """The hosts are named by their sites. This process is among the users."""

    def __init__(self, directory, binary, round_trip_ms=ROUND_TRIP_MS, address=ADDRESS):
        pairs = [*itertools.combinations(address, 2), ("users", MOVING_ADDRESS)]
        super().__init__(directory, dict.fromkeys(pairs, round_trip_ms), address, home="users")
        self.binary = binary
        # When a process or a host was last killed.
        self.struck_at = None
        self.filter("add chain ip faults router { type filter hook input priority 0; }")
        # With its defaults, Alertmanager starts only on a host that has a private address.
        run("ip", "-n", "third", "address", "add", "10.0.0.10/32", "dev", "eth0")
        run("install", "-d", "-o", "postgres", directory / "backups")
        # Two systemds in one cgroup would take each other's processes for their own.
        (directory / "cgroups").mkdir()
        run("mount", "-t", "cgroup2", "none", directory / "cgroups")
        own = next(line[4:] for line in Path("/proc/self/cgroup").read_text().splitlines() if line.startswith("0::"))
        self.cgroup = Path(tempfile.mkdtemp(prefix="production-", dir=directory / "cgroups" / own))

    def __exit__(self, *error):
        super().__exit__(*error)

        def removed():
            with contextlib.suppress(OSError):
                for directory, _, _ in os.walk(self.cgroup, topdown=False):
                    os.rmdir(directory)
            return not self.cgroup.exists()

        until("the hosts to end", removed)
        run("umount", self.dir / "cgroups")

    def create(self, name):
        """Prepares an empty host, with the files of Biplane's package."""
        site = SITE_OF[name]
        seed = self.dir / site / "seed"
        for path in "etc", "usr/local/bin", "usr/lib/systemd/system", "../over", "../disk":
            (seed / path).mkdir(parents=True)
        for unit in (ROOT / "config").glob("biplane-*.service"):
            shutil.copy(unit, seed / "usr/lib/systemd/system")
        (seed / "usr/lib/systemd/system/biplane-node.service").symlink_to("biplane-controller.service")
        for example in "shop", "gitea", "drivers":
            shutil.copytree(ROOT / "config" / example, seed / "usr/share/doc/biplane/examples" / example)
        (seed / "etc/hostname").write_text(f"{site}\n")
        (seed / "etc/hosts").write_text(f"127.0.0.1 localhost {site}\n")
        (seed / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        (seed / "usr/local/bin/apt-get").write_text(APT_GET)
        (seed / "usr/local/bin/apt-get").chmod(0o755)
        (self.cgroup / site).mkdir()
        self.boot(site)

    def boot(self, site):
        cgroup = tempfile.mkdtemp(dir=self.cgroup / site)
        unshare = "unshare --fork --kill-child --pid --mount --cgroup --uts --ipc --propagation private"
        script = f'echo 0 > "$0/cgroup.procs" && exec {unshare} sh "$@"'
        self.start(site, "sh", "-c", script, cgroup, ROOT / "tests/it/systemd/boot.sh", self.dir / site, self.binary, site=site)
        until(f"{site} to boot", lambda: self.on(site, "systemctl start basic.target") is not None)
        self.on(site, "systemctl start --no-block multi-user.target")

    def start_provider(self):
        """Serves `example.com.zone` among the users."""
        provider = ADDRESS["users"]
        (self.dir / "knot.conf").write_text(
            f"server:\n  listen: {provider}@53\n  rundir: {self.dir}\ndatabase:\n  storage: {self.dir}\n"
            f"zone:\n  - domain: example.com\n    storage: {self.dir}\n"
        )
        self.start("provider", "knotd", "-c", "knot.conf")

    def init_of(self, site):
        """Returns the id of the host's systemd."""
        parent = self.started[site].pid
        with contextlib.suppress(OSError, IndexError):
            init = Path(f"/proc/{parent}/task/{parent}/children").read_text().split()[0]
            if Path(f"/proc/{init}/comm").read_text() == "systemd\n":
                return init
        raise Failed(f"{site} has no systemd: {self.log(site)}")

    def on(self, site, commands, **options):
        """Runs shell commands as root in a host's /root, and returns their output."""
        enter = ["nsenter", "-t", self.init_of(site), *"-m -n -p -i -u -C -r -w".split()]
        environment = ["env", "-i", "HOME=/root", "PATH=/usr/local/bin:/usr/bin:/usr/sbin"]
        return run(*enter, *environment, "bash", "-ec", f"cd; {commands}", stdin=subprocess.DEVNULL, **options)

    def put(self, site, file, directory):
        run("cp", "-rL", file, f"/proc/{self.init_of(site)}/root{directory}")

    def switch_off(self, site):
        """The cut comes first, so that no peer sees a connection close."""
        self.drop(f"iifname {site}", f"oifname {site}")
        self.filter(f"add rule ip faults router iifname {site} drop")
        self.stop(site)
        until(f"the processes of {site} to end", lambda: "populated 0" in (self.cgroup / site / "cgroup.events").read_text())

    def heal(self):
        super().heal()
        self.filter("flush chain ip faults router")

    def freeze(self, site, is_frozen):
        """Stops or continues all processes of a host. Its operating system still completes handshakes."""
        (self.cgroup / site / "cgroup.freeze").write_text(str(int(is_frozen)))
