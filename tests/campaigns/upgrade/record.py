"""usage: PYTHONPATH=tests python3 -B tests/campaigns/upgrade/record.py COMMIT [STAGE...]

Writes tests/data/released/COMMIT/STAGE.tar.xz with the program of a released commit.

  fresh       a new cluster, stopped cleanly
  moving      records of many kinds and no snapshot; all processes are killed while an exclusive group moves
  compacted   a snapshot and a log after it; killed. With a backup, if the release has them
  unfinished  run under the previous release's ruleset; killed. For the first release, the third controller never started
  restored    restored from a store of the first release, which gives a ruleset that no release has; killed

The first three are stages in the life of one cluster. Each archive holds the cluster file, the data directories and the files of
agents and gateways, in answers.json what the API answered last, and in state.backup the state that a released program rebuilds
from the store of controller `a`. A gateway's routes are valid only with its ca.crt. No archive holds a key.
"""

import hashlib
import json
import re
import shutil
import signal
import sys
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor

from lab import AGENTS, API, HERE, Lab, other, say
from pyharness.namespaces import isolate
from pyharness.steps import Failed, require, run, until

RELEASES = ["6d0a95c", "1e29183", "ede3ff92", "9c50c772", "18fb335a"]
LISTS = "status routes switchovers drills shifts evacuations asks alarms tokens events months config config/1 audit/head"
# With this many entries, the log has been compacted, and some entries follow the snapshot.
LONG_ENTRIES = 4_500
OTHERS = [*AGENTS, "edge-1"]


def program(commit):
    return run(HERE / "build-released", commit).strip()


def answers(cluster):
    return {f"/v1/{name}": cluster.api(f"/v1/{name}") for name in LISTS.split()}


def answers_at_rest(cluster):
    """Returns the API's responses, or False if an event follows in the next few seconds. The log may grow by ticks."""
    found = answers(cluster)
    time.sleep(7)
    return cluster.api("/v1/events") == found["/v1/events"] and found


def recover(cluster, binary, out):
    """Recovers a copy of the store of `a` as the cluster `out`. Returns the backup of the state that it has rebuilt."""
    copy = cluster.processes.dir / "survivor"
    shutil.rmtree(copy, ignore_errors=True)
    shutil.rmtree(out, ignore_errors=True)
    shutil.copytree(cluster.dir / "a/data", copy)
    # Under ruleset 1, a store has no text of its configuration.
    changed = cluster.processes.dir / "changed.toml"
    active = changed if changed.exists() else cluster.dir / "cluster.toml"
    known = ["--authority", cluster.dir, "--cluster-file", active, "--routes", "backup"]
    run(binary, "recover", out, "--from", copy, "--lost", "b,c", "--by", "operator", *known)
    return copy / "recovered.backup"


def save(cluster, commit, stage, by, last_answers=None):
    """Stops the cluster with a signal and writes an archive."""
    last_answers = last_answers or until("the cluster to rest", lambda: answers_at_rest(cluster))
    cluster.stop(*cluster.processes.started, by=by)
    (cluster.dir / "answers.json").write_text(json.dumps(last_answers, indent=1))
    listening = [service.listener.getsockname() for service in [*cluster.web, *cluster.mail.values()]]
    (cluster.dir / "services.txt").write_text("".join(f"{host}:{port}\n" for host, port in listening))
    # The first release cannot rebuild a state without running, so the second does it.
    rebuilder = program(RELEASES[max(1, RELEASES.index(commit))])
    shutil.copy(recover(cluster, rebuilder, cluster.processes.dir / "recovered"), cluster.dir / "state.backup")
    files = [cluster.dir / file for file in ["cluster.toml", "answers.json", "services.txt", "ca.crt"]]
    files += [*cluster.dir.glob("*.backup"), *(cluster.dir / f"{name}.toml" for name in OTHERS)]
    files += [file for file in cluster.dir.glob("[abc]/data/**/*") if file.suffix != ".journal"]
    files += [file for name in OTHERS for file in cluster.processes.dir.glob(f"{name}/**/*")]
    # Journals hardly compress, so only the first segment of one controller is kept.
    files += sorted(cluster.dir.glob("a/data/journal/*.journal"))[: int(stage == "fresh")]
    path = HERE.parents[1] / "data/released" / commit / f"{stage}.tar.xz"
    path.parent.mkdir(exist_ok=True)
    with tarfile.open(path, "w:xz", preset=8) as archive:
        for file in sorted(file for file in files if file.is_file()):
            require(bytes(cluster.processes.dir) not in file.read_bytes(), f"{file} holds a local path")
            root = cluster.dir if file.is_relative_to(cluster.dir) else cluster.processes.dir
            entry = tarfile.TarInfo(str(file.relative_to(root)))
            entry.size, entry.mode = file.stat().st_size, 0o600
            with open(file, "rb") as content:
                archive.addfile(entry, content)
    status = last_answers["/v1/status"]
    say(f"{commit}/{path.name}: ruleset {status['ruleset']}, {status['applied']} entries, {path.stat().st_size} bytes")


