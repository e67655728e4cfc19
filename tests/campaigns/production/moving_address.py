"""Follows docs/guides/moving-address.md. The router between the sites runs BIRD, as the neighbour of both hosts."""

import re

from deployment import guide_blocks
from hosts import ADDRESS, MOVING_ADDRESS
from pyharness.sites import PLANES
from pyharness.steps import ROOT, run, until

ROUTER = """router id 10.255.0.1;
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol bfd { interface "*" { interval 300 ms; multiplier 5; }; }
template bgp host { local as 65000; bfd; error wait time 1, 2; ipv4 { import all; export none; }; }
"""


def install(deployment):
    neighbours = "".join(f"protocol bgp from host {{ neighbor {ADDRESS[site]} as 65001; }}\n" for site in PLANES)
    (deployment.dir / "router.conf").write_text(ROUTER + neighbours)
    deployment.start("router", "bird", "-f", "-c", "router.conf", "-s", "router.socket", site="hub")
    deployment.follow(guide_blocks(ROOT / "docs/guides/moving-address.md"))
    until("the announcement", lambda: site() == "east")
    records = deployment.dir / "prod/delegation.zone"
    records.write_text(re.sub("CNAME .*", f"A {MOVING_ADDRESS}", records.read_text()))
    deployment.stop("provider")
    deployment.delegate()
    deployment.start_resolver()


def site():
    """Returns the site to which the router sends the address, or None."""
    found = re.search(r" dev (\w+)", run("ip", "-n", "hub", "route", "show", MOVING_ADDRESS))
    return found and found[1]
