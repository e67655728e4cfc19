"""Adds further stores to Gitea's group: a large tree, Valkey, and a subvolume of Btrfs."""

import shutil
import time

from faults import power_loss
from hosts import ADDRESS
from pyharness.sites import OTHER, PLANES
from pyharness.steps import ROOT, require, run, until

FILL = """cd /var/lib/gitea; python3 -c 'import os
for number in range({count}):
    if number % 1000 == 0: os.makedirs(directory := f"tree/{{number // 1000}}")
    with open(f"{{directory}}/{{number}}", "w") as file: file.write(str(number) * 20)'"""
AGENT = "/sys/fs/cgroup/system.slice/biplane-database-agent.service"


def files_of(deployment):
    return next(it for it in deployment.get("/v1/status")["groups"][0]["database"]["stores"] if it["name"] == "files")


def processor_seconds(deployment, site):
    return int(deployment.on(site, f"head -1 {AGENT}/cpu.stat").split()[1]) / 1e6


def megabytes(deployment, site):
    """Returns the resident memory of the agent, its guard and its rsyncs."""
    statuses = deployment.on(site, f"for it in $(cat $(find {AGENT} -name cgroup.procs)); do grep -s RssAnon /proc/$it/status || true; done")
    return sum(int(line.split()[1]) for line in statuses.splitlines()) / 1024


def measure_tree(deployment, users, count):
    """Beyond 100,000 files, it raises `max_loss` in proportion, as the warning of `status` advises."""
    minutes = max(1, count // 200_000)
    deployment.shell(f"""sed -i 's/^max_loss = "1m"/max_loss = "{minutes}m"\\nwithin = "{45 * minutes}s"/' prod/cluster.toml""")
    deployment.biplane("config apply prod/cluster.toml --yes")
    deployment.on("east", FILL.format(count=count) + "; touch /var/lib/gitea/zz; sync")
    last = f"/var/lib/gitea/tree/{(count - 1) // 1000}/{count - 1}"
    until("the first copy", lambda: deployment.on("west", f"test -e {last}; pgrep rsync || echo ended").strip() == "ended", seconds=1200, every=1)
    deployment.settle()
    began, used, samples = time.time(), [processor_seconds(deployment, it) for it in PLANES], []
    while time.time() - began < 60 + 30 * minutes:
        samples.append((files_of(deployment).get("lag_ms", 0) / 1000, max(megabytes(deployment, it) for it in PLANES)))
        time.sleep(1)
    load = [100 * (processor_seconds(deployment, site) - before) / (time.time() - began) for site, before in zip(PLANES, used)]
    lag, memory = map(max, zip(*samples))
    print(f"       {count} files: a copy takes {files_of(deployment)['copy_ms'] / 1000:.1f} s; lag up to {lag:.0f} s; {load[0]:.0f} and {load[1]:.0f} % of a core; {memory:.0f} MiB")
    warning = next(it for it in deployment.biplane("switch app --dry-run").splitlines() if "users wait" in it)
    print("      ", warning)
    users.are_acting.set()
    deployment.biplane("switch app --to west --no-wait")
    move = lambda: deployment.get("/v1/switchovers")[0]
    until("the move to end", lambda: move()["state"] in ("done", "undone", "stuck"), seconds=150 * minutes, every=1)
    require(move()["state"] == "done", f"the move has not succeeded: {move()}")
    at = {it["step"]: it["wall"] for it in move()["steps"]}
    print(f"       the pause took {(at['verified'] - at['stopping']) / 1000:.0f} s")
    time.sleep(5)
    users.rest()
    require(not users.missing(), f"lost: {users.missing()}")
    require(not users.errors or "requests fail" in warning, f"the dry run has not warned of these failures: {users.errors[:5]}")
    print(f"ok     in a planned move, users waited up to {users.longest_wait:.1f} s, and {len(users.errors)} actions failed")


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


def mount_btrfs(deployment, site):
    """The hosts have no loop devices of their own. The device ends with the mount."""
    device = run("losetup", "--find", "--show", deployment.dir / f"{site}.btrfs").strip()
    try:
        numbers = run("stat", "-c", "%Hr %Lr", device).strip()
        deployment.on(site, f"mkdir -p /srv/app; mknod {device} b {numbers}; mount {device} /srv/app")
    finally:
        run("losetup", "--detach", device)


def start_btrfs(deployment):
    deployment.shell("ssh-keygen -q -N '' -t ed25519 -f id")
    for site in PLANES:
        deployment.shell(f"truncate -s 300M {site}.btrfs; mkfs.btrfs -q {site}.btrfs")
        mount_btrfs(deployment, site)
        deployment.on(site, "mkdir -p .ssh")
        for file in "id", "id.pub":
            deployment.put(site, deployment.dir / file, "/root/.ssh")
        deployment.on(site, f"""cp .ssh/id.pub .ssh/authorized_keys; ssh-keygen -A; systemctl enable --now ssh
            echo "POOL=/srv/app OTHER='ssh -i /root/.ssh/id -o StrictHostKeyChecking=accept-new -o ConnectTimeout=3 root@{ADDRESS[OTHER[site]]}'" > /etc/biplane/btrfs.env
            printf '%s\\n' [Service] 'ExecStart=/usr/share/biplane/btrfs-hooks /etc/biplane/btrfs.env send' > /etc/systemd/system/snapshots.service
            sed -i 's/^units = \\[/&"snapshots", /' /etc/biplane/agent.toml""")
    deployment.on("east", "btrfs subvolume create /srv/app/live && echo 'primary first' > /srv/app/role")
    deployment.on("west", "echo standby > /srv/app/role")
    add_store(deployment, "volume", 22, "btrfs", "state activate deactivate fence follow", 'max_loss = "1m"\n')


def hooks(deployment):
    client = start_valkey(deployment)
    start_btrfs(deployment)
    deployment.biplane("config apply prod/cluster.toml --yes")
    for site in PLANES:
        deployment.on(site, "systemctl restart biplane-database-agent")
    deployment.settle()

    def write(site, text):
        deployment.on(site, f"echo {text} > /srv/app/live/note; {client} -e SET note {text}")

    def read(site):
        return deployment.on(site, f"cat /srv/app/live/note; {client} GET note").split()

    for site in "east", "west":
        write(site, site)
        deployment.switch("app", OTHER[site])
        require(read(OTHER[site]) == [site, site], f"the move from {site} has lost a write")
    write("east", "late")
    time.sleep(10)
    with power_loss(deployment, "east"):
        until("the failover", lambda: deployment.planes()["app"] == "west")
        require(read("west") == ["late", "late"], "the failover has lost more than `max_loss`")
    mount_btrfs(deployment, "east")
    until("the old subvolume", lambda: deployment.rejoin() is not None and deployment.on("east", "cat /srv/app/set-aside/*/note"))
    print("ok     Valkey and a subvolume of Btrfs move and fail over with the application")
