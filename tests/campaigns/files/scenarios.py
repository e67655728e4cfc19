"""What an operator does with an application's files, and what can go wrong meanwhile. Each function gets a lab of its own."""

import json
import shlex
import subprocess
import time

from confirmed import confirmed_writes_outlast_their_site
from lab import APPLICATION
from pyharness.sites import PLANES
from pyharness.steps import require, run, until

ODD_TREE = r"""cd /srv/app; mkdir -p invoices projects/alpha log cache/deep tmp 'a b'
for n in $(seq 30); do echo "document $n" > projects/alpha/$n; done
echo 1 > invoices/1; echo old | tee log/east > tmp/upload; echo x > "$(printf 'caf\351')"; echo text > one; ln one two; ln -s one link; mkfifo pipe
truncate -s 300M sparse; echo end >> sparse; echo secret > fixed; echo other > numbered; chown -hR app:app .; chown 963 numbered
setfacl -m u:guest:rwx -m d:g:guest:rx invoices; setfattr -n user.colour -v red one; chmod 4750 one; chattr +i fixed
ln one cache/three"""
DEEP = """python3 -c 'import os
os.chdir("/srv/app")
for _ in range(45): os.makedirs("d" * 200, exist_ok=True); os.chdir("d" * 200)
open("file", "a").write("deep")'"""
# It writes through a mapping until it is stopped, which changes neither size nor, after the first time, any stamp.
MAPPED_WRITER = """import mmap, os, signal, time
stops = []
signal.signal(signal.SIGTERM, lambda *_: stops.append(1))
with open("/srv/app/counter", "r+b") as file, mmap.mmap(file.fileno(), 0) as page:
    count = int(page[:9])
    while not stops:
        count += 1
        page[:9] = b"%09d" % count
        time.sleep(0.01)
open("/srv/stopped-at", "w").write("%09d" % count)"""


def digest(lab, site, without=()):
    lines = lab.on(site, f"python3 -B {APPLICATION} digest /srv/app").splitlines()
    return {it for it in lines if not any(word in it for word in ("/.biplane", "/mark'", *without))}


def expect_same(before, after, what):
    require(before == after, f"{what}: {[it[-200:] for it in sorted(before ^ after)[:6]]}")


def expect(text, *words):
    require(all(it in text for it in words), f"expected {words} in: {text}")


def start(lab, **options):
    lab.configure(**options)
    lab.start_agents()
    lab.settle("east")


