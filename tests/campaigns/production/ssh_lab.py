"""Hosts that have only sshd and an application, an operator who reaches them, and users."""

import http.server
import itertools
import os
import shutil
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

from hosts import ADDRESS, Hosts
from pyharness.steps import require, run, until

NAME = "www.example.com"
SITES = ADDRESS | {"spare": "198.51.101.77"}
FILES = Path(__file__).with_name("ssh_hosts")
PAGER_PORT = 8000
KILLED = -9


class Lab(Hosts):
    """`ann` has sudo on each host. The alias `second` logs her in at the west."""

    def __init__(self, directory: Path, binary: Path) -> None:
        super().__init__(directory, "", 0, SITES)
        self.pages: list[str] = []
        (directory / "bin").mkdir()
        # Each copy to a host would take seconds longer with the symbols.
        run("strip", "-o", directory / "bin/biplane", binary)
        shutil.copy(FILES / "ssh", directory / "bin")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / "key")
        (directory / "ssh_config").write_text(
            f"Host second\n  HostName {SITES['west']}\n  User ann\n"
            f"Host *\n  IdentityFile {directory}/key\n  BatchMode yes\n  StrictHostKeyChecking no\n  UserKnownHostsFile /dev/null\n  LogLevel ERROR\n"
        )
        names = f"-subj /CN={NAME} -addext subjectAltName=DNS:{NAME}"
        self.shell(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 {names} -keyout site.key -out site.crt")
        self.start_pager()

    def start_pager(self) -> None:
        pages = self.pages

        class Pager(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                pages.append(f"{self.path} {self.rfile.read(int(self.headers['Content-Length'])).decode()}")
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        server = http.server.ThreadingHTTPServer((SITES["users"], PAGER_PORT), Pager)
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def publish(self, records: str) -> None:
        """Gives the domain these records at its provider, whose server is also this machine's resolver."""
        provider = SITES["users"]
        (self.dir / "example.com.zone").write_text(f"$TTL 3600\n@ SOA ns hostmaster 1 3600 600 86400 60\n@ NS ns\nns A {provider}\n{records}")
        if "provider" in self.started:
            self.stop("provider", signal.SIGTERM)
        else:
            (self.dir / "resolv.conf").write_text(f"nameserver {provider}\n")
            run("mount", "--bind", self.dir / "resolv.conf", "/etc/resolv.conf")
        self.start_provider()
        until("the provider", lambda: run("dig", "+short", "+tries=1", "+time=1", "ns.example.com"))

    def delegate(self) -> None:
        self.publish((self.dir / "prod/delegation.zone").read_text())

    def install_system(self, site: str) -> None:
        """Gives a site an empty host, also in the place of an earlier one."""
        shutil.rmtree(self.dir / site, ignore_errors=True)
        seed = self.dir / site / "seed"
        for path in "etc/systemd/system", "usr/local/bin", "srv/my notes", "../over", "../disk":
            (seed / path).mkdir(parents=True)
        (seed / "etc/hostname").write_text(f"{site}\n")
        (seed / "etc/hosts").write_text(f"127.0.0.1 localhost {site}\n")
        (seed / "etc/systemd/system/notes.service").write_text("[Service]\nExecStart=/usr/local/bin/notes.py\nRestart=always\n")
        shutil.copy(FILES / "notes.py", seed / "usr/local/bin")
        (self.cgroup / site).mkdir(exist_ok=True)
        # The lab keeps a site's network namespace, and with it the addresses of an earlier host.
        run("ip", "-n", site, "link", "delete", "biplane", code=None)
        self.boot(site)
        key = (self.dir / "key.pub").read_text().strip()
        self.on(
            site,
            f"""rm -f /usr/sbin/policy-rc.d; useradd -m -p '*' ann; echo 'ann ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ann
            for home in /root /home/ann; do mkdir -p $home/.ssh; echo '{key}' > $home/.ssh/authorized_keys; done
            echo 'printf "Welcome"' > /root/.bashrc
            ssh-keygen -A; systemctl enable --now ssh""",
        )

    def attempt(self, commands: str) -> "subprocess.CompletedProcess[str]":
        environment = {"PATH": f"{self.dir}/bin:{os.environ['PATH']}", "HOME": str(self.dir), "COLUMNS": "80"}
        # A killed command leaves an ssh that holds its output open.
        with open(self.dir / "output", "w+") as output:
            done = subprocess.run(
                ["bash", "-ec", commands], cwd=self.dir, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, timeout=280, check=False
            )
        text = (self.dir / "output").read_text()
        with open(self.dir / "operator.txt", "a") as log:
            log.write(f"{time.strftime('%T')} $ {commands}\n{text}[{done.returncode}]\n")
        return subprocess.CompletedProcess(commands, done.returncode, text)

    def shell(self, commands: str, code: int = 0) -> str:
        done = self.attempt(commands)
        require(done.returncode == code, f"{commands}: exit code {done.returncode}: {done.stdout}")
        return done.stdout

    def interrupted(self, command: str) -> str:
        """Kills a command after each of its steps, and repeats it until it ends."""
        (self.dir / "interrupt").touch()
        kills = 0
        while (done := self.attempt(f"exec {command}")).returncode == KILLED:
            kills += 1
            require(kills < 40, f"{command} makes no progress")
        (self.dir / "interrupt").unlink()
        require(done.returncode == 0 and kills, f"{command}: exit code {done.returncode} after {kills} interruptions: {done.stdout}")
        print(f"       `{' '.join(command.split()[:2])}` was killed after each of {kills} steps")
        return done.stdout

    def await_ready(self) -> None:
        until("readiness", lambda: self.shell("biplane ready"), seconds=90, every=1)

    def changes_on(self, site: str) -> str:
        """Lists all that was written on a host, without its logs."""
        upper = self.dir / site / "disk/upper"
        return run("find", upper, "-path", upper / "var/log", "-prune", "-o", "!", "-type", "d", "-printf", "%p %T@\\n", "-o", "-name", "*biplane*", "-print")

    def open_ports(self, site: str) -> set[int]:
        """Tries each TCP port at which the host listens anywhere, from the users' network."""
        listening = {int(it.split()[3].rpartition(":")[2]) for it in self.on(site, "ss -Hltn").splitlines()}

        def answers(port: int) -> bool:
            with socket.socket() as client:
                client.settimeout(2)
                return client.connect_ex((SITES[site], port)) == 0

        return set(filter(answers, listening))

    def save_logs(self) -> None:
        for site in set(SITES) & set(self.started):
            (self.dir / f"{site}.journal").write_text(self.on(site, "journalctl --no-pager -o short-precise", code=None))


class Users:
    """They write notes, at each gateway that the third site's DNS names in turn."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.saved: list[str] = []
        self.errors: list[str] = []
        self.lock = threading.Lock()
        threading.Thread(target=self.keep_writing, daemon=True).start()

    def visit(self, path: str, *options: str, turn: int = 0) -> "subprocess.CompletedProcess[str]":
        asked = ["dig", "+short", "+tries=1", "+time=1", "www.gslb.example.com"]
        answers = (run(*asked, f"@{SITES[site]}", code=None) for site in ("third", "east", "west"))
        addresses = sorted(next((it for it in answers if it[:1].isdigit()), "0.0.0.0").split(), reverse=bool(turn % 2))
        curl = ["curl", "-sS", "--fail-with-body", "--noproxy", "*", "-m", "40", "--cacert", str(self.lab.dir / "site.crt")]
        command = [*curl, "--resolve", f"{NAME}:443:{','.join(addresses)}", *options, f"https://{NAME}/{path}"]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def keep_writing(self) -> None:
        for number in itertools.count():
            with self.lock:
                done = self.visit(f"note-{number}", "-d", "password-of-ann", turn=number)
                if done.returncode:
                    self.errors.append(f"{time.strftime('%T')} {done.stderr.strip()} {done.stdout[:200]}")
                else:
                    self.saved.append(f"note-{number}")
            time.sleep(0.1)

    def judge(self, event: str, *, may_fail: bool = False) -> None:
        before = len(self.saved)
        until("further notes", lambda: len(self.saved) > before + 3)
        with self.lock:
            missing = set(self.saved) - set(self.visit("all").stdout.split())
            errors, self.errors = self.errors, []
        require(not missing, f"{event}: confirmed notes are missing: {sorted(missing)[:5]}")
        require(may_fail or not errors, f"{event}: requests have failed: {errors[:5]}")
        print(f"ok     {event}: {len(errors)} requests have failed, and all {len(self.saved)} notes are there")
