"""The changelog's steps for the users of 0.4.0. Each function gets a lab of its own, and the program of that release."""

import shlex
from pathlib import Path

from pyharness.sites import OTHER, PLANES
from pyharness.steps import require, run, until
from scenarios import digest, expect, expect_same

REPOSITORY = Path(__file__).resolve().parents[3]
RELEASE = "18fb335a"


def upgrade_and_back(lab, old):
    """`old` is a release that copies with rsync. It runs the controllers throughout."""
    lab.on("east", "cd /srv/app; mkdir log; echo 1 | tee document log/east; echo 'echo start >> /srv/starts' > /etc/on-start")
    lab.on("west", "mkdir -p /srv/app/log; echo 1 > /srv/app/log/west")
    lab.configure(store='paths = ["/srv/app"]\nexclude = ["/log/"]', binary=old)
    lab.start_agents(old)
    lab.settle("east")
    lab.copied("east")
    before = digest(lab, "east")
    for site in "west", "east":
        lab.restart_agent(site)
    until("the advice", lambda: f"biplane files move-in {lab.agent_file('east')}" in lab.biplane("ready app", code=1))
    require(lab.on("east", "cat /srv/starts").split() == ["start"], "the upgrade has restarted the application")
    lab.files("east", "move-in")
    expect_same(before, digest(lab, "east"), "the upgrade has changed files")
    lab.settle("east")
    lab.switch("west")
    expect_same(digest(lab, "east", ["/log"]), digest(lab, "west", ["/log"]), "the standby has other files")
    require(lab.on("west", "ls /srv/app/log").split() == ["west"], "west's excluded directory has changed")
    lab.settle("west")
    lab.on("west", "echo 2 > /srv/app/document")

    lab.files("west", "move-out")
    until("the standby to be left alone", lambda: lab.files("east", "move-out"), every=1)
    for site in PLANES:
        lab.restart_agent(site, binary=old)

    def is_copied():
        lab.biplane("database rejoin app --yes", code=None)
        return lab.on("east", "cat /srv/app/document").strip() == "2"

    until("the old release to copy", is_copied, every=1)
    lab.settle("west")
    require(lab.on("east", "ls /srv/app/log").split() == ["east"], "east's excluded directory has changed")


def hooks_become_a_volume(lab, old):
    """The real `btrfs-hooks` copies a subvolume. A second mount of the other host's disk takes the place of SSH."""
    script = lab.dir / "btrfs-hooks"
    script.write_text(run("git", "-C", REPOSITORY, "show", f"{RELEASE}:config/btrfs-hooks"))
    script.chmod(0o755)
    for site in PLANES:
        run("truncate", "-s", "300M", lab.dir / site / "pool")
        run("mkfs.btrfs", "-q", lab.dir / site / "pool")
    for site in PLANES:
        lab.on(site, f"""mkdir -p /srv/app /srv/other; mount -o loop {lab.dir}/{site}/pool /srv/app
            mount -o loop {lab.dir}/{OTHER[site]}/pool /srv/other; echo "OTHER='sh /etc/other' PAUSE=0.5" > /etc/btrfs.env
            echo 'sh -c "cd /srv/other${{1#cd /srv/app}}"' > /etc/other; setsid -f python3 -m http.server 22 >/dev/null 2>&1""")
    lab.on("west", "echo standby > /srv/app/role")
    lab.on("east", """cd /srv/app; btrfs -q subvolume create live; echo 'primary first' > role; echo 1 > live/document
        chown -R app:app live""")
    lab.configure(store='paths = ["/srv/app/live"]', in_cluster='max_loss = "1m"', binary=old)
    cluster, agents = (lab.dir / "cluster.toml").read_text(), {it: lab.agent_file(it).read_text() for it in PLANES}

    def apply(text):
        (lab.dir / "cluster.toml").write_text(text)
        until("the configuration", lambda: lab.biplane(f"config apply {lab.dir}/cluster.toml --yes"), 20)

    apply(cluster.replace('engine = "files"', 'engine = "hooks"').replace(":7471", ":22"))
    hooks = "".join(f'{it} = ["{script}", "/etc/btrfs.env"]\n' for it in ("state", "activate", "deactivate", "fence", "follow"))
    for site in PLANES:
        lab.agent_file(site).write_text(agents[site].partition('engine = "files"')[0] + f'engine = "hooks"\ngroup = "app"\n{hooks}')
    lab.start_agents(old)
    lab.start("send", *lab.enter("east"), script, "/etc/btrfs.env", "send")
    lab.settle("east")
    for site in "west", "east":
        lab.restart_agent(site)
    lab.settle("east")

    lab.on("east", "pkill -f '^/bin/sh .*btrfs.env send'")
    apply(cluster)
    for site in "west", "east":
        lab.agent_file(site).write_text(agents[site])
        lab.restart_agent(site)
    # Like a script, this does not wait for the agent that it has just restarted.
    lab.files("east", "move-in")
    lab.settle("east")
    lab.switch("west")
    require(lab.on("west", "cd /srv/app/live; cat document; stat -c %U document").split() == ["1", "app"], "the standby has other files")


def package_refuses(lab, _old):
    """The package refuses an upgrade that would end the copies."""

    def upgrade(agent, code):
        lab.on("east", f"echo {shlex.quote(agent)} > /etc/biplane/agent.toml")
        return lab.on("east", f"sh {REPOSITORY}/config/package/debian/preinst upgrade 0.4.0 2>&1", code=code)

    unit, script = "/etc/systemd/system/send.service", "/usr/share/biplane/btrfs-hooks"
    lab.on("east", "mkdir -p /etc/biplane /etc/systemd/system")
    upgrade(f'engine = "files"\n# {script}', code=0)
    expect(upgrade(f'state = ["{script}"]', code=1), "/etc/biplane/agent.toml")
    lab.on("east", f"echo 'ExecStart={script} /etc/biplane/btrfs.env send' > {unit}")
    expect(upgrade('state = ["/usr/local/bin/btrfs-hooks"]', code=1), unit)
    # The program `modprobe` would find the module of this machine's kernel.
    lab.on("east", f"""rm {unit}; echo ext4 > /run/filesystems; mount --bind /run/filesystems /proc/filesystems
        for it in $(type -aP modprobe); do mount --bind /bin/false $it; done""")
    expect(upgrade('engine = "files"', code=1), "no Btrfs")
    upgrade('engine = "postgresql"', code=0)


ALL = {it.__name__.replace("_", "-"): it for it in (upgrade_and_back, hooks_become_a_volume, package_refuses)}
