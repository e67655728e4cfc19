"""A Patroni cluster with its own etcd on each plane, set up as docs/guides/patroni.md says."""

import json

import postgresql
from postgresql import ACCESS, AS_POSTGRES, PARAMETERS, PASSWORD, PORT, SCHEMA
from pyharness.processes import inside
from pyharness.sites import ADDRESS, PLANES
from pyharness.steps import run, until

API_PORT, ETCD_PORT, ETCD_PEER_PORT = 8008, 2379, 2380
QUICK_RECONNECT = {"wal_retrieve_retry_interval": "500ms"}
PRE_PROMOTE = """sh -c 'curl -s -m 20 http://127.0.0.1:7470/may-act/orders | grep -Eq "phase.:.(starting|acting)"'"""


class Members(postgresql.Servers):
    """One Patroni member on each plane."""

    def start_etcd(self, site, members):
        """Starts a site's member of the etcd cluster that spans the sites `members`."""
        peers = {member: f"http://{ADDRESS[member]}:{ETCD_PEER_PORT}" for member in members}
        clients = f"http://{ADDRESS[site]}:{ETCD_PORT}"
        self.sites.start(
            f"etcd-{site}", "etcd", "--name", site, "--data-dir", f"etcd-{site}",
            "--listen-client-urls", clients, "--advertise-client-urls", clients,
            "--listen-peer-urls", peers[site], "--initial-advertise-peer-urls", peers[site],
            "--initial-cluster", ",".join(f"{member}={url}" for member, url in peers.items()),
            site=site,
        )

    def write_settings(self, plane, scope, dynamic, etcd=None):
        home, address = self.home(plane), self.sites.address[plane]
        settings = {
            "scope": scope,
            "name": plane,
            "etcd3": {"host": f"{etcd or address}:{ETCD_PORT}"},
            "restapi": {"listen": f"0.0.0.0:{API_PORT}", "connect_address": f"{address}:{API_PORT}"},
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "initdb": ["no-sync", "data-checksums"],
                "dcs": {"postgresql": {"use_pg_rewind": True, "parameters": PARAMETERS | QUICK_RECONNECT}, **dynamic},
            },
            "postgresql": {
                "listen": f"0.0.0.0:{PORT}",
                "connect_address": f"{address}:{PORT}",
                "use_unix_socket": True,
                "data_dir": f"{home}/data",
                "bin_dir": str(postgresql.programs()),
                "pgpass": f"{home}/pgpass",
                "parameters": {"unix_socket_directories": str(home)},
                "basebackup": {"checkpoint": "fast"},
                "pg_hba": ACCESS,
                "authentication": {
                    "superuser": {"username": "postgres", "password": PASSWORD},
                    "replication": {"username": "replicator", "password": PASSWORD},
                },
            },
        }
        # JSON is also YAML.
        (home / "patroni.yml").write_text(json.dumps(settings, indent=1))

    def start_patroni(self, plane):
        self.sites.start(f"patroni-{plane}", *AS_POSTGRES, "patroni", self.home(plane) / "patroni.yml", site=plane)

    def start_both(self):
        self.start_patroni("east")
        until("Patroni on east", lambda: self.query("east", "SELECT 1 FROM pg_roles WHERE rolname = 'replicator'"), 240)
        self.query("east", SCHEMA)
        self.start_patroni("west")
        until("the schema on west", lambda: self.query("west", "SELECT count(*) FROM orders"), 240)


class Engine(Members):
    name = "patroni"

    def create(self):
        follows_east = {"standby_cluster": {"host": ADDRESS["east"], "port": PORT}}
        for plane, dynamic in (("east", {}), ("west", follows_east)):
            self.start_etcd(plane, [plane])
            self.write_settings(plane, f"orders-{plane}", {"loop_wait": 2, **dynamic})
        self.start_both()
        self.query("east", f"CREATE ROLE biplane LOGIN SUPERUSER PASSWORD '{PASSWORD}'")
        for plane in PLANES:
            self.ask_agents(plane)

    def ask_agents(self, member):
        edit = ["patronictl", "-c", self.home(member) / "patroni.yml", "edit-config", "--force", "--apply", "-"]
        run(*inside(member), *edit, input=json.dumps({"postgresql": {"pre_promote": PRE_PROMOTE}}))

    def boot(self, plane):
        self.start_etcd(plane, [plane])
        self.start_patroni(plane)

    def agent_keys(self, plane):
        return f"""login = {{ user = "biplane", password = {{ file = "{self.password_file}" }} }}
api = ["http://127.0.0.1:{API_PORT}"]
config = "{self.home(plane)}/patroni.yml"
"""
