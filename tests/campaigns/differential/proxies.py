"""Starts Biplane, nginx and HAProxy with equivalent settings.

Each case has a loopback address of its own, with a listener and a plane for each proxy. So no case
inherits a pooled connection from another, and a request needs no label to be attributed.
"""
import contextlib
import os
import socket
import sys

from pyharness.clients import fetch
from pyharness.cluster import Cluster
from pyharness.processes import Processes
from pyharness.steps import until

PROXIES = ("Biplane", "nginx", "HAProxy")
# The process id keeps simultaneous runs apart.
NETWORK = f"127.{1 + os.getpid() % 250}"
CONTROL = f"{NETWORK}.250.1"
MEMBER, API, DNS, ADMIN, UNUSED = range(15_500, 15_505)
FIRST_LISTENER, FIRST_PLANE = 15_510, 15_520


def host(number):
    return f"{NETWORK}.{number // 250}.{number % 250 + 1}"


def listener(proxy, number):
    return host(number), FIRST_LISTENER + PROXIES.index(proxy)


def plane(proxy, number):
    return host(number), FIRST_PLANE + PROXIES.index(proxy)


def joined(address):
    return "{}:{}".format(*address)


def cluster_file(cases):
    text = f"""cluster = "differential"
        planes = {{ east.site = "east", west.site = "west" }}
        members.a = {{ id = 1, site = "east", member = "{CONTROL}:{MEMBER}", api = "{CONTROL}:{API}", dns = "{CONTROL}:{DNS}" }}
        services.web.endpoints = {{ east = "{CONTROL}:{API}", west = "{CONTROL}:{UNUSED}" }}
        services.web.checks.port = {{ kind = "tcp", interval = "1m" }}
        groups.shop = {{ services = ["web"], mode = "observe", both_planes_write = true }}\n"""
    for n in range(len(cases)):
        upstream = f'{{ east = "{joined(plane("Biplane", n))}", west = "{CONTROL}:{UNUSED}" }}'
        text += f'routes.case{n} = {{ group = "shop", upstream = {upstream} }}\n'
    return text


def gateway_file(cases):
    text = f"""admin = "{CONTROL}:{ADMIN}"
        connections = 4000
        connect_timeout = "10s"\n"""
    for n in range(len(cases)):
        text += f'[[listen]]\naddress = "{joined(listener("Biplane", n))}"\nmode = "http"\nroute = "case{n}"\n'
    return text


def nginx_file(cases, work):
    """Sets what a gateway does by default: streaming, keep-alive, upgrades and the forwarding headers."""
    servers = "".join(
        f"""upstream case{n} {{ server {joined(plane("nginx", n))}; keepalive 2; }}
            server {{ listen {joined(listener("nginx", n))} {"http2" if case.is_http2 else ""};
                      location / {{ proxy_pass http://case{n}; }} }}\n"""
        for n, case in enumerate(cases)
    )
    temporary = "".join(f"{kind}_temp_path {work}/temp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    return f"""daemon off; master_process off; pid {work}/nginx.pid; error_log stderr info;
        events {{ worker_connections 4000; }}
        http {{
            access_log off; {temporary}
            client_max_body_size 0; proxy_buffering off; proxy_request_buffering off; proxy_http_version 1.1;
            map $http_upgrade $upgrading {{ "" ""; default upgrade; }}
            proxy_set_header Upgrade $http_upgrade;
            proxy_set_header Connection $upgrading;
            proxy_set_header Host $http_host;
            proxy_set_header X-Forwarded-For $remote_addr;
            proxy_set_header X-Forwarded-Host "";
            proxy_set_header X-Real-IP "";
            proxy_set_header Forwarded "";
            proxy_set_header X-Forwarded-Proto http;
            proxy_pass_header Server;
            proxy_pass_header Date;
            {servers}
        }}"""


def haproxy_file(cases):
    text = """global
            nbthread 1
            maxconn 1000
        defaults
            mode http
            timeout connect 10s
            timeout client 1m
            timeout server 1m
            option forwardfor\n"""
    for n, case in enumerate(cases):
        text += f"""listen case{n}
            bind {joined(listener("HAProxy", n))} {"proto h2" if case.is_http2 else ""}
            http-request del-header X-Forwarded -m beg
            http-request del-header X-Real-IP
            http-request del-header Forwarded
            http-request set-header X-Forwarded-Proto http
            server east {joined(plane("HAProxy", n))}\n"""
    return text


def are_ready(cases):
    try:
        for proxy in PROXIES:
            socket.create_connection(listener(proxy, len(cases) - 1), timeout=5).close()
    except OSError:
        return False
    fetch(CONTROL, ADMIN, "/readyz")
    return True


@contextlib.contextmanager
def running(binary, cases, work):
    def check_alive():
        for name, process in processes.started.items():
            log = processes.log(name)
            if process.poll() is not None or "panicked at" in log:
                sys.exit(f"{name} has ended or panicked:\n{log[max(0, log.find('panicked at')):][:3000]}")

    (work / "nginx.conf").write_text(nginx_file(cases, work))
    (work / "haproxy.cfg").write_text(haproxy_file(cases))
    with Processes(work) as processes:
        cluster = Cluster(processes, binary, cluster_file(cases))
        cluster.write_settings("edge", gateway_file(cases))
        cluster.start("controller", "a")
        processes.start("nginx", "nginx", "-e", "stderr", "-c", work / "nginx.conf")
        processes.start("haproxy", "haproxy", "-db", "-f", "haproxy.cfg")
        cluster.start("gateway", "edge")
        until("the proxies", lambda: check_alive() or are_ready(cases))
        yield
        check_alive()