def moves_keep_everything(lab):
    """Owners by name, ACLs, attributes, flags, links, holes and paths beyond 4,096 bytes. Excluded directories stay."""
    lab.on("east", ODD_TREE)
    lab.on("west", "mkdir -p /srv/app/cache; echo own > /srv/app/cache/west; chown -R app:app /srv/app")
    local = ("/log/", "/cache/", "/tmp/", "numbered")
    before = digest(lab, "east", local)
    start(lab, store='paths = ["/srv/app"]\nexclude = ["/log/", "cache", "tmp", "*.tmp"]')
    expect_same(before, digest(lab, "east", local), "the move into the volume has changed files")
    require(lab.has("west", "! touch /srv/app/new 2>/dev/null"), "the standby's directory takes writes")
    lab.on("east", "cd /srv/app; echo half > tmp/next")
    lab.copied("east")
    require(not lab.on("west", "ls /srv/app/tmp"), "an excluded directory was copied")
    lab.on("east", """cd /srv/app; python3 -c 'import os; os.rename("tmp/upload", "invoices/upload")'""")
    lab.copied("east")
    expect(lab.on("west", "cat /srv/app/invoices/upload"), "old")
    lab.on("east", f"{DEEP}; cd /srv/app; mv projects/alpha invoices/; cp -p two next; mv next two")
    lab.copied("east")
    lab.on("east", f"{DEEP}; echo later > /srv/app/later")
    lab.copied("east")
    sent = lab.bytes_to("west")
    lab.on("east", f"{DEEP}; touch -r /srv/app/one /run/time; echo next > /srv/app/one; touch -r /run/time /srv/app/one")
    before = digest(lab, "east", local)
    lab.switch("west")
    expect_same(before, digest(lab, "west", local), "the planned move has changed files")
    require(lab.bytes_to("west") - sent < 1 << 20, "a small change has sent much")
    require(lab.has("west", "! rm /srv/app/fixed 2>/dev/null"), "an immutable file has lost its flag")
    own = lab.on("west", "cd /srv/app; ls log cache; stat -c %U log cache/west").split()
    require(own == ["cache:", "west", "log:", "app", "app"], f"west's excluded directories are not its own: {own}")
    lab.on("west", "echo new > /srv/app/log/west; setpriv --reuid guest --regid guest --clear-groups touch /srv/app/invoices/by-acl")
    lab.settle("west")
    before = digest(lab, "west", local)
    lab.switch("east")
    expect_same(before, digest(lab, "east", local), "the move back has changed files")
    require(lab.on("east", "ls /srv/app/log; stat -c %u /srv/app/numbered").split() == ["east", "963"], "east's own files have changed")
    lab.settle("east")
    require(not lab.sets("diverged"), "a planned move has set files aside")

    lab.on("east", "echo half > /srv/app/tmp/last")
    before = digest(lab, "east")
    expect(lab.biplane("files move-out app --plane west", code=1), "active plane first")
    lab.biplane("files move-out app")
    expect_same(before, digest(lab, "east"), "the move out of the volume has changed files")
    until("`ready` to fail", lambda: "move-in" in lab.biplane("ready app", code=1))
    lab.biplane("files discard app volume --plane east")
    for it in lab.sets("original"):
        lab.biplane(f"files discard app {it['id']}")
    require(lab.has("east", "! mountpoint -q /srv/app && ! ls /srv/app/.biplane/* 2>/dev/null"), "something of the volume is left")


def sets_come_back(lab):
    """A returning host keeps what only it had. A restore changes nothing that exists, and a roll-back undoes an encryption."""
    lab.on("east", "cd /srv/app; mkdir invoices; for n in $(seq 40); do echo plain $n > invoices/$n; done; echo 1 | tee journal sent db")
    lab.on("east", "mkdir /srv/app/tmp; echo half > /srv/app/tmp/upload")
    start(lab, store='paths = ["/srv/app"]\nexclude = ["/tmp/"]')
    lab.copied("east")
    lab.cut_link(7471)
    lab.on("east", "cd /srv/app; echo only east >> journal; echo late | tee invoices/late db-journal; sync -f .")
    lab.lose("east")
    lab.on("west", "cd /srv/app; chmod 700 invoices; rm sent; head -c 6M /dev/urandom > video")
    # The rejoin is interrupted, and must not cost the only copy.
    with lab.throttled("east", "16mbit"):
        lab.power_on("east")
        until("the first copy", lambda: lab.has("east", "pgrep -x btrfs >/dev/null"), every=0.05)
        lab.restart_agent("east", "KILL")
    lab.settle("west")
    [diverged] = until("the set", lambda: [it for it in lab.sets("diverged") if it["count"]])
    require(diverged["files"] == ["/srv/app/db-journal", "/srv/app/invoices/late", "/srv/app/journal"], f"the set: {diverged}")
    until("the alarm", lambda: any("set aside 3 file" in it["text"] for it in lab.get("/v1/alarms")))
    expect(lab.biplane("files restore app"), "1 file(s) are back", "/srv/app/journal", "/srv/app/db-journal")
    after = lab.on("west", "cd /srv/app; stat -c %a invoices; cat invoices/late journal; ls db-journal sent 2>/dev/null || true").split()
    require(after == ["700", "late", "1"], f"the restore has changed or brought back too much: {after}")
    expect(lab.on("east", f"cat {diverged['directory']}/srv/app/journal"), "only east")
    lab.files("east", "discard", diverged["id"])
    until("the alarm to end", lambda: not any("set aside" in it["text"] for it in lab.get("/v1/alarms")))

    lab.copied("west")
    before = digest(lab, "west")
    time.sleep(2.5)
    lab.on("west", "cd /srv/app/invoices; python3 -c 'for n in range(1, 31): open(str(n), \"w\").write(\"cipher\")'; rm 3[1-9]")
    lab.copied("west")
    past = max((it for it in lab.sets("past") if it.get("count")), key=lambda it: it["id"])["id"]
    expect(lab.biplane(f"files restore app {past} --only /srv/app/invoices/31"), "1 file(s) are back")
    expect(lab.biplane(f"files restore app {past} --only /srv/app/invoces", code=1), "nothing to restore at /srv/app/invoces")
    undo = lab.biplane(f"files roll-back app {past}").split()[-1]
    expect_same(before, digest(lab, "west"), "the roll-back is not exact")
    until("the application", lambda: lab.has("west", "test -e /run/runs"))
    lab.copied("west")
    expect_same(before, digest(lab, "east"), "the standby lacks the roll-back")
    lab.files("west", "roll-back", undo)
    expect(lab.on("west", "cat /srv/app/invoices/1"), "cipher")
    expect(lab.biplane("files restore app 2001", code=1), "no host that answers has a set")