def operate(cluster):
    """Creates records of many kinds. Leaves a freeze, an exclusion, an alarm and an approval request in force."""
    cluster.switch("shop")
    cluster.switch("db")
    cluster.command("drill", "start", "shop", "--kind", "outage", "--stay", "1s", "--reason", "practice")
    cluster.command("shift", "start", "shop", "--no-wait")
    cluster.command("shift", "abort")
    cluster.fail_over_mail()
    cluster.change_configuration(refresh=120)
    for name in ["valid", "revoked"]:
        digest = hashlib.sha256(f"test-token-{name}".encode()).hexdigest()
        cluster.api("/v1/tokens", body={"name": name, "role": "viewer", "hash": digest})
    cluster.command("token", "revoke", "revoked")
    cluster.command("token", "create", "scoped", "--role", "operator", "--group", "shop", "--days", "1")
    cluster.switch("mail")
    cluster.command("evacuate", "east", "--reason", "power work")
    # Every release knows these two commands by their first names.
    cluster.command("undrain", "east")
    cluster.command("switch", "mail", "--to", "east", "--forced", "--reason", "in a hurry")
    cluster.switch("shop")
    cluster.switch("db")
    cluster.break_mail()
    cluster.command("freeze", "shop", "--reason", "stocktaking")
    cluster.command("drain", "east", "--reason", "new cables")


def write_entries(cluster, member):
    with cluster.connect("127.0.0.1", API[member]) as connection:
        for number in range(10):
            cluster.request(connection, "/v1/groups/spare/freeze", {"on": number % 2 == 0})


def fill_log(cluster):
    with ThreadPoolExecutor(3) as pool:
        while (status := until("a leader", lambda: cluster.api("/v1/status")))["applied"] < LONG_ENTRIES:
            try:
                list(pool.map(write_entries, [cluster] * 3, [status["leader"]] * 3))
            except Failed as error:
                say(f"at entry {status['applied']}: {error}")


def keep_files_small(cluster):
    for member in API:
        with open(cluster.dir / member / "node.toml", "a") as settings:
            settings.write(f"audit_mib = 1\njournal_mib = {int(member == 'a')}\n")


def record_life(commit):
    binary = program(commit)
    with Lab(binary) as cluster:
        keep_files_small(cluster)
        cluster.start_serving(binary, *API, *OTHERS)
        save(cluster, commit, "fresh", signal.SIGTERM)

        cluster.start_serving(binary, *API, *OTHERS)
        operate(cluster)
        target = other(cluster.group("db")["plane"])
        until("db to be free to move", lambda: cluster.command("switch", "db", "--to", target, "--dry-run"))
        # The move cannot end while the target's agent stands still.
        cluster.processes.started[f"db-{target}"].send_signal(signal.SIGSTOP)
        cluster.command("switch", "db", "--to", target, "--no-wait")
        until("the source to have stopped", lambda: cluster.api("/v1/switchovers/last")["state"] == "activating", every=0.1)
        save(cluster, commit, "moving", signal.SIGKILL, answers(cluster))

        cluster.start_serving(binary, *API, *OTHERS)
        until("the move to end", lambda: not cluster.group("db").get("switchover"))
        fill_log(cluster)
        cluster.change_configuration(refresh=180)
        if commit != RELEASES[0]:
            cluster.command("backup", cluster.dir / "cluster.backup")
        save(cluster, commit, "compacted", signal.SIGKILL)


def record_without_third_controller(commit):
    binary = program(commit)
    # An exclusive group would need a ruleset that only all three controllers put in force.
    with Lab(binary, re.sub(r"^db = .*\n|\[services\.db\]\n.*\n.*\n", "", (HERE / "cluster.toml").read_text(), flags=re.M)) as cluster:
        keep_files_small(cluster)
        cluster.start_serving(binary, "a", "b", "edge-1")
        cluster.switch("shop")
        cluster.switch("shop")
        cluster.command("freeze", "mail", "--reason", "stocktaking")
        save(cluster, commit, "unfinished", signal.SIGKILL)


def record_unfinished(commit):
    if commit == RELEASES[0]:
        return record_without_third_controller(commit)
    previous = program(RELEASES[RELEASES.index(commit) - 1])
    with Lab(previous) as cluster:
        keep_files_small(cluster)
        cluster.start_serving(previous, *API, *OTHERS)
        cluster.stop(*cluster.processes.started)
        cluster.binary = program(commit)
        cluster.start_serving(cluster.binary, *API, *OTHERS)
        operate(cluster)
        save(cluster, commit, "unfinished", signal.SIGKILL)


def record_restored(commit):
    first = program(RELEASES[0])
    with Lab(first) as cluster:
        cluster.start_serving(first, *API, *OTHERS)
        cluster.stop(*cluster.processes.started)
        cluster.binary, restored = program(commit), cluster.dir / "restored"
        recover(cluster, cluster.binary, restored)
        cluster.adopt(restored)
        keep_files_small(cluster)
        cluster.start_serving(cluster.binary, *API)
        cluster.certify_fenced("db", "west", "the old controllers are off")
        cluster.start_serving(cluster.binary, *OTHERS)
        until("db to start", lambda: not cluster.group("db").get("switchover"))
        cluster.command("thaw", "--all")
        cluster.switch("shop")
        cluster.switch("db")
        cluster.fail_over_mail()
        cluster.switch("shop")
        save(cluster, commit, "restored", signal.SIGKILL)


if __name__ == "__main__":
    stages = {"fresh": record_life, "moving": record_life, "compacted": record_life, "unfinished": record_unfinished}
    chosen = sys.argv[2:] or list(stages)
    stages["restored"] = record_restored
    if len(sys.argv) < 2 or sys.argv[1] not in RELEASES or not set(chosen) <= set(stages):
        sys.exit(__doc__)
    isolate()
    for record in dict.fromkeys(stages[name] for name in chosen):
        record(sys.argv[1])
