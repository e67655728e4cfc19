"""Partial outages of programs that are not ours: Gitea behind nginx with a rate limiter, and a gRPC server. Both planes share their data."""

import collections
import http.client
import json
import random
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import grpc
from lab import HOSTS, USERS
from pyharness.clients import send_steadily
from pyharness.cluster import LOOPBACK, Cluster, loopback_file
from pyharness.processes import Processes
from pyharness.steps import require, run, until

NGINX_PORT, GITEA_PORT, GRPC_PORT = 8080, 3000, 9090
GATEWAYS = (1, 2)
# Gitea refuses to run as root.
AS_NOBODY = ("unshare", "--map-user=65534", "--map-group=65534")
REPOSITORY = "/api/v1/repos/ann/notes"
# The share of each kind of request.
WEB = {"GET /explore/repos": 3, f"GET {REPOSITORY}/raw/README.md": 3, "GET /assets/img/logo.svg": 3, f"POST {REPOSITORY}/labels": 1}
CALLS = {"/notes.Notes/Get": 4, "/notes.Notes/Put": 1}
CRAWLERS = [f"127.0.2.{number}" for number in range(1, 5)]

Result = collections.namedtuple("Result", "at kind status")


@dataclass(frozen=True)
class Fault:
    # Further settings of nginx's server.
    nginx: str = ""
    # One of nginx's four upstream servers is dead.
    has_dead_server: bool = False
    has_repositories: bool = True
    # The percentage of each method's calls that end with INTERNAL, after their headers.
    grpc: tuple = ()


@dataclass(frozen=True)
class Strike:
    group: str
    east: Fault
    west: Fault
    ends_on: str


STRIKES = {
    "lost-repositories": Strike("web", Fault(has_repositories=False), Fault(), "west"),
    "lost-assets": Strike("web", Fault(nginx="location /assets/ { root /nonexistent; }"), Fault(), "west"),
    "standby-refuses-writes": Strike("web", Fault(has_dead_server=True), Fault(nginx="client_max_body_size 8;"), "east"),
    "grpc-trailers": Strike("rpc", Fault(grpc=(("Get", 50), ("Put", 50))), Fault(), "west"),
    "standby-lacks-a-method": Strike("rpc", Fault(grpc=(("Get", 40),)), Fault(grpc=(("Put", 100),)), "east"),
}


class Plane:
    """nginx, Gitea and a gRPC server."""

    def __init__(self, processes, name):
        self.processes, self.name, self.host, self.dir = processes, name, HOSTS[name], processes.dir / name
        self.fault = Fault()
        (self.dir / "custom/conf").mkdir(parents=True)
        (self.dir / "empty").mkdir()
        (processes.dir / "repositories").mkdir(exist_ok=True)
        (self.dir / "custom/conf/app.ini").write_text(f"""RUN_USER = nobody
[server]
HTTP_ADDR = {self.host}
HTTP_PORT = {GITEA_PORT}
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
PATH = {processes.dir}/gitea.db
[repository]
ROOT = {self.dir}/repositories
[security]
INSTALL_LOCK = true
""")
        self.write_files()
        self.gitea("migrate")
        processes.start(f"gitea-{name}", *AS_NOBODY, "gitea", "-w", self.dir, "web")
        processes.start(f"nginx-{name}", "nginx", "-e", "stderr", "-c", self.dir / "nginx.conf")
        self.server = grpc.server(ThreadPoolExecutor(4))
        methods = {it: grpc.unary_unary_rpc_method_handler(lambda _, call, it=it: self.answer(it, call)) for it in ("Get", "Put")}
        self.server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("notes.Notes", methods)])
        self.server.add_insecure_port(f"{self.host}:{GRPC_PORT}")
        self.server.start()
        until(f"Gitea on {name}", lambda: fetch((self.host, NGINX_PORT), USERS[0], "GET /api/healthz") == 200, seconds=90)

    def gitea(self, *words):
        return run(*AS_NOBODY, "gitea", "-w", self.dir, *words)

    def answer(self, method, call):
        call.send_initial_metadata(())
        if random.uniform(0, 100) < dict(self.fault.grpc).get(method, 0):
            call.abort(grpc.StatusCode.INTERNAL, "a fault of the test")
        return b""

    def write_files(self):
        link = self.dir / "repositories.new"
        link.symlink_to("../repositories" if self.fault.has_repositories else "empty")
        link.rename(self.dir / "repositories")
        temporary = "".join(f"{it}_temp_path {self.dir}/{it};" for it in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.dir / "nginx.conf").write_text(f"""daemon off; user root; pid {self.dir}/nginx.pid; events {{}}
http {{
    access_log off; {temporary}
    set_real_ip_from 127.0.0.0/8; real_ip_header X-Forwarded-For;
    limit_req_zone $binary_remote_addr zone=clients:1m rate=1r/s;
    upstream gitea {{ server {self.host}:{GITEA_PORT} weight=3; {f"server {self.host}:1 max_fails=0;" * self.fault.has_dead_server} }}
    server {{
        listen {self.host}:{NGINX_PORT};
        location = /api/healthz {{ proxy_pass http://{self.host}:{GITEA_PORT}; }}
        location ~ \\.php$ {{ return 444; }}
        location / {{ limit_req zone=clients burst=5 nodelay; proxy_next_upstream off; proxy_pass http://gitea; }}
        {self.fault.nginx}
    }}
}}
""")

    def set(self, fault):
        self.fault = fault
        self.write_files()
        self.processes.started[f"nginx-{self.name}"].send_signal(signal.SIGHUP)