def running_application_moves_in(lab):
    """The store is as 0.4.0 leaves it. Power fails in the move, which is then repeated while a mapped file is written."""
    old_set = "/srv/app/.biplane/set-aside/2026-12-01T10:00:00.000Z"
    lab.on("east", f"""mkdir -p /srv/agent/databases/app/store-files {old_set}; echo kept > {old_set}/upload; cd /srv/app
        echo '{{"paths": {{"/srv/app": {{}}}}}}' > /srv/agent/databases/app/store-files/files.json
        printf %09d 0 > counter; head -c 100M /dev/urandom > large; mkdir many; (cd many; touch $(seq 3000)); sync
        echo {shlex.quote(MAPPED_WRITER)} > /etc/writer.py
        echo 'cp /srv/app/counter /srv/started-at; setsid -f python3 /etc/writer.py' > /etc/on-start
        echo 'pkill -f writer.py; while pgrep -f writer.py >/dev/null; do sleep 0.02; done' > /etc/on-stop""")
    lab.on("west", "mkdir /srv/app; echo stale > /srv/app/counter")
    lab.configure()
    lab.start_agents()
    until("the advice", lambda: f"biplane files move-in {lab.agent_file('east')}" in lab.biplane("ready app", code=1))
    until("the application", lambda: lab.has("east", "test -e /run/runs"))
    before = digest(lab, "east", ["counter"])

    lab.on("east", "fallocate -l 1200M /srv/junk")
    expect(lab.files("east", "move-in", code=1), "the files need", "left")
    lab.on("east", "rm /srv/junk; cd /srv/app/many; setsid -f sleep 4321 >/dev/null 2>&1")
    expect(lab.files("east", "move-in", code=1), "sleep", "nothing has moved")
    container = "unshare --mount sh -c 'mount --bind /srv/app/many /mnt; exec sleep 4321'"
    lab.on("east", f"pkill -xf 'sleep 4321'; setsid -f {container} >/dev/null 2>&1")
    expect(lab.files("east", "move-in", code=1), "also mounted at /mnt")
    lab.on("east", "pkill -f '^sleep 4321'")
    until("the application", lambda: lab.has("east", "test -e /run/runs"))
    moving = subprocess.Popen([*lab.enter("east"), lab.binary, "files", "move-in", lab.agent_file("east")], stderr=subprocess.PIPE)
    next(it for it in moving.stderr if b"stopping the application" in it)
    lab.lose_power("east")
    moving.wait()
    lab.power_on("east")
    until("the application", lambda: lab.runs_on("east") and lab.has("east", "test -e /run/runs"))
    expect_same(before, digest(lab, "east", ["counter"]), "the power loss has changed files")

    lab.on("east", "rm -f /srv/stopped-at /srv/started-at")
    lab.biplane("files move-in app")
    counts = until("the application", lambda: lab.on("east", "cat /srv/stopped-at; echo; cat /srv/started-at")).split()
    require(counts[0] == counts[1], f"the application stopped at {counts[0]}, and went on from {counts[1]}")
    expect_same(before, digest(lab, "east", ["counter"]), "the move has changed files")
    lab.settle("east")
    until("the originals", lambda: len(lab.sets("original")) == 2)
    originals = {it["plane"]: it["directory"] for it in lab.sets("original")}
    require(lab.has("east", f"cmp {originals['east']}/large /srv/app/large"), "east's original is gone")
    expect(lab.on("west", f"cat {originals['west']}/counter"), "stale")
    expect(lab.files("east", "restore"), "1 file(s) are back")
    expect(lab.on("east", "cat /srv/app/upload"), "kept")

    # Without its volume, nothing starts and nothing can be written.
    lab.lose_power("west")
    lab.on("east", "echo 'cd /srv/app; chattr -i .; mv .biplane .away; chattr +i .' > /etc/on-boot; sync")
    lab.lose_power("east")
    lab.power_on("east")
    until("the reason", lambda: "the volume is not mounted" in lab.server("east").get("note", ""))
    time.sleep(3)
    require(lab.has("east", "! test -e /run/runs && ! touch /srv/app/new 2>/dev/null"), "the application runs without its volume")
    lab.on("east", "cd /srv/app; chattr -i .; mv .away .biplane; chattr +i .")
    until("the application", lambda: lab.has("east", "test -e /run/runs && test -e /srv/app/large"))


