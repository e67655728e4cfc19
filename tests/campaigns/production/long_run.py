"""Keeps a real application running for hours. What Biplane uses must level off, and nobody may be paged.

The journal, the audit log and the backups get low limits. Those of the ledger are fixed, so a second group moves and drills without a pause, and
further groups fill the largest table in the first half of the run.
"""

import collections
import itertools
import threading
import time

from hosts import ADDRESS, SITE_OF
from on_call import Pager
from pyharness.clients import in_background
from pyharness.steps import Failed, require

# The authority's certificates last so many seconds, so the gateways renew theirs every 10 minutes.
CERTIFICATE_SECONDS = 900
# The ledger remembers the idempotency keys of so many switchovers (`OUTCOMES_KEPT`). Memory grows until it has them all.
KEPT_KEYS = 10_000
FILLERS = [f"filler{number}" for number in range(8)]
REPORT_SECONDS = 300
UNITS = {"biplane-controller": "/var/lib/biplane /var/backups/biplane", "biplane-gateway": "/var/lib/biplane-gateway/", "biplane-database-agent": "/var/lib/biplane-agent/"}
# A figure has levelled off if its peak in the last quarter exceeds that of the quarter before by at most a tenth, and this much.
SLACK = {"memory, kB": 2_048, "disk, kB": 1_024, "open files": 10, "log, bytes a sample": 20_000}

MORE_CLUSTER = """
[groups.app.drill]
at = "*/10 * * * *"
stay = "10s"
""" + "".join(
    f"""
[services.{group}]
endpoints = {{ east = "{ADDRESS['east']}:7400", west = "{ADDRESS['west']}:7400" }}
checks.port.kind = "tcp"

[groups.{group}]
services = ["{group}"]
cooldown = "1s"

[zones."gslb.example.com".names."{group}.gslb.example.com"]
group = "{group}"
east = ["{ADDRESS['east']}"]
west = ["{ADDRESS['west']}"]
"""
    for group in ["spare", *FILLERS]
)
MORE_CONTROLLER = r"""sed -i '1i journal_mib = 16\naudit_mib = 2' /etc/biplane/controller.toml
printf '%s\n' [backup] 'directory = "/var/backups/biplane"' 'interval = "1m"' 'keep = 3' >> /etc/biplane/controller.toml"""


class Chores:
    """Repeats what operators do, and counts it."""

    def __init__(self, deployment, end):
        self.deployment, self.end = deployment, end
        self.done, self.errors, self.counting = collections.Counter(), [], threading.Lock()
        self.cooldowns = itertools.count(2)
        pauses = {self.move_spare_group: 0, self.change_configuration: 45, self.renew_controllers: 600}
        self.threads = [in_background(self.repeat, chore, pause) for chore, pause in pauses.items()]
        self.threads += [in_background(self.fill, group) for group in FILLERS]

    def attempt(self, chore, *arguments):
        try:
            chore(*arguments)
            with self.counting:
                self.done[chore.__name__] += 1
        except Failed as error:
            self.errors.append(f"{time.strftime('%T')} {error!s:.400}")
            time.sleep(5)

    def repeat(self, chore, pause):
        while time.time() + pause < self.end:
            time.sleep(pause)
            self.attempt(chore)

    def fill(self, group):
        """Makes a group's share of `KEPT_KEYS` switchovers, spread over the first third of the run."""
        began, share = time.time(), KEPT_KEYS // len(FILLERS)
        for number in range(share):
            time.sleep(max(0, began + (self.end - began) / 3 * number / share - time.time()))
            if time.time() > (began + self.end) / 2:
                return
            self.attempt(self.move_filler, group)

    def move_filler(self, group):
        self.deployment.biplane(f"switch {group}")

    def move_spare_group(self):
        self.deployment.biplane("switch spare")
        for _ in range(2):
            self.deployment.biplane("drill start spare --kind dry-run")

    def change_configuration(self):
        self.deployment.shell(f"""sed -i 's/^cooldown = .*/cooldown = "{next(self.cooldowns)}s"/' prod/cluster.toml""")
        self.deployment.biplane("config apply prod/cluster.toml --yes")

    def renew_controllers(self):
        self.deployment.biplane("certificate renew --authority prod")
        for name, site in SITE_OF.items():
            for file in "member.crt", "member.key":
                self.deployment.put(site, self.deployment.dir / "prod" / name / file, "/root")
            self.deployment.on(site, "cp member.crt member.key /etc/biplane/; rm member.key")