def fetch(server, client, request, token=None, body=None):
    """Returns the status of a whole response, or None."""
    connection = http.client.HTTPConnection(*server, timeout=10, source_address=(client, 0))
    headers = {"Host": "git.test", "Content-Type": "application/json"} | ({"Authorization": f"token {token}"} if token else {})
    try:
        connection.request(*request.split(), body and json.dumps(body), headers)
        response = connection.getresponse()
        response.read()
        return response.status
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


class Users:
    """Twenty requests and twenty calls a second, from 200 addresses."""

    def __init__(self, token):
        self.token, self.group, self.has_robots, self.results = token, None, False, []
        # Otherwise a channel would wait for minutes after the gateways of the last strike have ended.
        options = [("grpc.max_reconnect_backoff_ms", 500)]
        self.channels = [grpc.insecure_channel(f"127.0.0.1:{GRPC_PORT + it}", options) for it in GATEWAYS]
        send_steadily(1 / 20, self.send)

    def send(self, _):
        at, user, server = time.monotonic(), random.choice(USERS), ("127.0.0.1", NGINX_PORT + random.choice(GATEWAYS))
        if self.group == "web":
            [kind] = random.choices(list(WEB), WEB.values())
            write = (self.token, {"name": "label", "color": "#ffffff"}) if kind.startswith("POST") else ()
            self.results.append(Result(at, kind, fetch(server, user, kind, *write)))
        elif self.group == "rpc":
            [kind] = random.choices(list(CALLS), CALLS.values())
            call = random.choice(self.channels).unary_unary(kind).future(b"", timeout=5, metadata=[("x-forwarded-for", user)])
            self.results.append(Result(at, kind, 200 if call.code() == grpc.StatusCode.OK else None))
        if self.has_robots and random.random() < 0.2:
            self.results.append(Result(at, "scanner", fetch(server, f"127.0.3.{random.randrange(1, 200)}", "GET /wp-login.php")))
        elif self.has_robots:
            self.results.append(Result(at, "crawler", fetch(server, random.choice(CRAWLERS), "GET /assets/img/logo.svg")))

    def failures_since(self, moment):
        """Returns the percentage of failures of each kind of request."""
        statuses = collections.defaultdict(list)
        for it in list(self.results):
            if it.at >= moment:
                statuses[it.kind].append(it.status)
        return {kind: round(100 * sum(it not in (200, 201) for it in each) / len(each)) for kind, each in statuses.items()}


