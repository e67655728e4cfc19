"""usage: PYTHONPATH=tests python3 -B tests/campaigns/upgrade/record.py OLD_BINARY

Writes tests/data/released with the binary of commit 6d0a95c. The three archives are stages in the life of one cluster. Each
holds the cluster file, the data directories, and in answers.json what the API answered last. None holds a key or certificate.
"""

import hashlib
import json
import signal
import sys
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import AGENTS, API, HERE, Lab, say
from pyharness.namespaces import isolate
from pyharness.steps import Failed, require, until

LISTS = "status routes switchovers drills shifts evacuations asks alarms tokens events months config config/1 audit/head"
# With this many entries, the log has been compacted three times, and some entries follow the last
# snapshot.
LONG_ENTRIES = 11_400


def answers_at_rest(cluster):
    """Returns the API's responses, or False if the log grows in the next few seconds."""
    before = cluster.api("/v1/audit/head")
    answers = {f"/v1/{name}": cluster.api(f"/v1/{name}") for name in LISTS.split()}
    time.sleep(7)
    return all(cluster.api("/v1/audit/head", member) == before for member in API) and answers


def save(cluster, name, by):
    """Stops the cluster with a signal and writes an archive."""
    answers = until("the log to rest", lambda: answers_at_rest(cluster))
    cluster.stop(*cluster.processes.started, by=by)
    (cluster.dir / "answers.json").write_text(json.dumps(answers, indent=1))
    listening = [service.listener.getsockname() for service in [*cluster.web, *cluster.mail.values()]]
    (cluster.dir / "services.txt").write_text("".join(f"{host}:{port}\n" for host, port in listening))
    files = [cluster.dir / file for file in ["cluster.toml", "answers.json", "services.txt"]]
    files += [file for file in cluster.dir.glob("[abc]/data/**/*") if file.is_file() and file.suffix != ".journal"]
    # Journals hardly compress, so only the first segments of one member are kept.
    files += sorted(cluster.dir.glob("a/data/journal/*.journal"))[: 1 if name == "long" else 3]
    path = HERE.parents[1] / "data" / "released" / f"{name}.tar.xz"
    with tarfile.open(path, "w:xz", preset=8) as archive:
        for file in sorted(files):
            require(bytes(cluster.dir) not in file.read_bytes(), f"{file} holds a local path")
            entry = tarfile.TarInfo(str(file.relative_to(cluster.dir)))
            entry.size, entry.mode = file.stat().st_size, 0o600
            with open(file, "rb") as content:
                archive.addfile(entry, content)
    say(f"{path.name}: {answers['/v1/audit/head']['index']} entries, {path.stat().st_size} bytes")


def operate(cluster):
    """Creates records of many kinds. Leaves a freeze, a drain, an alarm and an approval request in
    force.
    """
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
    cluster.command("undrain", "east")
    cluster.command("switch", "mail", "--to", "east", "--forced", "--reason", "in a hurry")
    cluster.switch("shop")
    cluster.break_mail()
    cluster.command("freeze", "db", "--reason", "stocktaking")
    cluster.command("drain", "east", "--reason", "new cables")


def write_entries(cluster, member):
    with cluster.connect("127.0.0.1", API[member]) as connection:
        for number in range(10):
            cluster.request(connection, "/v1/groups/spare/freeze", {"on": number % 2 == 0})


def fill_log(cluster):
    with ThreadPoolExecutor(12) as pool:
        while (status := until("a leader", lambda: cluster.api("/v1/status")))["applied"] < LONG_ENTRIES:
            try:
                list(pool.map(write_entries, [cluster] * 12, [status["leader"]] * 12))
            except Failed as error:
                say(f"at entry {status['applied']}: {error}")


def record(binary):
    with Lab(binary) as cluster:
        for member in API:
            with open(cluster.dir / member / "node.toml", "a") as settings:
                settings.write(f"audit_mib = 1\njournal_mib = {int(member == 'a')}\n")
        cluster.start_serving(binary, *API)
        save(cluster, "fresh", signal.SIGTERM)

        cluster.start_serving(binary, *API, *AGENTS, "edge-1")
        operate(cluster)
        until("a checkpoint in the journal", lambda: len(list(cluster.dir.glob("a/data/journal/*"))) >= 3, 180)
        save(cluster, "busy", signal.SIGKILL)

        cluster.start_serving(binary, *API, *AGENTS, "edge-1")
        fill_log(cluster)
        cluster.change_configuration(refresh=180)
        save(cluster, "long", signal.SIGKILL)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    isolate()
    record(Path(sys.argv[1]).resolve())
