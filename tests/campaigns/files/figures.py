"""Measures what the engine costs: by the size of the tree, and under a database that only commits."""

import os
import re
import statistics
import subprocess
import time

from application import POSTGRESQL
from pyharness.sites import OTHER, PLANES
from pyharness.steps import require, until

FILL = """python3 -c 'import os
for number in range({count}):
    if number % 1000 == 0: os.makedirs(directory := f"/srv/app/{{number // 1000}}")
    with open(f"{{directory}}/{{number}}", "w") as file: file.write(str(number) * 20)'; sync"""
CHANGE = "for n in $(seq 0 9); do echo {mark} > /srv/app/$n/${{n}}001; done"
# It waits on the standby for the tenth file. A standby's directory shows a new copy only once a second, so it looks into the copies.
ARRIVAL = """python3 -c 'import glob, time
def has(path):
    try: return open(path).read().strip() == "{mark}"
    except OSError: return False
def arrived():
    copies = sorted(glob.glob("/run/biplane-volumes/volume-*/copies/*"))
    if not copies: return all(has(f"/srv/app/{{n}}/{{n}}001") for n in range(10))
    import os
    return not os.access(copies[-1], os.W_OK) and all(has(f"{{copies[-1]}}/files/srv/app/{{n}}/{{n}}001") for n in range(10))
while not arrived(): time.sleep(0.01)
print(time.time())'"""
STAMP = "date +%s.%N > {dir}/witness/{name}"


def processor_seconds(lab, site):
    """Returns the time of the agent, its guard, and their programs."""
    stats = lab.on(site, "for it in $(pgrep -f '^[^ ]* agent |^[^ ]*(rsync|btrfs) '); do cat /proc/$it/stat || true; done")
    # The agent was started from outside its host, so it has no parent there.
    require(any(it.rpartition(")")[2].split()[1] == "0" for it in stats.splitlines()), f"the agent of {site} is not among: {stats}")
    return sum(int(it) for line in stats.splitlines() for it in line.rpartition(")")[2].split()[11:15]) / os.sysconf("SC_CLK_TCK")


def scale(lab, count, binary, samples):
    """`binary` may be a release that copies with rsync."""
    has_volume = binary == lab.binary
    lab.on("east", FILL.format(count=count))
    lab.on("west", "mkdir /srv/app")
    for site in PLANES:
        for name in "start", "stop":
            lab.on(site, f"echo '{STAMP.format(dir=lab.dir, name=name)}' > /etc/on-{name}")
    # The limits that the manual of 0.4.0 advises for such a tree.
    minutes = 1 if has_volume else max(1, count // 200_000)
    lab.configure(in_cluster=f'max_loss = "{minutes}m"\nwithin = "{45 * minutes}s"', binary=binary)
    lab.start_agents(binary)
    until("the application", lambda: lab.runs_on("east") and lab.has("east", "test -e /run/runs"))
    if has_volume:
        said = subprocess.run([*lab.enter("east"), binary, "files", "move-in", lab.agent_file("east")], capture_output=True, check=True)
        print("      ", " ".join(said.stdout.decode().split()))
    began = time.monotonic()
    active = lab.settle("east", seconds=1800)
    print(f"       ready {time.monotonic() - began:.0f} s later")

    lags, copies = [], []
    for _ in range(samples):
        time.sleep(1.3)
        mark = time.time_ns()
        arrival = subprocess.Popen([*lab.enter("west"), "bash", "-c", ARRIVAL.format(mark=mark)], stdout=subprocess.PIPE)
        changed = float(lab.on("east", CHANGE.format(mark=mark) + "; date +%s.%N"))
        lags.append(float(arrival.communicate()[0]) - changed)
        copies.append(until("the time of a copy", lambda: lab.group()["database"]["stores"][0].get("copy_ms"), 300) / 1000)
    time.sleep(5)
    began, used = time.monotonic(), [processor_seconds(lab, it) for it in PLANES]
    time.sleep(30 * minutes)
    load = [100 * (processor_seconds(lab, site) - before) / (time.monotonic() - began) for site, before in zip(PLANES, used, strict=True)]

    pauses = []
    for number in range(max(1, samples // 3)):
        if number:
            active = lab.settle(OTHER[active], seconds=1800)
        lab.on(active, f"echo '{CHANGE.format(mark=time.time_ns())}' >> /etc/on-stop")
        lab.biplane(f"switch app --to {OTHER[active]} --wait 280")
        stop, start = (float((lab.dir / "witness" / it).read_text()) for it in ("stop", "start"))
        pauses.append(start - stop)
    print(
        f"ok     {count} files, {'this build' if has_volume else 'the old release'}: lag {statistics.median(lags):.2f} s "
        f"(at most {max(lags):.2f}); from the stop to the start in a planned move {statistics.median(pauses):.2f} s "
        f"(at most {max(pauses):.2f}); a copy {statistics.median(copies):.2f} s; idle {load[0]:.1f} and {load[1]:.1f} % of a core"
    )


def mebibytes_written(lab):
    """Returns what the active host's disk has taken so far."""
    return int(lab.on("east", "cat /sys/class/block/$(basename $(findmnt -no SOURCE /srv))/stat").split()[6]) / 2048


def bench(lab, data, seconds, report=lambda: ""):
    """Runs pgbench with four clients on a new server with default settings, and prints each part's rate."""
    as_app = f"setpriv --reuid app --regid app --clear-groups env PGHOST=/run/app PGDATABASE=postgres PATH={POSTGRESQL}:/usr/bin"
    lab.on("east", f"""install -d -o app /run/app {data}; {as_app} initdb {data} >/dev/null
        {as_app} pg_ctl -D {data} -o '-k /run/app -c listen_addresses=' -l /run/app/log start >/dev/null; {as_app} pgbench -qis 20 2>/dev/null""")
    parts, rates = max(1, seconds // 280 + (seconds % 280 > 0)), []
    for _ in range(parts):
        before = mebibytes_written(lab)
        said = lab.on("east", f"{as_app} pgbench --no-vacuum -c 4 -j 2 -T {seconds // parts}")
        rates.append(float(re.search(r"tps = ([\d.]+)", said)[1]))
        written = (mebibytes_written(lab) - before) / (seconds // parts)
        print(f"       {data}: {rates[-1]:.0f} a second, {written:.0f} MiB/s to the disk{report()}")
    size = int(lab.on("east", f"{as_app} pg_ctl -D {data} stop >/dev/null; du -sm {data}").split()[0])
    return f"{statistics.mean(rates):.0f} transactions a second, {size} MiB of files"


def pgbench(lab, seconds, plain_seconds):
    print(f"ok     on the plain disk, {plain_seconds} s: {bench(lab, '/srv/plain', plain_seconds)}")
    lab.on("east", "rm -r /srv/plain")
    lab.configure(in_cluster="")
    lab.start_agents()
    lab.settle("east")
    before = lab.bytes_to("west")

    def report():
        used = [int(lab.on(it, "df -m --output=used /srv/app | tail -1")) for it in PLANES]
        images = [int(lab.on(it, "stat -c %s /run/biplane-volumes/own-*/*.img")) >> 20 for it in PLANES]
        store = lab.group()["database"]["stores"][0]
        timing = f"a copy {store.get('copy_ms')} ms, lag {store.get('lag_ms')} ms"
        return f"; {used} MiB used in images of {images}; {(lab.bytes_to('west') - before) >> 20} MiB sent; {timing}"

    print(f"ok     in the volume, {seconds} s: {bench(lab, '/srv/app/data', seconds, report)}")
