"""PostgreSQL's commits reach the standby only after the files that were written before them."""

import concurrent.futures
import re
import time

from losses import has_guarantee
from pyharness.sites import OTHER
from pyharness.steps import require, until

FILES = "/var/lib/gitea"
FILES_PORT = 7471
SECONDS = 10
RULE = "iptables -t mangle -S POSTROUTING | grep -o 'dport.*NFQUEUE'"
TOUCH = f"\\shell touch {FILES}/upload"
WRITER = f"systemd-run --quiet --unit writer bash -c 'while sleep 0.01; do echo $RANDOM > {FILES}/busy; done'"


def sql(deployment, site, statement):
    return deployment.on(site, f'runuser -u postgres -- psql -XqAt -c "{statement}" 2>/dev/null').strip()


def prepare(deployment):
    site = deployment.planes()["app"]
    sql(deployment, site, "CREATE TABLE IF NOT EXISTS uploads (name text)")
    until("the guarantee", lambda: has_guarantee(deployment))
    return site


def releases(deployment, site):
    """Counts the withdrawals that the controllers have recorded."""
    return deployment.on(site, "journalctl --sync; journalctl -o cat -u biplane-database-agent").count("no failover relies on the standby")


def row_waits_for_its_file(deployment):
    """No file can be copied. So the standby may get the row only once no failover can happen by itself."""
    site = prepare(deployment)
    deployment.on(site, "iptables -t mangle -F")
    until("the rule to return after a reload of the firewall", lambda: deployment.on(site, RULE))
    until("the guarantee", lambda: has_guarantee(deployment))
    before = releases(deployment, site)
    deployment.cut_link(FILES_PORT)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deployment.on(site, f"touch {FILES}/upload")
        commit = pool.submit(sql, deployment, site, "INSERT INTO uploads VALUES ('upload')")
        until("the row", lambda: sql(deployment, OTHER[site], "SELECT name FROM uploads WHERE name = 'upload'"), every=0.05)
        require(releases(deployment, site) > before, "a failover would have the row without its file")
        commit.result()
    deployment.heal()
    until("the guarantee to return", lambda: has_guarantee(deployment))
    deployment.settle()
    print("ok     a row waits for its file, until the guarantee is withdrawn")


def row_waits_for_the_agent(deployment):
    """The application outlives an agent that is killed, and nothing copies its files meanwhile."""
    site = prepare(deployment)
    until("the rule", lambda: deployment.on(site, RULE))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deployment.on(site, "systemctl kill --kill-whom=main --signal=STOP biplane-database-agent")
        deployment.on(site, f"touch {FILES}/late")
        commit = pool.submit(sql, deployment, site, "INSERT INTO uploads VALUES ('late')")
        time.sleep(0.3)
        deployment.on(site, "systemctl kill --kill-whom=main --signal=KILL biplane-database-agent")
        commit.result()
    until("the row", lambda: sql(deployment, OTHER[site], "SELECT name FROM uploads WHERE name = 'late'"))
    deployment.settle()
    require(deployment.planes()["app"] == site, "the group has moved")
    print("ok     the next agent lets the rows pass that have waited")


def commit_ms(deployment, site, clients, before=""):
    script = f"{before}\nINSERT INTO uploads VALUES ('bench');"
    output = deployment.on(site, f"pgbench=$(ls /usr/lib/postgresql/*/bin/pgbench); cat > /tmp/script <<'END'\n{script}\nEND\n"
                           f"PGUSER=biplane PGPASSWORD=$(cat /etc/biplane/db.password) $pgbench -h 127.0.0.1 -nr -f /tmp/script -c {clients} -T {SECONDS} postgres")
    return float(re.search(r"([\d.]+) +\d+ +INSERT", output)[1])


def bulk_seconds(deployment, site):
    began = time.monotonic()
    sql(deployment, site, "INSERT INTO uploads SELECT repeat('x', 1000) FROM generate_series(1, 5000)")
    return time.monotonic() - began


def measure_once(deployment, label):
    site = prepare(deployment)
    before = releases(deployment, site)
    print(f"{label}: {commit_ms(deployment, site, 1):.0f} ms for a commit while no file changes")
    print(f"{label}: {commit_ms(deployment, site, 1, TOUCH):.0f} ms after a write to a file")
    deployment.on(site, WRITER)
    print(f"{label}: {commit_ms(deployment, site, 16):.0f} ms for 16 clients, while a file changes all the time")
    print(f"{label}: {', '.join(f'{bulk_seconds(deployment, site):.2f}' for _ in range(3))} s for 5 MB of rows meanwhile")
    deployment.on(site, "systemctl stop writer")
    print(f"{label}: {releases(deployment, site) - before} withdrawals")


def measure(deployment):
    """With a time in `max_loss` for the files, commits do not wait for them."""
    measure_once(deployment, "default")
    row_waits_for_its_file(deployment)
    row_waits_for_the_agent(deployment)
    deployment.shell("""sed -i '/^engine = "files"/a max_loss = "1m"' prod/cluster.toml""")
    deployment.biplane("config apply prod/cluster.toml --yes")
    deployment.settle()
    measure_once(deployment, "files may lose 1m")
    return True