def lose_power_in(lab, site, action, *rest, asked=None):
    """Power fails just after the application has stopped, while the command replaces its files. Returns the command."""
    stopped = lab.dir / "witness" / action
    lab.on(site, f"echo 'touch {stopped}' > /etc/on-stop")
    words = [*lab.enter(asked or site), lab.binary, "files", action, lab.agent_file(asked or site), *rest]
    command = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    until("the stop", lambda: stopped.exists() or command.poll() is not None, every=0.005)
    require(stopped.exists(), f"{action} has ended early: {stopped.exists() or command.communicate()[0]}")
    lab.lose_power(site)
    return command


def power_fails_while_files_are_replaced(lab):
    """After a roll-back, a move out and a move in that were each cut short, the files are those of one moment."""
    lab.on("east", "cd /srv/app; mkdir many; for n in $(seq 3000); do echo plain > many/$n; done")
    start(lab)
    lab.copied("east")
    plain = digest(lab, "east")
    time.sleep(2.5)
    lab.on("east", "cd /srv/app; mv many gone; rm gone/1??; sync -f .")
    lab.copied("east")
    changed = digest(lab, "east")
    past = max((it for it in lab.sets("past") if it.get("count")), key=lambda it: it["id"])["id"]
    rolling = lose_power_in(lab, "east", "roll-back", past, asked="west")
    until("the failover", lambda: lab.runs_on("west") and lab.has("west", "test -e /run/runs"))
    before = digest(lab, "west")
    require(before in (plain, changed), "the standby has a part of the roll-back")
    lab.power_on("east")
    rolling.communicate()
    lab.settle("west")
    expect_same(before, digest(lab, "east"), "the returned host has other files")

    lab.lose_power("east")
    for action in "move-out", "move-in":
        lab.on("west", f"echo {action} > /srv/app/last; sync")
        before = digest(lab, "west")
        lose_power_in(lab, "west", action).communicate()
        lab.power_on("west")
        until("the application", lambda: lab.runs_on("west") and lab.has("west", "test -e /run/runs"))
        expect_same(before, digest(lab, "west"), f"the power loss in {action} has changed files")
        lab.files("west", action)
        expect_same(before, digest(lab, "west"), f"the repeated {action} has changed files")
    lab.power_on("east")
    lab.settle("west")


def snapshots_never_fill_the_active_host(lab):
    """The standby goes away during a copy, whose parent keeps data that the application then deletes."""
    start(lab, in_cluster='max_loss = "1m"')
    lab.on("east", "head -c 750M /dev/zero > /srv/app/first")
    lab.copied("east")
    with lab.throttled("west", "16mbit"):
        lab.on("east", "head -c 30M /dev/urandom > /run/movie; cp /run/movie /srv/app/")
        until("a long copy", lambda: "of a large copy" in lab.server("east").get("note", ""))
        lab.filter("add rule ip faults cuts tcp dport 7471 reject with tcp reset")
    until("the copies to fail", lambda: "the last copy failed" in lab.server("east").get("note", ""))
    lab.on("east", "cd /srv/app; rm first movie; for n in $(seq 75); do head -c 10M /dev/zero > next-$n; sleep 0.2; done")
    lab.on("east", "rm /srv/app/next-??")
    lab.heal()
    lab.copied("east")
    expect_same(digest(lab, "east"), digest(lab, "west"), "the standby has not caught up")


