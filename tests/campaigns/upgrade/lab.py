"""Real controllers, gateways, agents and two planes for the upgrade tests. Each process can run another binary."""

import contextlib
import shutil
import signal
import socket
import tempfile
import time
from pathlib import Path

from pyharness.clients import in_background, resolve
from pyharness.cluster import Cluster
from pyharness.processes import Processes
from pyharness.steps import Failed, require, until

HERE = Path(__file__).resolve().parent
PLANES = {"east": "127.0.0.11", "west": "127.0.0.12"}
API = {"a": 7401, "b": 7402, "c": 7403}
DNS = {"a": 7421, "b": 7422, "c": 7423}
GATEWAYS = {"edge-1": 7481, "edge-2": 7482}
AGENTS = {"db-east": "east", "db-west": "west"}
WEB_PORT, MAIL_PORT = 7490, 7491
BEGAN = time.monotonic()


def say(text):
    print(f"{time.monotonic() - BEGAN:6.1f} s  {text}", flush=True)


def other(plane):
    return "west" if plane == "east" else "east"


class Service:
    """Answers each connection with the name of its plane."""

    def __init__(self, plane, port):
        self.listener = socket.create_server((PLANES[plane], port))
        in_background(self.serve, plane)

    def serve(self, plane):
        with self.listener, contextlib.suppress(OSError):
            while True:
                with self.listener.accept()[0] as client, contextlib.suppress(OSError):
                    client.sendall(plane.encode())

    def stop(self):
        self.listener.shutdown(socket.SHUT_RDWR)


def through_gateway(name):
    """Returns the plane that answers a client of this gateway."""
    try:
        with socket.create_connection(("127.0.0.1", GATEWAYS[name]), timeout=10) as client:
            plane = client.makefile().read()
    except OSError as error:
        raise Failed(f"{name}: {error!r}") from None
    require(plane in PLANES, f"{name} answered {plane!r}")
    return plane


def through_dns(member):
    """Returns the plane whose address this controller gives for the shop."""
    answers = resolve(("127.0.0.1", DNS[member]), "www.shop.test", PLANES)
    require(len(answers) == 1, f"{member} answered {answers}")
    return answers[0].plane


class Lab(Cluster):
    """A context manager. Its directory, with the log of each process, stays after a failure."""

    def __init__(self, binary, cluster_file=None):
        processes = Processes(Path(tempfile.mkdtemp(prefix="biplane-upgrade-")))
        super().__init__(processes, binary, cluster_file or (HERE / "cluster.toml").read_text())
        self.web = [Service(plane, WEB_PORT) for plane in PLANES]
        self.mail = {plane: Service(plane, MAIL_PORT) for plane in PLANES}
        for name, port in GATEWAYS.items():
            listen = f'[[listen]]\naddress = "127.0.0.1:{port}"\nroute = "web"\n'
            self.write_settings(name, f'admin = "127.0.0.1:{port - 20}"\nconnect_timeout = "2s"\n{listen}')
        for name, plane in AGENTS.items():
            hooks = '[groups.db]\nactivate = ["/bin/true"]\nfence = ["/bin/true"]\n'
            self.write_settings(name, f'plane = "{plane}"\nsocket = "{name}.sock"\nkill_hooks_by = "process-group"\n{hooks}')

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        self.processes.__exit__(kind, error, trace)
        for service in [*self.web, *self.mail.values()]:
            service.stop()
        if error:
            say(f"kept: {self.processes.dir}")
        else:
            # An agent's guard outlives it, and records its fence.
            shutil.rmtree(self.processes.dir, ignore_errors=True)

    def start_serving(self, binary, *names):
        """Starts processes and waits until they serve."""
        for name in names:
            self.start("controller" if name in API else "gateway" if name in GATEWAYS else "agent", name, binary)
        for name in names:
            until(f"{name} to serve", lambda: self.serves(name), every=0.1)

    def serves(self, name):
        if name in API:
            return self.api("/v1/status", name)["quorum"] and through_dns(name)
        if name in GATEWAYS:
            return through_gateway(name)
        return any(holder["name"] == name for holder in self.group("db")["lease"]["holders"])

    def stop(self, *names, by=signal.SIGTERM):
        for name in names:
            self.processes.started[name].send_signal(by)
        for name in names:
            code = self.processes.wait(name, 30)
            require(code == 0 or by == signal.SIGKILL, f"{name} ended with {code}")

    def adopt(self, restored):
        """Puts the controllers that a restore has written in the place of the stopped ones."""
        for member in API:
            (self.dir / member).rename(self.dir / f"{member}.before")
            (restored / member).rename(self.dir / member)
        (restored / "cluster.toml").replace(self.dir / "cluster.toml")

    def api(self, path, member="a", body=None):
        with self.connect("127.0.0.1", API[member]) as connection:
            return self.request(connection, path, body)

    def group(self, name):
        return next(group for group in self.api("/v1/status")["groups"] if group["name"] == name)

    def switch(self, group):
        """Moves a group to its other plane, and returns that plane."""
        target = other(self.group(group)["plane"])
        until(f"{group} to be free to move", lambda: self.command("switch", group, "--to", target, "--dry-run"))
        self.command("switch", group, "--to", target, "--reason", "maintenance")
        return target

    def break_mail(self):
        """Stops the mail service on its active plane, waits for the request for approval, and returns that plane."""
        plane = self.group("mail")["plane"]
        self.mail.pop(plane).stop()
        until("a request for approval", lambda: self.group("mail").get("ask"))
        return plane

    def fail_over_mail(self):
        plane = self.break_mail()
        self.command("approve", "mail", "--reason", "it is down")
        self.mail[plane] = Service(plane, MAIL_PORT)

    def change_configuration(self, refresh):
        text = (HERE / "cluster.toml").read_text().replace("ttl = 1\n", f"ttl = 1\nrefresh = {refresh}\n")
        (self.processes.dir / "changed.toml").write_text(text)
        self.command("config", "apply", "changed.toml", "--reason", "another refresh time")
