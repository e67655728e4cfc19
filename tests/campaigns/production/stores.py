"""Adds Valkey to Gitea's group, as a further store."""

import shutil
import time

from faults import power_loss
from hosts import ADDRESS
from pyharness.sites import OTHER, PLANES
from pyharness.steps import ROOT, require, until


def add_store(deployment, name, port, script, hooks, more=""):
    for site in PLANES:
        deployment.on(site, "mkdir -p /usr/share/biplane")
        deployment.put(site, ROOT / f"config/{script}-hooks", "/usr/share/biplane")
        keys = "".join(f'{it} = ["/usr/share/biplane/{script}-hooks", "/etc/biplane/{script}.env"]\n' for it in hooks.split())
        deployment.on(site, f'cat >> /etc/biplane/agent.toml <<END\n[databases.{name}]\nengine = "hooks"\ngroup = "app"\n{keys}END')
    endpoints = ", ".join(f'{site} = "{ADDRESS[site]}:{port}"' for site in PLANES)
    with open(deployment.dir / "prod/cluster.toml", "a") as file:
        file.write(f'[databases.{name}]\nengine = "hooks"\ngroup = "app"\nendpoints = {{ {endpoints} }}\n{more}')


def start_valkey(deployment):
    server, client = (shutil.which(f"valkey-{it}") for it in ("server", "cli"))
    for site in PLANES:
        deployment.on(site, f"""echo "CLI={client} KILL='systemctl kill -s KILL valkey'" > /etc/biplane/valkey.env
            printf '%s\\n' [Service] 'ExecStart={server} --dir /var/tmp --protected-mode no --replicaof 127.0.0.1 0 --repl-diskless-sync-delay 0' \\
                [Install] WantedBy=multi-user.target > /etc/systemd/system/valkey.service; systemctl enable --now valkey""")
    until("Valkey", lambda: deployment.on("east", f"{client} REPLICAOF NO ONE"))
    add_store(deployment, "queue", 6379, "valkey", "state activate deactivate fence follow mark")
    return client


def hooks(deployment):
    client = start_valkey(deployment)
    deployment.biplane("config apply prod/cluster.toml --yes")
    for site in PLANES:
        deployment.on(site, "systemctl restart biplane-database-agent")
    deployment.settle()

    def write(site, text):
        deployment.on(site, f"echo {text} > /var/lib/gitea/note; {client} -e SET note {text}")

    def read(site):
        return deployment.on(site, f"cat /var/lib/gitea/note; {client} GET note").split()

    for site in "east", "west":
        write(site, site)
        deployment.switch("app", OTHER[site])
        require(read(OTHER[site]) == [site, site], f"the move from {site} has lost a write")
    write("east", "late")
    time.sleep(10)
    with power_loss(deployment, "east"):
        until("the failover", lambda: deployment.planes()["app"] == "west")
        require(read("west") == ["late", "late"], "the failover has lost more than `max_loss`")
    print("ok     Valkey moves and fails over with the application")
