"""Moves a real application as one, while its users write. Then its site is lost, and returns."""

import collections
import concurrent.futures
import itertools
import json
import shutil
import statistics
import time
from dataclasses import dataclass
from pathlib import Path

import commits
import long_run
import losses
import pauses
import stores
from application_users import GiteaUsers, WikiUsers, WordPressUsers
from deployment import NAME, guide_blocks
from hosts import ADDRESS, SITE_OF
from pyharness.sites import OTHER, PLANES
from pyharness.steps import ROOT, require, until


@dataclass(frozen=True)
class Application:
    users: type
    unit: str
    program: str
    # The page with the steps that differ from the production guide's.
    steps: Path | None = None


APPLICATIONS = {
    "gitea": Application(GiteaUsers, "gitea", "gitea"),
    "mediawiki": Application(WikiUsers, "php8.2-fpm", "php-fpm8.2", Path(__file__).with_name("mediawiki.md")),
    "gitea-sqlite": Application(GiteaUsers, "gitea", "gitea", Path(__file__).with_name("gitea-sqlite.md")),
    "wordpress": Application(WordPressUsers, "php8.2-fpm", "/usr/bin/mariadb", Path(__file__).with_name("wordpress.md")),
}

AGENT = "biplane-database-agent"
# Both hosts log to the backups' disk.
JOB = r"""printf '%s\n' [Timer] 'OnCalendar=*:*:0/2' AccuracySec=50ms > /etc/systemd/system/job.timer
cat > /etc/systemd/system/job.service <<'END'
[Unit]
StartLimitIntervalSec=0
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'echo "$$(date +%%s) %H" >> /mnt/backups/jobs'
END
"""


def install(deployment, application):
    shutil.copy(shutil.which("gitea"), deployment.dir)
    return deployment.install("--units job.timer", application.steps, before_agents=JOB)


def hosts_that_run(deployment, unit):
    return [site for site in PLANES if deployment.on(site, f"systemctl is-active {unit}", code=None).strip() == "active"]


def expect_nothing_amiss(users, what):
    users.rest()
    missing = users.missing()
    require(not users.errors and not missing, f"{what}: {len(users.errors)} failed: {users.errors[:8]}; missing: {missing[:8]}")


