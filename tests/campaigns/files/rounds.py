"""Draws faults, ends each round with a promotion, and checks the promoted copy against the witness."""

import json
import random
import shutil
import time

from lab import APPLICATION
from pyharness.sites import OTHER
from pyharness.steps import Failed, require, until

AS_APP = "setpriv --reuid app --regid app --clear-groups env HOME=/run/app /usr/bin/python3 -B {dir}/application.py"
HOOK = """#!/bin/sh -e
digest() {{ /usr/bin/python3 -B {dir}/application.py digest /srv/app > {dir}/witness/$1; }}
case $BIPLANE_HOOK in
    activate)
        [ ! -e /run/runs ] || exit 0
        [ ! -e {dir}/witness/planned ] || digest started
        rm -rf /run/app; install -d -o app /run/app
        setsid -f {as_app} serve {dir}/witness </dev/null >>{dir}/application.log 2>&1
        touch /run/runs ;;
    check) test -e /run/runs ;;
    deactivate)
        pkill -u app -f 'application.py serve' || true
        while pgrep -u app >/dev/null; do sleep 0.02; done
        [ ! -e /run/runs ] || [ ! -e {dir}/witness/planned ] || digest stopped
        rm -f /run/runs ;;
    fence) while pkill -KILL -u app; do sleep 0.01; done; rm -f /run/runs ;;
esac
"""


