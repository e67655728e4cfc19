"""Users write through gateways, which confirm a write only when the standby has it. `max_loss` has its default."""

import concurrent.futures
import contextlib
import http.client
import itertools
import queue
import random
import statistics
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from pyharness import sites
from pyharness.sites import ADDRESS, PLANES
from pyharness.steps import require, until

ROUTE = f'[routes.web]\ngroup = "app"\nupstream = {{ east = "{ADDRESS["east"]}:3000", west = "{ADDRESS["west"]}:3000" }}'
# Above what a gateway waits for a confirmation.
PATIENCE = 40
# The agent logs this when responses no longer wait.
RELEASE = "no failover relies on the standby"


@dataclass(frozen=True)
class Answer:
    name: str
    # 0 if there was none.
    status: int
    began: float
    seconds: float


class Users:
    """They are at the site of their gateway, so that the lab's distance counts only between the planes."""

    def __init__(self, site):
        self.site, self.idle, self.numbers = site, queue.LifoQueue(), itertools.count()
        self.threads = concurrent.futures.ThreadPoolExecutor(128, initializer=sites.enter, initargs=(site,))

    def send(self, method="POST", size=2000):
        """Returns the future of an `Answer`."""
        return self.threads.submit(self.ask, method, f"{self.site}-{time.time_ns()}-{next(self.numbers)}", size)

    def ask(self, method, name, size):
        try:
            connection = self.idle.get_nowait()
        except queue.Empty:
            connection = http.client.HTTPConnection(ADDRESS[self.site], 80, timeout=PATIENCE)
        body, began, status = random.randbytes(size) if method == "POST" else None, time.time(), 0
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request(method, f"/{name}", body)
            response = connection.getresponse()
            response.read()
            status = response.status
            self.idle.put(connection)
        return Answer(name, status, began, time.time() - began)

    @contextlib.contextmanager
    def writing(self, rate):
        """Writes arrive at random times, whatever the earlier ones take. The list has their answers at the end."""
        futures, answers, has_ended = [], [], threading.Event()
        # The gateway may have closed the connections of an earlier run.
        self.idle = queue.LifoQueue()

        def arrive():
            chance, due = random.Random(1), time.monotonic()
            while not has_ended.wait((due := due + chance.expovariate(rate)) - time.monotonic()):
                futures.append(self.send())

        thread = threading.Thread(target=arrive)
        thread.start()
        try:
            yield answers
        finally:
            has_ended.set()
            thread.join()
        answers += [it.result() for it in futures]


def start(lab):
    for site in PLANES:
        lab.on(site, f"echo 'python3 -B {Path(__file__).with_name('uploads.py')} &' > /etc/on-start; echo 'pkill -f [u]ploads.py || true' > /etc/on-stop")
    lab.configure(in_cluster=ROUTE)
    lab.start_agents()
    for site in PLANES:
        lab.cluster.write_settings(f"gateway-{site}", '[[listen]]\naddress = "0.0.0.0:80"\nroute = "web"\nmode = "http"\n')
        lab.cluster.start("gateway", f"gateway-{site}", site=site)
    lab.settle("east")
    users = {site: Users(site) for site in PLANES}
    until("the application", lambda: all(it.send().result().status == 200 for it in users.values()))
    return users


def expect_served(answers, what, within):
    failed = [it for it in answers if it.status != 200 or it.seconds > within]
    require(answers and not failed, f"{what}: of {len(answers)} writes, these failed or took over {within} s: {failed[:4]}")


def has_guarantee(lab):
    return "guarantee" in lab.group()["database"]


def confirmed_writes_outlast_their_site(lab):
    """An agent's restart and a large upload fail nobody. A cut-off site confirms nothing, and rejoins without a person."""
    users = start(lab)
    status = lab.biplane("status app")
    require("no write that a gateway" in status and "Jobs" in status, f"the status does not say what is covered: {status}")
    with users["west"].writing(20) as answers:
        time.sleep(1)
        lab.restart_agent("east")
        time.sleep(1)
    expect_served(answers, "the restart of the agent", within=15)
    lab.settle("east")

    # The copy takes 15 s.
    with lab.throttled("west", "8mbit"), users["east"].writing(5) as answers:
        large = users["east"].send(size=15_000_000)
        until("the withdrawal", lambda: not has_guarantee(lab))
        expect_served([large.result()], "a large upload", within=12)
    expect_served(answers, "beside a large upload", within=12)
    lab.settle("east")
    require(not [it for it in lab.get("/v1/alarms") if it["kind"] == "database"], "a short withdrawal has paged")

    with users["east"].writing(20) as answers, users["west"].writing(20) as far:
        time.sleep(2)
        lab.cut_off("east")
        cut_at = time.time()
        time.sleep(0.5)
        require(users["east"].send("GET").result().status == 200, "a read must not wait for the standby")
    until("the failover", lambda: lab.runs_on("west"))
    kept = set(lab.on("west", "ls /srv/app").split())
    expect_served([it for it in far if it.began > cut_at + 0.2], "at the surviving gateway", within=15)
    confirmed, late = {it.name for it in answers + far if it.status == 200}, [it for it in answers if it.began > cut_at + 0.2]
    require(confirmed and late and confirmed <= kept, f"of {len(confirmed)} confirmed writes, west lacks {sorted(confirmed - kept)}")
    lab.heal()
    lab.settle("west")
    [diverged] = until("the set", lambda: [it for it in lab.sets("diverged") if it["count"]])
    require("kept until" in lab.biplane("files list app"), f"the set does not go by itself: {diverged}")
    time.sleep(3)
    require(not [it for it in lab.get("/v1/alarms") if it["subject"].startswith("fork of")], "files that nobody was told are saved have paged")


def measure(lab, seconds):
    """Compares the default with a time in `max_loss`, under which no response waits."""
    users, results = start(lab), {}
    at_start = lab.log("agent-east").count(RELEASE)
    for max_loss in "none", "1m":
        if max_loss != "none":
            require(lab.log("agent-east").count(RELEASE) == at_start, "the guarantee was withdrawn, so some writes did not wait")
            file = lab.dir / "cluster.toml"
            file.write_text(file.read_text().replace(ROUTE, f'max_loss = "{max_loss}"\n{ROUTE}'))
            lab.biplane(f"config apply {file} --yes")
            time.sleep(2)
        for site, rate in itertools.product(PLANES, (1, 100)):
            lab.settle("east")
            # Without the gate, there is little spread.
            with users[site].writing(rate) as answers:
                time.sleep(seconds / (1 if rate == 1 else 4) / (1 if max_loss == "none" else 6))
            expect_served(answers, f"{rate} a second at {site}", within=PATIENCE)
            times = sorted(1000 * it.seconds for it in answers)
            results[max_loss, site, rate] = len(times), statistics.median(times), times[int(0.99 * len(times))]
            print(f"       max_loss {max_loss}, gateway at {site}, {rate} a second: %d writes, median %.0f ms, 99th percentile %.0f ms" % results[max_loss, site, rate])
    for site, rate in itertools.product(PLANES, (1, 100)):
        (_, median, high), (_, plain, plain_high) = results["none", site, rate], results["1m", site, rate]
        print(f"ok     gateway at {site}, {rate} a second: adds {median - plain:.0f} ms to the median, and {high - plain_high:.0f} ms to the 99th percentile")