def image_gives_room_back(lab):
    """Something else fills the host's disk. Power fails just after the image has shrunk."""
    lab.on("east", "head -c 20M /dev/urandom > /srv/app/movie")
    start(lab)
    # An image keeps the room for a move in until ten minutes have passed, or its agent restarts.
    lab.restart_agent("east")
    lab.settle("east")
    size = "stat -c %s /run/biplane-volumes/own-*/*.img"
    before, large = digest(lab, "east"), int(lab.on("east", size))
    lab.on("east", "fallocate -l $(($(df --output=avail /srv | tail -1) - 20000))K /srv/junk")
    until("the image to shrink", lambda: int(lab.on("east", size)) < large - (100 << 20), every=0.02)
    lab.lose_power("east")
    lab.power_on("east")
    until("the volume", lambda: lab.has("east", "test -e /srv/app/movie"))
    expect_same(before, digest(lab, "east"), "the smaller image has other files")


def nothing_is_promised_beyond_the_copy(lab):
    """A link, a mount and a subvolume each fail `ready`, until the line of the advice includes or accepts them. A path can leave again."""
    start(lab)
    lab.on("east", "mkdir /srv/uploads /srv/app/videos; echo photo > /srv/uploads/1; ln -s /usr/share /srv/app/software")
    lab.copied("east")
    lab.biplane("ready app")
    lab.on("east", "cd /srv/app; ln -s ../uploads uploads; mount -t tmpfs tmpfs videos; echo film > videos/1; btrfs -q subvolume create own")
    lines = ('paths = ["/srv/app", "/srv/uploads"]', 'outside = ["/srv/app/videos"]', 'outside = ["/srv/app/own"]')
    until("the concerns", lambda: all(it in lab.concerns("east") for it in lines))
    expect(lab.biplane("ready app", code=1), "/srv/app/uploads is a link to /srv/uploads")
    lab.biplane("switch app --to west", code=1)
    for site in PLANES:
        lab.write_agent(site, f'{lines[0]}\noutside = ["/srv/app/videos", "/srv/app/own"]')
        lab.restart_agent(site)
    until("the advice", lambda: "/srv/uploads is not in a volume" in lab.biplane("ready app", code=1))
    lab.biplane("files move-in app")
    lab.settle("east")
    lab.switch("west")
    expect(lab.on("west", "cat /srv/app/uploads/1"), "photo")
    lab.settle("west")
    expect(lab.on("east", "cat /srv/app/videos/1"), "film")

    for site in PLANES:
        lab.write_agent(site, 'paths = ["/srv/app"]\noutside = ["/srv/app/videos", "/srv/uploads"]')
        lab.restart_agent(site)
    until("the warning", lambda: "has left `paths`" in lab.concerns("west") and lab.runs_on("west"))
    lab.files("west", "move-out")
    until("`ready` to fail", lambda: "move-in" in lab.biplane("ready app", code=1))
    expect(lab.biplane("switch app --to east", code=1), "is not in a volume", "repair that first")
    lab.files("west", "move-in")
    lab.copied("west")
    lab.settle("west")
    lab.switch("east")
    lab.on("east", "touch /srv/app/new /srv/uploads/new")