def start_cluster(processes, binary):
    text = loopback_file("programs")
    for name, port, check in ("web", NGINX_PORT, 'kind = "http", path = "/api/healthz"'), ("rpc", GRPC_PORT, 'kind = "tcp"'):
        text += f"""[services.{name}]
endpoints = {{ east = "{HOSTS['east']}:{port}", west = "{HOSTS['west']}:{port}" }}
checks.up = {{ {check}, interval = "2s", timeout = "2s" }}
[groups.{name}]
services = ["{name}"]
mode = "auto"
max_errors = 5
[routes.{name}]
group = "{name}"
"""
    cluster = Cluster(processes, binary, text)
    cluster.start_controllers()
    for number in GATEWAYS:
        listeners = f"""admin = "127.0.0.1:{7460 + number}"
listen = [
  {{ address = "127.0.0.1:{NGINX_PORT + number}", route = "web", mode = "http" }},
  {{ address = "127.0.0.1:{GRPC_PORT + number}", route = "rpc", mode = "http", trusted_proxies = ["127.0.0.1"] }},
]
"""
        cluster.write_settings(f"gateway-{number}", listeners, own_token=True)
        cluster.start("gateway", f"gateway-{number}")
    until("the gateways", lambda: all(fetch(("127.0.0.1", NGINX_PORT + it), USERS[0], "GET /api/healthz") == 200 for it in GATEWAYS))
    return cluster


def strike(cluster, planes, users, name):
    """The operator approves what Biplane asks for."""
    it, began = STRIKES[name], time.monotonic()
    planes["west"].set(it.west)
    planes["east"].set(it.east)
    course = [("east", 0)]

    def has_settled():
        if cluster.get(LOOPBACK["c"], "/v1/overview")["asks"]:
            cluster.command("approve", it.group, "--no-wait", code=None)
        route = cluster.get(LOOPBACK["c"], "/v1/routes")["routes"][it.group]
        step = route["plane"], route.get("share", 0)
        course.extend([step] * (step != course[-1]))
        return len(course) > 1 and step == (it.ends_on, 0)

    until(f"{name}: users to end on {it.ends_on}", has_settled, seconds=150, every=0.5)
    settled = time.monotonic()
    time.sleep(12)
    failures = users.failures_since(settled + 2)
    # On east, only what east fails.
    most = 0 if it.ends_on == "west" else 70
    require(has_settled() and max(failures.values()) <= most, f"{name}: after {course}, users fail {failures} %")
    moves = " ".join(f"{share}%" if share else plane for plane, share in course[1:])
    print(f"ok     {name:23} settled after {settled - began:.0f} s; moves: {moves}; at most {max(failures.values())} % of one kind fail")


def robots(cluster, users):
    began, users.has_robots = time.monotonic(), True
    time.sleep(60)
    users.has_robots = False
    failures, news = users.failures_since(began), cluster.events("shift", "switchover") + [it for it in cluster.events("alarm") if "users-fail" in it]
    require(not news and not any(failures[kind] for kind in WEB), f"crawlers and scanners have caused {news}, and failures of {failures} %")
    # nginx lets each crawler make one of its four requests a second.
    require(failures["crawler"] > 50, f"retries have taken the crawlers around the limiter: {failures}")
    print(f"ok     crawlers and scanners   no page and no move; nginx held back {failures['crawler']} % of the crawlers' requests")


def prove(processes, binary):
    planes = {name: Plane(processes, name) for name in HOSTS}
    east = planes["east"]
    east.gitea(*"admin user create --username ann --email ann@git.test --random-password --must-change-password=false".split())
    token = east.gitea(*"admin user generate-access-token --username ann --scopes all --raw".split()).split()[-1]
    created = fetch((east.host, GITEA_PORT), USERS[0], "POST /api/v1/user/repos", token, {"name": "notes", "auto_init": True})
    require(created == 201, f"Gitea has not created the repository: {created}")
    users = Users(token)
    for name in *STRIKES, "robots":
        (processes.dir / name).mkdir()
        with Processes(processes.dir / name) as own:
            cluster = start_cluster(own, binary)
            began, users.group = time.monotonic(), STRIKES[name].group if name in STRIKES else "web"
            time.sleep(15)
            require(not any(users.failures_since(began + 2).values()), f"users fail before {name}: {users.failures_since(began)}")
            if name in STRIKES:
                strike(cluster, planes, users, name)
            else:
                robots(cluster, users)
            users.group = None
        for plane in planes.values():
            plane.set(Fault())