def planned_moves(deployment, users, moves):
    users.are_acting.set()
    took = []
    for _ in range(moves):
        time.sleep(3)
        began = time.time()
        deployment.biplane(f"switch app --to {OTHER[deployment.planes()['app']]}")
        took.append(time.time() - began)
        deployment.settle()
    expect_nothing_amiss(users, "planned moves")
    runs = [line.split() for line in (deployment.dir / "backups/jobs").read_text().splitlines()]
    # A job begins within its slot of two seconds, unless its host is busy. Only another host's run would be a second one.
    twice = [slot for slot, count in collections.Counter(slot for slot, _ in {(int(at) // 2, host) for at, host in runs}).items() if count > 1]
    changes = len(list(itertools.groupby(host for _, host in runs))) - 1
    require(not twice and moves <= changes <= moves + 2, f"the job ran twice at {twice}, and changed its host {changes} times")
    print(f"ok     {moves} planned moves of {statistics.median(took):.1f} s: {len(users.writes)} acts, none failed or lost, longest {users.longest_wait:.1f} s; {len(runs)} jobs")


def restarts(deployment, application):
    active = deployment.planes()["app"]
    moves = len(deployment.get("/v1/switchovers"))
    deployment.on(OTHER[active], f"systemctl start {application.unit} job.timer job.service")
    deployment.on(active, f"systemctl restart {application.unit}")
    process = deployment.on(active, f"systemctl show -p MainPID {application.unit}")
    for site in PLANES:
        deployment.on(site, "systemctl restart biplane-database-agent")
    time.sleep(8)
    deployment.settle()
    require(hosts_that_run(deployment, application.unit) == hosts_that_run(deployment, "job.timer") == [active], "the units must run only on the active plane")
    require(deployment.on(active, f"systemctl show -p MainPID {application.unit}") == process, "the agent's restart has stopped the application")
    require(len(deployment.get("/v1/switchovers")) == moves, "a restart has moved the group")
    print("ok     restarts of the application and of the agents move nobody, and the standby starts nothing")


def site_loss(deployment, users):
    losses.prove(deployment, users, 1)
    status = " ".join(deployment.biplane("status", code=None).split())
    require("moved to" in status and "may have lost" not in status, f"the status must name the failover, and no loss: {status}")
    hint = deployment.shell("biplane --dir prod status db 2>&1", code=1)
    require("biplane status app" in hint, f"the status of a database does not name its group: {hint}")


def shutdown(deployment, users):
    """Nobody has announced it."""
    site = deployment.planes()["app"]
    users.are_acting.set()
    time.sleep(2)
    deployment.on(site, "systemctl --no-block exit", code=None)
    deployment.wait(site)
    move = deployment.get("/v1/switchovers")[0]
    require(deployment.planes()["app"] == OTHER[site] and move["kind"] == "planned", f"the host has not handed over: {move}")
    users.rest()
    require(not users.missing(), f"the shutdown has lost {users.missing()}")
    print(f"ok     {site} hands over before it shuts down: nothing is lost, and {len(users.errors)} actions failed")
    users.errors = []
    deployment.boot(site)
    deployment.settle()


def written_elsewhere(deployment):
    """The job opens its file only for a moment."""
    site, change = deployment.planes()["app"], "/etc/systemd/system/job.service.d/elsewhere.conf"
    deployment.on(site, f"printf '[Service]\\nExecStart=/bin/sh -c \"date > /srv/report; sleep 0.5\"\\n' > {change}; systemctl daemon-reload")
    until("`ready` to name the file", lambda: 'outside = ["/srv"]' in " ".join(deployment.biplane("ready app", code=1).split()))
    deployment.on(site, f"rm {change}; systemctl daemon-reload; sleep 1; rm /srv/report")
    deployment.settle()
    print("ok     a file that the application writes outside its volume fails `ready`")


def journey(deployment):
    """Follows the page about journeys, and lets the standby's Gitea lose its repositories."""
    deployment.switch("app", "east")
    create, *rest = guide_blocks(ROOT / "docs/guides/drill-journeys.md")
    deployment.follow([create])
    (deployment.dir / "drill.token").write_text(deployment.on("east", "cat drill.token"))
    for site in SITE_OF.values():
        for file in "drill.token", "web-ca.crt":
            deployment.put(site, deployment.dir / file, "/root")
        # The hosts have neither a resolver nor the test's authority.
        deployment.on(site, f"echo {ADDRESS['west']} {NAME} >> /etc/hosts; cat web-ca.crt >> /etc/ssl/certs/ca-certificates.crt")
    deployment.follow(rest)
    hide = "/etc/systemd/system/gitea.service.d/hide.conf"
    deployment.on("west", f"printf '[Service]\\nTemporaryFileSystem=/var/lib/gitea/data/gitea-repositories/drill\\n' > {hide}; systemctl daemon-reload")
    deployment.settle()
    require("journey" in deployment.biplane("drill start app --stay 5s", code=1), "the drill must name the journey")
    deployment.on("west", f"rm {hide}; systemctl daemon-reload")
    require("drill" in deployment.biplane("ready app", code=1), "`ready` must name the failed drill")
    print("ok     a journey passes, and fails on a standby that lacks its repository")


def broken_standby(deployment, users):
    """The standby's application cannot start, and then its volume is lost."""
    standby, broken = OTHER[deployment.planes()["app"]], "/etc/systemd/system/gitea.service.d/broken.conf"
    deployment.on(standby, f"printf '[Service]\\nExecStartPre=/bin/false\\n' > {broken}; systemctl daemon-reload")
    users.are_acting.set()
    before = deployment.biplane("events").splitlines()
    deployment.biplane("switch app", code=1)
    expect_nothing_amiss(users, "a move that returns")
    events = "\n".join(it for it in deployment.biplane("events").splitlines() if it not in before)
    require("path-broken" not in events, f"a move that returns must not page:\n{events}")
    require("keeps crashing" in " ".join(deployment.biplane("ready app", code=1).split()), "`ready` must name the failed start")
    lose = "rm /run/biplane-volumes/own-*/*.img; umount /var/lib/gitea /run/biplane-volumes/volume-*"
    deployment.on(standby, f"rm {broken}; systemctl daemon-reload; systemctl stop {AGENT}; {lose}; systemctl start {AGENT}")
    until("the alarm about the volume", lambda: any("not mounted" in it["text"] for it in deployment.get("/v1/alarms")))
    deployment.on(standby, "biplane files discard /etc/biplane/agent.toml volume")
    until("a move", lambda: deployment.biplane(f"switch app --to {standby}"), every=3)
    deployment.settle()
    expect_nothing_amiss(users, "a lost volume")
    print("ok     a move returns from a standby that cannot start, and a lost volume is filled again")


def out_and_in(deployment, users):
    """Each of the two commands stops the application for its last changes."""
    before = deployment.biplane("events").splitlines()
    users.are_acting.set()
    for action in "move-out", "move-in":
        time.sleep(2)
        deployment.biplane(f"files {action} app")
    time.sleep(2)
    expect_nothing_amiss(users, "a move out of the volume and back")
    events = "\n".join(it for it in deployment.biplane("events").splitlines() if it not in before)
    require("path-broken" not in events, f"the stop must not page:\n{events}")
    print("ok     users wait while the files move out of the volume and in again")


def slow_upload(deployment, users):
    """The upload lasts 9 s, so it is still running when the prechecks have passed."""
    comment = json.dumps({"body": "x" * 9_000})
    with concurrent.futures.ThreadPoolExecutor() as threads:
        upload = threads.submit(users.api, "repos/ann/work/issues/1/comments", "--limit-rate", "1k", "--json", comment)
        deployment.biplane("switch app")
    upload.result()
    deployment.settle()
    print("ok     a slow upload ends before the application stops")


def deploy(deployment, users):
    deployment.follow(guide_blocks(ROOT / "docs/guides/applications.md"))
    deployment.settle()
    expect_nothing_amiss(users, "a new version")
    print("ok     a new version is deployed as the manual says")


def stop_without_guarantee(deployment):
    """Such a primary needs no lease, so no guard would stop it."""
    site = deployment.planes()["app"]
    deployment.on(OTHER[site], "systemctl stop biplane-database-agent")
    until("the guarantee to end", lambda: not losses.has_guarantee(deployment))
    time.sleep(2)
    deployment.on(site, "systemctl stop biplane-database-agent")
    until("the application to stop", lambda: not deployment.on(site, "pgrep -x 'gitea|postgres'", code=None), seconds=30)
    print("ok     a stop of the agent also stops a primary without a guarantee")


def prove(deployment, name, moves, words):
    application, is_quick = APPLICATIONS[name], words == ["quick"]
    if words == ["hooks"]:
        stores.hooks(deployment)
        return True
    if words == ["commits"]:
        return commits.measure(deployment)
    users = application.users(deployment)
    if words[:1] == ["long"]:
        return long_run.prove(deployment, users, int(*words[1:] or [7200]))
    if words[:1] == ["losses"]:
        return losses.prove(deployment, users, moves, *words[1:])
    if words == ["pauses"]:
        return pauses.measure(deployment, users, moves)
    planned_moves(deployment, users, moves)
    restarts(deployment, application)
    shutdown(deployment, users)
    written_elsewhere(deployment)
    site_loss(deployment, users)
    if name == "gitea":
        commits.row_waits_for_its_file(deployment)
        if not is_quick:
            slow_upload(deployment, users)
            broken_standby(deployment, users)
            deploy(deployment, users)
        journey(deployment)
        out_and_in(deployment, users)
        stop_without_guarantee(deployment)
    return True
