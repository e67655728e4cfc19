"""Biplane's files, processes, command line and API."""

import contextlib
import functools
import http.client
import json
import shutil
import ssl

from .steps import Failed, require, run, until

CONTROLLERS = {"a": "east", "b": "west", "c": "third"}
# The hosts of the controllers of `loopback_file`.
LOOPBACK = {"a": "127.0.0.11", "b": "127.0.0.12", "c": "127.0.0.13"}
API, DNS = 7400, 53


def loopback_file(name):
    """Returns the start of a cluster file: two planes and three controllers. It needs a network namespace of its own."""
    lines = [f'cluster = "{name}"', 'planes = { east.site = "east", west.site = "west" }']
    for number, (controller, host) in enumerate(LOOPBACK.items(), 1):
        addresses = f'member = "{host}:7410", api = "{host}:{API}", dns = "{host}:{DNS}"'
        lines.append(f'members.{controller} = {{ id = {number}, site = "{CONTROLLERS[controller]}", {addresses} }}')
    return "\n".join(lines) + "\n"


class Cluster:
    """Runs `biplane init` on a cluster file. It stays in cluster.toml, and the new directory is `cluster`."""

    def __init__(self, processes, binary, cluster_file):
        self.processes, self.binary, self.dir = processes, binary, processes.dir / "cluster"
        (processes.dir / "cluster.toml").write_text(cluster_file)
        run(binary, "init", "cluster", "--cluster-file", "cluster.toml", cwd=processes.dir)

    def write_settings(self, name, rest, own_token=False):
        """Writes the file of a gateway, agent or driver: its name, its way to the controllers, and `rest`. `own_token` makes a
        gateway a witness of its own, and needs running controllers.
        """
        token = f"{name}.token" if own_token else "gateway.token"
        if own_token:
            (self.dir / token).touch(0o600)
            (self.dir / token).write_text(until("a token", lambda: self.command("token", "create", name, "--role", "gateway")))
        client = (self.dir / "client.toml").read_text().replace('"token"', f'"{token}"')
        (self.dir / f"{name}.toml").write_text(f'name = "{name}"\ndata_dir = "../{name}"\n{client}{rest}')

    def start(self, role, name, binary=None, **options):
        """Starts a `controller`, or a `gateway`, `agent` or `driver` of `write_settings`. `options` go to `Processes.start`."""
        # The oldest releases know only these names. Later ones read controller.toml if there is no node.toml.
        words = ["node", self.dir / name / "node.toml"] if role == "controller" else [role, self.dir / f"{name}.toml"]
        return self.processes.start(name, binary or self.binary, *words, **options)

    def start_controllers(self):
        return [self.start("controller", name) for name in CONTROLLERS]

    def command(self, *words, code=0, binary=None, person=None):
        """Returns the output of a command. `person` is another directory with a token."""
        return run(binary or self.binary, *words, "--dir", person or self.dir, code=code, cwd=self.processes.dir)

    def certify_fenced(self, group, plane, reason):
        """Two people confirm that a group has stopped on a plane."""
        second = self.processes.dir / "second"
        second.mkdir(exist_ok=True)
        for name in ("client.toml", "ca.crt"):
            shutil.copy(self.dir / name, second)
        (second / "token").touch(0o600)
        (second / "token").write_text(self.command("token", "create", "second", "--role", "operator"))
        self.command("switch", group, "--certify-fenced", plane, "--no-wait", "--reason", reason)
        requests = until("the request", lambda: [it for it in json.loads(self.command("pending", "--json")) if it["group"] == group])
        self.command("approve", requests[0]["id"], "--no-wait", person=second)

    def status(self):
        return json.loads(self.command("status", "--json"))

    def events(self, *kinds):
        """Returns the texts of the events of these kinds."""
        return [it["text"] for it in map(json.loads, self.command("events", "--json").splitlines()) if it["kind"] in kinds]

    @functools.cached_property
    def tls(self):
        context = ssl.create_default_context(cafile=self.dir / "ca.crt")
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return context

    @functools.cached_property
    def token(self):
        return (self.dir / "token").read_text().strip()

    def connect(self, host, port=API):
        return contextlib.closing(http.client.HTTPSConnection(host, port, context=self.tls, timeout=20))

    def request(self, connection, path, body=None):
        """Sends a GET, or a POST if there is a body. A request costs much less than a run of the command line."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        try:
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            reply = connection.getresponse()
            text = reply.read()
        except (OSError, http.client.HTTPException) as error:
            raise Failed(f"{path}: {error!r}") from None
        require(reply.status < 300, f"{path}: {reply.status} {text.decode()}")
        return json.loads(text) if text else None

    def get(self, host, path):
        with self.connect(host) as connection:
            return self.request(connection, path)
