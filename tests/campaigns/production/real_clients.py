"""Measures the outages that real clients see, and checks that planned work fails none of their requests."""

import contextlib
import os
import time

import moving_address
from client_programs import KINDS, OPEN_PAGE, VISITOR, Program, publish_page
from deployment import GROUPS, NAME
from faults import FAULTS
from hosts import ADDRESS
from pyharness.steps import require, run, until

# The worst case: answers outlive their TTL, and keep their order, so that every client begins with the site that fails.
IN_ORDER = "rrset-roundrobin: no"
RESOLVER = f"cache-min-ttl: 60\n{IN_ORDER}"
# Each fault strikes east, with the database on this plane.
OUTAGES = {"gateway-crash": ("gateway-killed", "east"), "site-loss": ("site-killed", "east"), "standby-site-loss": ("site-killed", "west")}
# The seconds for which a fault lasts at least and at most.
SHORTEST, LONGEST = 15, 75


def addresses_in_dns():
    return set(run("dig", "+short", f"@{ADDRESS['third']}", NAME.replace(".", ".gslb.", 1)).split())


def move(group):
    return lambda deployment: deployment.biplane(f"switch {group}")


def on_gateway(command):
    def work(deployment):
        def process():
            return deployment.on("east", "systemctl show --property MainPID biplane-gateway")

        before, addresses = process(), addresses_in_dns()
        deployment.on("east", command)
        until("the gateway to return", lambda: process() != before and addresses_in_dns() == addresses)

    return work


def stop_after_takeover(deployment):
    """The old process still has the shop's database connections, and the new one is not a child of systemd."""
    addresses = addresses_in_dns()
    PLANNED["takeover"](deployment)
    time.sleep(2)
    deployment.on("east", "systemctl stop biplane-gateway")
    require(addresses_in_dns() == {ADDRESS["west"]}, "the stopped gateway is in DNS")
    require(deployment.on("east", "systemctl show --value --property Result biplane-gateway") == "success\n", "systemd has killed the gateway")
    deployment.on("east", "systemctl start biplane-gateway")
    until("the gateway to return", lambda: addresses_in_dns() == addresses)


PLANNED = {
    "move-db": move("db"),
    "move-app": move("app"),
    "takeover": on_gateway("systemctl kill --kill-whom=main --signal=USR2 biplane-gateway"),
    "restart": on_gateway("systemctl restart biplane-gateway"),
    "stop-after-takeover": stop_after_takeover,
}
NAMES = [*PLANNED, *OUTAGES]


def failovers(deployment):
    return {it["id"] for it in deployment.get("/v1/switchovers") if it["kind"] == "automatic"}


def planned(deployment, name, times, per_second):
    """Returns whether no order that was sent has failed, and nothing has failed over."""
    deployment.switch("app", "east")
    orders, unsent, seconds, earlier = [], 0, 0, failovers(deployment)
    # A restart leaves the page at the other gateway, so each needs a new one.
    for in_a_row in [1] * times if name in ("restart", "stop-after-takeover") else [times]:
        deployment.start_resolver(IN_ORDER)
        with Program(deployment, OPEN_PAGE, f"?every={1000 // per_second}&patience=15000") as page:
            time.sleep(3)
            began = time.time()
            for _ in range(in_a_row):
                PLANNED[name](deployment)
                time.sleep(2)
                deployment.settle()
            orders += page.orders(began)
            unsent += page.unsent()
            seconds += time.time() - began
    deployment.start_resolver()
    moved = failovers(deployment) - earlier
    failed, longest = [it for it in orders if it.status != "200"], max(it.ended - it.began for it in orders)
    rate = len(orders) / seconds
    passed = len(failed) <= unsent and not moved
    print(f"{'ok' if passed else 'FAILED':6} {name}, {times} times: {len(failed)} of {len(orders)} orders failed ({unsent} unsent), at {rate:.0f} a second;")
    print(f"         longest wait {longest:.1f} s, {len(moved)} failovers, load {os.getloadavg()[0]:.0f}", *failed[:5], sep="\n         ")
    return passed


def outage(deployment, name, kinds):
    """Returns the seconds until each kind of client is served again, or None."""
    fault, database = OUTAGES[name]
    for group, plane in zip(GROUPS, ["east", database]):
        deployment.end_cooldown(group, plane)
    until("the address to return", lambda: moving_address.site() != "west")
    deployment.start_resolver(RESOLVER)
    with contextlib.ExitStack() as stack:
        programs = {kind: stack.enter_context(Program(deployment, kind)) for kind in kinds}
        # The cached answer is as fresh as it can be.
        deployment.start_resolver(RESOLVER)
        until("the resolver", lambda: run("getent", "ahosts", NAME))
        routed, earlier = None, failovers(deployment)
        with FAULTS[fault].strike(deployment, "east"):
            struck = deployment.struck_at
            if VISITOR in programs:
                programs[VISITOR].visit()
            while (elapsed := time.time() - struck) < LONGEST:
                times = {kind: program.served_after(struck) for kind, program in programs.items()}
                routed = routed or (moving_address.site() == "west" and elapsed)
                if elapsed > SHORTEST and None not in times.values():
                    break
                time.sleep(0.3)
            stack.close()
            moved = len(failovers(deployment) - earlier)
            print(f"{name}: {moved} failovers, load {os.getloadavg()[0]:.0f}" + (f", the address moved after {routed:.1f} s" if routed else ""))
            for kind, seconds in times.items():
                print(f"         {kind:24}", f"over {LONGEST - 5} s" if seconds is None else f"{seconds:.1f} s")
            until("DNS to withdraw the dead gateway", lambda: addresses_in_dns() == {ADDRESS["west"]})
    deployment.settle()
    deployment.start_resolver()
    return times


def measure(deployment, names, moves):
    publish_page(deployment)
    passed = True
    for name in names:
        if name in OUTAGES:
            outage(deployment, name, KINDS)
        else:
            passed &= planned(deployment, name, moves, per_second=50)
    return passed


def quick(deployment):
    publish_page(deployment)
    # With one address, Chromium needs a minute.
    seconds = outage(deployment, "gateway-crash", [OPEN_PAGE])[OPEN_PAGE]
    require(seconds is not None and seconds < 20 and not failovers(deployment), "the crash of a gateway was an outage")
    for name, times in ("move-db", 2), ("stop-after-takeover", 1):
        require(planned(deployment, name, times, per_second=10), "planned work has failed users")
