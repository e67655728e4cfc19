"""Real controllers, gateways, agents and two planes for the upgrade tests. Each process can run another binary."""

import contextlib
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
PLANES = {"east": "127.0.0.11", "west": "127.0.0.12"}
API = {"a": 7401, "b": 7402, "c": 7403}
DNS = {"a": 7421, "b": 7422, "c": 7423}
GATEWAYS = {"edge-1": 7481, "edge-2": 7482}
AGENTS = {"db-east": "east", "db-west": "west"}
WEB_PORT, MAIL_PORT = 7490, 7491
BEGAN = time.monotonic()


class Failed(Exception):
    """The cluster did not do what it should."""


REQUEST_ERRORS = (Failed, OSError, http.client.HTTPException)


def say(text):
    print(f"{time.monotonic() - BEGAN:6.1f} s  {text}", flush=True)


def require(condition, complaint):
    if not condition:
        raise Failed(complaint)


def until(what, look, seconds=60):
    """Returns the first true result of `look`."""
    end, last = time.monotonic() + seconds, None
    while time.monotonic() < end:
        try:
            if last := look():
                return last
        except REQUEST_ERRORS as error:
            last = error
        time.sleep(0.1)
    raise Failed(f"waited {seconds} s for {what}; last result: {last}")


def isolate():
    """Runs this script again in namespaces of its own: all ports are free, and no child outlives it."""
    if os.environ.get("BIPLANE_TEST_ROOM"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return
    user = ["--map-root-user"] if os.geteuid() else []
    unshare = ["unshare", *user, "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv], {**os.environ, "BIPLANE_TEST_ROOM": "1"})


def other(plane):
    return "west" if plane == "east" else "east"


class Service:
    """Answers each connection with the name of its plane."""

    def __init__(self, plane, port):
        self.listener = socket.create_server((PLANES[plane], port))
        threading.Thread(target=self.serve, args=[plane], daemon=True).start()

    def serve(self, plane):
        with self.listener, contextlib.suppress(OSError):
            while True:
                with self.listener.accept()[0] as client, contextlib.suppress(OSError):
                    client.sendall(plane.encode())

    def stop(self):
        self.listener.shutdown(socket.SHUT_RDWR)


def through_gateway(name):
    """Returns the plane that answers a client of this gateway."""
    with socket.create_connection(("127.0.0.1", GATEWAYS[name]), timeout=10) as client:
        plane = client.makefile().read()
    require(plane in PLANES, f"{name} answered {plane!r}")
    return plane


def through_dns(member):
    """Returns the plane whose address this controller gives for the shop."""
    query = os.urandom(2) + b"\0\0\0\1\0\0\0\0\0\0\3www\4shop\4test\0\0\1\0\1"
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(5)
        client.connect(("127.0.0.1", DNS[member]))
        client.send(query)
        reply = client.recv(512)
    planes = [plane for plane, address in PLANES.items() if b"\0\4" + socket.inet_aton(address) in reply]
    require(reply[:2] == query[:2] and reply[3] & 15 == 0 and len(planes) == 1, f"{member} answered {reply.hex()}")
    return planes[0]


class Cluster:
    """A context manager. Its directory, with the log of each process, stays after a failure."""

    def __init__(self, binary):
        self.client = binary
        self.dir = Path(tempfile.mkdtemp(prefix="biplane-upgrade-"))
        self.processes = {}
        self.cli("init", ".", "--cluster-file", HERE / "cluster.toml")
        self.tls = ssl.create_default_context(cafile=self.dir / "ca.crt")
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self.token = (self.dir / "token").read_text().strip()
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
        self.stop(*self.processes, by=signal.SIGKILL)
        for service in [*self.web, *self.mail.values()]:
            service.stop()
        if error:
            say(f"FAILED; logs and data are in {self.dir}")
        else:
            shutil.rmtree(self.dir)

    def write_settings(self, name, rest):
        client = (self.dir / "client.toml").read_text().replace('"token"', '"gateway.token"')
        (self.dir / f"{name}.toml").write_text(f'name = "{name}"\ndata_dir = "{name}"\n{client}{rest}')

    def start(self, binary, *names):
        """Starts processes and waits until they serve."""
        for name in names:
            role = "node" if name in API else "gateway" if name in GATEWAYS else "agent"
            settings = f"{name}/node.toml" if name in API else f"{name}.toml"
            with open(self.dir / f"{name}.log", "a") as log:
                self.processes[name] = subprocess.Popen([binary, role, settings], cwd=self.dir, stdout=log, stderr=log)
        for name in names:
            until(f"{name} to serve", lambda: self.serves(name))

    def serves(self, name):
        if name in API:
            return self.api("/v1/status", name)["quorum"] and through_dns(name)
        if name in GATEWAYS:
            return through_gateway(name)
        return any(holder["name"] == name for holder in self.group("db")["lease"]["holders"])

    def stop(self, *names, by=signal.SIGTERM):
        for name in names:
            self.processes[name].send_signal(by)
        for name in names:
            code = self.processes.pop(name).wait(30)
            require(code == 0 or by == signal.SIGKILL, f"{name} ended with {code}")

    @contextlib.contextmanager
    def paused(self, name):
        self.processes[name].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.processes[name].send_signal(signal.SIGCONT)

    def cli(self, *args, code=0, binary=None):
        environment = {**os.environ, "BIPLANE_DIR": str(self.dir)}
        ran = subprocess.run([binary or self.client, *args], cwd=self.dir, env=environment, capture_output=True, text=True, timeout=90)
        require(ran.returncode == code, f"biplane {args} ended with {ran.returncode}:\n{ran.stdout}{ran.stderr}")
        return ran.stdout

    def connect(self, member):
        return contextlib.closing(http.client.HTTPSConnection("127.0.0.1", API[member], context=self.tls, timeout=20))

    def request(self, connection, path, body=None):
        """Sends a GET, or a POST if there is a body."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
        reply = connection.getresponse()
        text = reply.read()
        require(reply.status < 300, f"{path}: {reply.status} {text.decode()}")
        return json.loads(text) if text else None

    def api(self, path, member="a", body=None):
        with self.connect(member) as connection:
            return self.request(connection, path, body)

    def group(self, name):
        return next(group for group in self.api("/v1/status")["groups"] if group["name"] == name)

    def switch(self, group):
        """Moves a group to its other plane, and returns that plane."""
        target = other(self.group(group)["plane"])
        until(f"{group} to be free to move", lambda: self.cli("switch", group, "--to", target, "--dry-run"))
        self.cli("switch", group, "--to", target, "--reason", "maintenance")
        return target

    def break_mail(self):
        """Stops the mail service on its active plane, waits for the request for approval, and returns that plane."""
        plane = self.group("mail")["plane"]
        self.mail.pop(plane).stop()
        until("a request for approval", lambda: self.group("mail").get("ask"))
        return plane

    def fail_over_mail(self):
        plane = self.break_mail()
        self.cli("approve", "mail", "--reason", "it is down")
        self.mail[plane] = Service(plane, MAIL_PORT)

    def change_configuration(self, refresh):
        text = (HERE / "cluster.toml").read_text().replace("ttl = 1\n", f"ttl = 1\nrefresh = {refresh}\n")
        (self.dir / "changed.toml").write_text(text)
        self.cli("config", "apply", "changed.toml", "--reason", "another refresh time")
