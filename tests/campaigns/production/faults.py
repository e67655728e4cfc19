"""The faults of the campaign. Each is a context manager: it strikes a site on entry, and repairs it on exit."""

import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass

from hosts import ADDRESS


@dataclass(frozen=True)
class Process:
    unit: str
    # Its own ports, and those to which it connects.
    ports: str
    calls: str = ""
    # A server that the agent has started without a unit is in the agent's.
    whom: str = "all"


PROCESSES = {
    "gateway": Process("biplane-gateway", "80, 443"),
    "web": Process("nginx", "8080"),
    "api": Process("shop-api", "8081"),
    "postgresql": Process("postgresql@15-main", "5432", calls="5432"),
    "agent": Process("biplane-database-agent", "7470", calls="7470", whom="main"),
    "controller": Process("biplane-controller", "53, 7400, 7410", calls="7410"),
    "alertmanager": Process("prometheus-alertmanager", "9093"),
}


@dataclass(frozen=True)
class Fault:
    strike: Callable
    # The sites that it strikes, one after the other.
    sites: tuple = ("east", "west")
    # Whether the operator does it on purpose. Then nobody may move, and no alarm may open.
    is_routine: bool = False
    # Whether it leaves users nothing, so that no cooldown may delay the second failover.
    is_total: bool = False


def killed(process):
    @contextlib.contextmanager
    def strike(hosts, site):
        unit, whom = process.unit, process.whom
        drop_in = f"/run/systemd/system/{unit}.service.d"
        hosts.on(site, f"mkdir -p {drop_in}; printf '[Service]\\nRestart=no\\n' > {drop_in}/dead.conf; systemctl daemon-reload")
        hosts.struck_at = time.time()
        hosts.on(site, f"systemctl kill --signal=KILL --kill-whom={whom} {unit}")
        yield
        hosts.on(site, f"rm -r {drop_in}; systemctl daemon-reload")
        # Only its agent may start a database.
        if process is not PROCESSES["postgresql"]:
            hosts.on(site, f"systemctl start {unit}")

    return strike


def hung(process):
    @contextlib.contextmanager
    def strike(hosts, site):
        send = f"systemctl kill --kill-whom={process.whom} {process.unit} --signal"
        hosts.on(site, f"{send}=STOP")
        yield
        # A watchdog or the agent may have ended it.
        hosts.on(site, f"{send}=CONT", code=None)

    return strike


def dropped(matches):
    @contextlib.contextmanager
    def strike(hosts, site):
        hosts.drop(*matches(ADDRESS[site]))
        yield
        hosts.heal()

    return strike


def cut_off(process):
    def matches(host):
        inbound = [f"ip daddr {host} th dport {{ {process.ports} }}", f"ip saddr {host} th sport {{ {process.ports} }}"]
        return inbound + [f"ip saddr {host} tcp dport {process.calls}"] * bool(process.calls)

    return dropped(matches)


def link_to(other):
    return dropped(lambda host: [f"ip saddr {{ {host}, {ADDRESS[other]} }} ip daddr {{ {host}, {ADDRESS[other]} }}"])


@contextlib.contextmanager
def power_loss(hosts, site):
    hosts.struck_at = time.time()
    hosts.switch_off(site)
    yield
    hosts.heal()
    hosts.boot(site)


@contextlib.contextmanager
def frozen(hosts, site):
    hosts.freeze(site, True)
    yield
    hosts.freeze(site, False)


def command(words, repair="true"):
    @contextlib.contextmanager
    def strike(hosts, site):
        hosts.on(site, words)
        yield
        hosts.on(site, repair)

    return strike


def all_faults():
    faults = {}
    for name, process in PROCESSES.items():
        sites = {"alertmanager": ("third",), "controller": ("east", "west", "third")}.get(name, ("east", "west"))
        for how in killed, hung, cut_off:
            faults[f"{name}-{how.__name__.replace('_', '-')}"] = Fault(how(process), sites, is_total=name == "gateway")
    for how, strike in ("killed", power_loss), ("hung", frozen), ("cut-off", dropped(lambda host: [f"ip saddr {host}", f"ip daddr {host}"])):
        faults[f"site-{how}"] = Fault(strike, ("east", "west", "third"), is_total=True)
    faults["link-to-third"] = Fault(link_to("third"))
    faults["link-between-planes"] = Fault(link_to("west"), ("east",))
    faults["gateway-stopped"] = Fault(command("systemctl stop biplane-gateway", "systemctl start biplane-gateway"), is_total=True)
    faults["gateway-restarted"] = Fault(command("systemctl restart biplane-gateway"), is_routine=True)
    faults["gateway-upgraded"] = Fault(command("systemctl kill --kill-whom=main --signal=USR2 biplane-gateway"), is_routine=True)
    return faults


FAULTS = all_faults()