def owners_outlast_a_volume(lab):
    """The files move out and in on the host that has other numbers: first with the same volume, and then with a new one."""
    lab.on("east", "cd /srv/app; mkdir log; echo 1 | tee log/east $(seq 20); chown -R app:app .")
    start(lab, store='paths = ["/srv/app"]\nexclude = ["/log/"]')
    lab.copied("east")
    time.sleep(2.5)
    lab.on("east", "cd /srv/app; rm 1?; sync -f .")
    lab.copied("east")
    past = max((it for it in lab.sets("past") if it.get("count")), key=lambda it: it["id"])["id"]
    lab.switch("west")
    lab.settle("west")
    lab.files("west", "move-out")
    lab.files("west", "move-in")
    lab.files("west", "roll-back", past)
    require(lab.on("west", "stat -c %U /srv/app/10").strip() == "app", "the roll-back has changed an owner")

    lab.files("west", "move-out")
    lab.files("west", "discard", "volume")
    lab.files("west", "move-in")
    lab.copied("west")
    lab.settle("west")
    lab.switch("east")
    owners = lab.on("east", "cd /srv/app; stat -c %U 10 log log/east").split()
    require(owners == ["app"] * 3, f"the owners of a file, an excluded directory and its file are {owners}")


def large_copy_survives_resets_and_a_full_standby(lab):
    """The image grows. The past makes way for a copy, and one that cannot fit changes nothing."""
    start(lab, in_cluster='max_loss = "1m"')
    # Btrfs never frees the copy in which somebody's shell stays.
    lab.on("west", "cd /srv/app; setsid -f sleep 4321 >/dev/null 2>&1")
    sent = lab.bytes_to("west")
    with lab.throttled("west", "24mbit"):
        lab.on("east", "head -c 20M /dev/urandom > /srv/app/movie")
        until("the progress", lambda: "of a large copy" in lab.server("west").get("note", ""))
        for _ in range(3):
            lab.reset_link()
            time.sleep(0.7)
        lab.copied("east")
    require(lab.bytes_to("west") - sent < 25 << 20, f"{(lab.bytes_to('west') - sent) >> 20} MiB were sent for 20")

    size = "stat -c %s /run/biplane-volumes/own-*/app-files.img"
    before = int(lab.on("east", size))
    # Each export is a burst, so the standby keeps the one before while it has room.
    for _ in range(5):
        lab.on("east", "cd /srv/app; rm -f export-*; for n in $(seq 10); do head -c 30M /dev/zero > export-$n; done")
        lab.copied("east")
        time.sleep(2)
    require(int(lab.on("east", size)) > before, "the image has not grown")
    require(all(int(lab.on(it, "df --output=avail /srv | tail -1")) > 40_000 for it in PLANES), "the snapshots have filled a disk")
    lab.on("west", "fallocate -l $(($(df --output=avail /srv | tail -1) - 2000))K /srv/junk")

    def is_refused():
        free = int(lab.on("west", "df --output=avail /srv/app | tail -1")) >> 10
        lab.on("west", f"fallocate -l {max(free - 60, 1)}M $(echo /run/biplane-volumes/volume-*)/junk-{time.time_ns()}", code=None)
        if free > 70 or [it for it in lab.sets("past") if it["plane"] == "west"]:
            return False
        if not (is_full := "too full" in lab.server("east").get("note", "")):
            lab.on("east", "head -c 100M /dev/zero > /srv/app/too-large; sleep 2")
        return is_full

    until("the past to go, and a copy to fail", is_refused)
    require(lab.has("west", "test -e /srv/app/export-10"), "a copy that failed has changed the standby")
    lab.on("west", "rm /srv/junk /run/biplane-volumes/volume-*/junk*")
    lab.copied("east")
    lab.settle("east")


def copies_go_on_whatever_the_stream_cannot_carry(lab):
    """A clone of a file without copy-on-write, a hole over former data, and a copy that arrives and is never synced."""
    start(lab)
    lab.on("east", "cd /srv/app; touch db; chattr +C db; head -c 1M /dev/urandom | tee -a db log >/dev/null; fstrim .")
    until("the image's room", lambda: int(lab.on("east", "du -m /run/biplane-volumes/own-*/*.img").split()[0]) > 300)
    lab.switch("west")
    lab.settle("west")
    lab.on("west", "cd /srv/app; cp --reflink=always db db.bak")
    lab.copied("west")
    lab.on("west", "cd /srv/app; : > log; truncate -s 20G log; echo end >> log")
    lab.copied("west")
    expect(lab.on("east", "cd /srv/app; cmp db db.bak; tail -c 4 log"), "end")

    # The standby's agent is killed just as `btrfs receive` has ended well.
    wrapper = '#!/bin/sh\n/usr/bin/btrfs "$@" || exit\n[ "$2" != receive ] || { touch /run/struck; kill -KILL $PPID; }'
    lab.on("east", f"mount -t tmpfs tmpfs /usr/local/sbin; echo {shlex.quote(wrapper)} | install /dev/stdin /usr/local/sbin/btrfs")
    lab.on("west", "echo unsynced > /srv/app/late")
    lab.wait("agent-east")
    lab.cut_link(7471)
    lab.on("east", "umount /usr/local/sbin")
    lab.start_agent("east")
    time.sleep(3)
    require(lab.has("east", "test -e /run/struck && ! test -e /srv/app/late"), "a copy counts that was never synced")
    lab.heal()
    lab.copied("west")


