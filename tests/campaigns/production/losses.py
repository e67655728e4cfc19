"""The active site is lost while users write. Before it returns, the other must have every write that was confirmed."""

import contextlib
import random
import time

from deployment import NAME
from faults import power_loss
from hosts import ADDRESS
from pyharness.sites import OTHER
from pyharness.steps import require, until


@contextlib.contextmanager
def partition(deployment, site):
    """The site still reaches its users."""
    others = ", ".join(ADDRESS[it] for it in (OTHER[site], "third"))
    deployment.drop(f"ip saddr {ADDRESS[site]} ip daddr {{ {others} }}", f"ip daddr {ADDRESS[site]} ip saddr {{ {others} }}")
    yield
    deployment.heal()


@contextlib.contextmanager
def entering_at(deployment, site):
    """Users take this site's gateway, whatever DNS says."""
    hosts = deployment.dir / "hosts"
    before = hosts.read_text()
    hosts.write_text(f"{before}{ADDRESS[site]} {NAME}\n")
    yield
    hosts.write_text(before)


def has_guarantee(deployment):
    return deployment.get("/v1/groups/app")["database"].get("guarantee")


def lose_site(deployment, users, strike, chance):
    """Returns the confirmed writes that are missing. The site returns at the end."""
    site = deployment.planes()["app"]
    until("the guarantee", lambda: has_guarantee(deployment))
    users.patience, users.pause, count = 20, 0.05, len(users.writes)
    with contextlib.ExitStack() as fault:
        # Only the users at that site can be told anything after the strike.
        with entering_at(deployment, site if strike is partition else chance.choice([site, OTHER[site]])):
            users.are_acting.set()
            until("writes of each kind", lambda: len({it.name.rstrip("0123456789") for it in users.writes[count:]}) == len(users.ACTS))
            time.sleep(chance.uniform(0.5, 1.5))
            fault.enter_context(strike(deployment, site))
            time.sleep(2)
            users.rest()
        users.patience, users.pause = 70, 1
        until("the failover", lambda: deployment.planes()["app"] == OTHER[site] and not deployment.get("/v1/groups/app").get("switchover"), 100)
        with entering_at(deployment, OTHER[site]):
            missing = until("the site", lambda: [users.missing()])[0]
    users.writes, users.errors = [it for it in users.writes if it not in missing], []
    return missing


def await_return(deployment):
    """No person acts, and none is asked to."""

    def is_protected():
        asked = [it["text"] for it in deployment.get("/v1/alarms") if it["subject"].startswith("fork of")]
        if asked:
            raise AssertionError(f"the old host has paged: {asked}")
        return has_guarantee(deployment)

    until("the old host to follow", is_protected, seconds=150, every=0.5)
    deployment.settle()


def allow_loss(deployment, max_loss):
    deployment.shell(f"""sed -i '/^engine = /a max_loss = "{max_loss}"' prod/cluster.toml""")
    deployment.biplane("config apply prod/cluster.toml --yes")
    until("the new limit", lambda: has_guarantee(deployment) not in (None, "none"))
    deployment.settle()


def prove(deployment, users, rounds, max_loss=None):
    """With a time in `max_loss`, the same check must find a loss."""
    chance, lost, before = random.Random(1), 0, len(users.writes)
    if max_loss:
        allow_loss(deployment, max_loss)
    for number in range(rounds):
        strike = [partition, power_loss, power_loss, partition][number % 4]
        missing = lose_site(deployment, users, strike, chance)
        lost += len(missing)
        print(f"       {strike.__name__}: {len(users.writes) - before} confirmed writes so far are there, and {len(missing)} are missing")
        if max_loss:
            if missing:
                break
            deployment.settle()
            continue
        require(not missing, f"confirmed writes are missing: {missing[:8]}")
        await_return(deployment)
    if max_loss:
        require(lost, f"with max_loss = {max_loss}, the check has found no loss")
        print(f"ok     with max_loss = {max_loss}, {lost} confirmed writes are missing")
        return True
    require(not users.without_file, f"rows name missing files: {users.without_file}")
    print(f"ok     {rounds} losses of the active site: all {len(users.writes) - before} confirmed writes are there, and each row has its file")
    return True