class Rounds:
    def __init__(self, lab, seed):
        self.lab, self.random, self.witness = lab, random.Random(seed), lab.dir / "witness"
        self.as_app = AS_APP.format(dir=lab.dir)
        # The steps that a failover was allowed to lose, and the age of the oldest.
        self.forgiven, self.worst = set(), 0
        shutil.copy(APPLICATION, lab.dir)
        # The application's user has another number on each host.
        for name in "begun", "confirmed":
            (self.witness / name).touch()
            (self.witness / name).chmod(0o666)
        lab.on("east", f"install -d -o app /run/app; {self.as_app} create")
        lab.configure(hook=HOOK.format(dir=lab.dir, as_app=self.as_app))
        lab.start_agents()
        self.active = lab.settle("east")

    def confirmed(self):
        return {int(step): float(at) for step, at in map(str.split, (self.witness / "confirmed").read_text().splitlines())}

    def write_some(self):
        (self.witness / "write").touch()
        before = len(self.confirmed())
        until("the application to write", lambda: len(self.confirmed()) >= before + 3, 60, every=0.1)
        time.sleep(self.random.random())

    def either(self):
        return self.random.choice([self.active, OTHER[self.active]])

    def upload(self, megabytes):
        self.lab.on(self.active, f"head -c {megabytes}M /dev/urandom > /srv/app/upload", code=None)

    def nothing(self):
        pass

    def agent_killed(self):
        self.upload(8)
        time.sleep(self.random.random() / 2)
        self.lab.restart_agent(self.either(), "KILL")

    def btrfs_killed(self):
        with self.lab.throttled(OTHER[self.active], "80mbit"):
            self.upload(12)
            site = self.either()
            until("a copy to kill", lambda: self.lab.has(site, "pkill -KILL -x btrfs"), 20, every=0.02)

    def link_resets(self):
        with self.lab.throttled(OTHER[self.active], "80mbit"):
            self.upload(16)
            for _ in range(2):
                time.sleep(0.3 + self.random.random() / 2)
                self.lab.reset_link()

    def standby_loses_power(self):
        self.upload(8)
        time.sleep(self.random.random() / 2)
        self.lab.lose_power(OTHER[self.active])
        self.lab.power_on(OTHER[self.active])

    def disk_is_full(self):
        """The host's disk fills, and then the volume. Nothing is in the junk's blocks, so no copy carries it."""
        site = self.either()
        fill = "n=0; for size in 64M 4M 256K; do while fallocate -l $size {0}-$((n += 1)) 2>/dev/null; do :; done; done"
        self.lab.on(site, fill.format("/srv/junk") + "; cd /run/biplane-volumes/volume-*; " + fill.format("junk"))
        self.upload(4)
        time.sleep(1)
        self.lab.on(site, "rm -f /srv/junk-* /run/biplane-volumes/volume-*/junk-*; sync -f /run/biplane-volumes/volume-*")

    FAULTS = (nothing, agent_killed, btrfs_killed, link_resets, standby_loses_power, disk_is_full)

    def check(self, struck=None, bound=0):
        """All six kinds of data must be whole, and have each confirmed step but those of the `bound` seconds before `struck`."""
        site = self.active
        until("the application to rest", lambda: self.lab.has(site, "test -e /run/app/rests"), 60, every=0.1)
        has = {kind: set(steps) for kind, steps in json.loads(self.lab.on(site, f"{self.as_app} check")).items()}
        confirmed = self.confirmed()
        missing = {step for step in confirmed if step not in self.forgiven and any(step not in it for it in has.values())}
        age = max((struck - confirmed[it] for it in missing), default=0) if struck else 0
        require(not missing or (struck and age <= bound), f"{site} lacks the steps {sorted(missing)}, up to {age:.1f} s old")
        # One moment falls into at most one step.
        torn = [it for it in missing if any(it in steps for steps in has.values())]
        require(len(torn) <= 1, f"the copy is not of one moment: only some kinds of data have the steps {torn}")
        self.forgiven |= missing
        self.worst = max(self.worst, age)

    def planned_move(self):
        (self.witness / "planned").touch()
        self.lab.switch(OTHER[self.active])
        (self.witness / "write").unlink()
        (self.witness / "planned").unlink()
        self.active = OTHER[self.active]
        stopped, started = (set((self.witness / it).read_text().splitlines()) for it in ("stopped", "started"))
        require(stopped == started and len(stopped) > 500, f"the trees differ: {sorted(stopped ^ started)[:6]}")
        self.check()

    def failover(self):
        lost = self.active
        struck = self.lab.lose_power(lost)
        (self.witness / "write").unlink()
        self.active = OTHER[lost]
        until("the failover", lambda: self.lab.runs_on(self.active), 60, every=0.1)
        bound = self.lab.get("/v1/switchovers")[0]["data"]["stores"]["files"]["bound"]
        self.check(struck, 0 if bound == "none" else bound["at_most_ms"] / 1000)
        self.lab.power_on(lost)
        return lost

    def failover_and_second_failure(self):
        """The returning host fails again, somewhere in its rejoin."""
        lost = self.failover()
        (self.witness / "write").touch()
        time.sleep(0.5 + 2 * self.random.random())
        if self.random.random() < 0.5:
            self.lab.restart_agent(lost, "KILL")
            return
        self.lab.lose_power(lost)
        self.lab.power_on(lost)

    ENDS = (planned_move, failover, failover_and_second_failure)

    def settle(self):
        """No drawn fault may move the group unnoticed, because the checker would then not know what may be lost."""
        self.lab.settle(self.active)

    def play(self, number):
        fault, end = self.random.choice(self.FAULTS), self.random.choice(self.ENDS)
        began = time.monotonic()
        try:
            self.write_some()
            fault(self)
            self.write_some()
            self.settle()
            end(self)
            self.settle()
            for it in self.lab.sets("diverged") if number % 5 == 0 else []:
                self.lab.files(it["plane"], "discard", it["id"])
        except Failed as error:
            raise Failed(f"round {number}, {fault.__name__} and {end.__name__}: {error}") from None
        print(f"ok     round {number}: {fault.__name__}, {end.__name__} ({time.monotonic() - began:.0f} s)")


def prove(lab, count, seed):
    rounds = Rounds(lab, seed)
    for number in range(1, count + 1):
        rounds.play(number)
    lost = f"failovers lost {len(rounds.forgiven)} of {len(rounds.confirmed())} steps, the oldest {rounds.worst:.2f} s old"
    print(f"ok     {count} rounds of seed {seed}: {lost}")