def device_and_hosts_own_btrfs(lab):
    """East names a device, which is formatted only if it is empty. West's directory is on Btrfs."""
    run("truncate", "-s", "300M", lab.dir / "device", lab.dir / "btrfs")
    run("mkfs.btrfs", "-q", lab.dir / "btrfs")
    lab.on("west", f"mkdir /srv/app; mount -o loop {lab.dir}/btrfs /srv/app")
    device = run("losetup", "--find", "--show", lab.dir / "device").strip()
    with open(device, "r+b", buffering=0) as disk:
        # It goes with its last user.
        run("losetup", "--detach", device)
        disk.seek(123_456_789)
        disk.write(b"data")
        lab.on("east", "echo first > /srv/app/file")
        lab.configure(in_cluster='max_loss = "10s"\nrejoin = "ask"')
        lab.write_agent("east", f'paths = ["/srv/app"]\nvolume = "{device}"')
        lab.start_agents()
        until("the refusal", lambda: "is not empty" in lab.concerns("east"))
        disk.seek(123_456_789)
        require(disk.read(4) == b"data", "the device was written to")
        disk.seek(123_456_789)
        disk.write(bytes(4))
        expect(lab.files("east", "move-in"), "on its own device")
    lab.settle("east")
    lab.switch("west")
    expect(lab.on("west", "cat /srv/app/file; findmnt -no OPTIONS /srv/app; ls /run/biplane-volumes/own-*"), "first", "flushoncommit")
    require(lab.has("west", "test -d /run/biplane-volumes/own-*/app-files"), "west has an image on its Btrfs")
    lab.settle("west")

    # The application is broken on a host that still lives, so the failover waits for the last copy.
    with lab.throttled("east", "8mbit"):
        lab.on("west", "echo 'head -c 4M /dev/urandom > /srv/app/last' > /etc/on-stop; touch /etc/broken")
        until("the failover", lambda: lab.runs_on("east"))
    require(int(lab.on("east", "stat -c %s /srv/app/last")) == 4 << 20, "the failover has not waited for the last copy")
    require("stuck" not in json.dumps(lab.get("/v1/alarms")), "the wait has raised an alarm")
    lab.on("west", "rm /etc/broken /etc/on-stop")
    lab.settle("east")

    lab.cut_off("east")
    lab.on("east", "echo late > /srv/app/late")
    until("the failover", lambda: lab.runs_on("west"))
    lab.heal()
    until("the question", lambda: lab.server("east").get("role") == "forked")
    expect(lab.on("east", "cat /srv/app/late"), "late")
    lab.biplane("database rejoin app --yes")
    lab.settle("west")
    require(json.dumps(until("the set", lambda: lab.sets("diverged"))).count("/srv/app/late") == 1, "the rejoin has lost a file")


ALL = {
    it.__name__.replace("_", "-"): it
    for it in (
        moves_keep_everything,
        sets_come_back,
        confirmed_writes_outlast_their_site,
        running_application_moves_in,
        power_fails_while_files_are_replaced,
        snapshots_never_fill_the_active_host,
        image_gives_room_back,
        nothing_is_promised_beyond_the_copy,
        owners_outlast_a_volume,
        large_copy_survives_resets_and_a_full_standby,
        copies_go_on_whatever_the_stream_cannot_carry,
        device_and_hosts_own_btrfs,
    )
}