def sample(deployment, logged):
    """Yields each process and figure with its value. `logged` has the size of each log at the last sample."""
    for site, (unit, directories) in itertools.product(SITE_OF.values(), UNITS.items()):
        if site == "third" and unit != "biplane-controller":
            continue
        # A backup takes much memory for a moment. The median of three readings keeps that chance out of the quarters' peaks.
        script = f"""pid=$(systemctl show --value -p MainPID {unit})
            for pause in 2 2 0; do awk '/^RssAnon/ {{ print $2 }}' /proc/$pid/status; sleep $pause; done | sort -n | sed -n 2p
            du -skc {directories} 2>/dev/null | awk 'END {{ print $1 }}'; ls /proc/$pid/fd | wc -l; journalctl -o cat -u {unit} | wc -c"""
        *values, log = map(int, deployment.on(site, script).split())
        process = f"{unit} at {site}"
        yield from zip(((process, figure) for figure in SLACK), [*values, log - logged.get(process, log)])
        logged[process] = log


def moves_of_application(deployment):
    return {it["id"] for it in deployment.get("/v1/switchovers?group=app")}


def levels_off(samples):
    """Prints the peak of each figure in each quarter of the run, and returns whether none still grows."""
    growing = []
    for (process, figure), values in samples.items():
        require(len(values) >= 4, "the run was too short for a reading in each quarter")
        peaks = [max(values[len(values) * n // 4 : len(values) * (n + 1) // 4]) for n in range(4)]
        growing.append(peaks[3] > 1.1 * peaks[2] + SLACK[figure])
        print(f"{'FAILED' if growing[-1] else 'ok':6} {process:32} {figure:20}" + "".join(f"{peak:10,}" for peak in peaks))
    return not any(growing)


def prove(deployment, users, seconds):
    for site in SITE_OF.values():
        deployment.on(site, MORE_CONTROLLER)
    with open(deployment.dir / "prod/cluster.toml", "a") as file:
        file.write(MORE_CLUSTER)
    # This restarts the controllers, and applies the cluster file.
    pager = Pager(deployment)
    deployment.settle()
    # Gitea slows down with thousands of branches.
    users.pause = 5
    users.are_acting.set()
    # The guide's own drill has moved the application before the run.
    earlier_moves = moves_of_application(deployment)
    began, samples, logged, serials, moves = time.time(), collections.defaultdict(list), {}, set(), set()
    chores, next_report = Chores(deployment, began + seconds), began

    def read_figures():
        for key, value in sample(deployment, logged):
            samples[key].append(value)
        serials.add(deployment.shell(f"openssl s_client -connect {ADDRESS['east']}:443 </dev/null 2>/dev/null | openssl x509 -noout -serial"))
        moves.update(moves_of_application(deployment) - earlier_moves)

    while time.time() < began + seconds:
        # A failed reading counts against the run only at its end, after the figures are printed.
        chores.attempt(read_figures)
        if time.time() > next_report:
            next_report += REPORT_SECONDS
            errors = users.errors + chores.errors
            print(f"       {time.time() - began:.0f} s: {len(users.writes)} acts, {len(moves)} moves, {dict(chores.done)}; {len(errors)} errors {errors[-2:]}", flush=True)
        time.sleep(5)
    for thread in chores.threads:
        thread.join()
    users.rest()
    print(f"       {len(users.writes)} acts of users, {len(moves)} moves of the application, {len(serials) - 1} renewals by ACME; {dict(chores.done)}")
    passed = levels_off(samples) & pager.judge(began, [0], f"{seconds} seconds")
    # This comes after the figures, so that a failure of the check does not lose them.
    missing = users.missing()
    require(not users.errors and not missing, f"{len(users.errors)} acts failed: {users.errors[:8]}; missing: {missing[:8]}")
    require(not chores.errors, f"{len(chores.errors)} commands failed: {chores.errors[:8]}")
    for site in SITE_OF.values():
        require("journal cannot be written" not in deployment.on(site, "journalctl -o cat -u biplane-controller"), "`journal_mib` is too low to be tested")
    require(len(serials) > 1 and moves, "the run was too short for a renewal and a scheduled drill")
    require(chores.done["move_filler"] == KEPT_KEYS, "the history must be full after half of the run: make it longer")
    return passed
