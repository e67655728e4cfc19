"""The cut of an isolation drill on a host with its own routing, NAT and firewall."""

from hosts import ADDRESS
from pyharness.sites import OTHER
from pyharness.steps import require, until

PORTS = "53 80 443 5432 6432 7400 7410 7470 7471 8080 8081 9400".split()
# Each gives the commands that set a host up, and those that undo it.
SETTINGS = {
    "NAT": ("", ""),
    "notrack": (
        "nft 'add table ip bare; add chain ip bare in { type filter hook prerouting priority raw; }; add chain ip bare out { type filter hook output priority raw; }; "
        "add rule ip bare in fib daddr type local tcp dport < 61000 tcp dport != 9400 iifname eth0 notrack; add rule ip bare out notrack'",
        "nft delete table ip bare",
    ),
    "ufw": (f"for port in {' '.join(PORTS)}; do ufw allow $port; done; ufw default allow routed; ufw --force enable", "ufw disable"),
    "firewalld": (
        f"firewall-offline-cmd {' '.join(f'--add-port={it}/tcp' for it in PORTS)} --add-port=53/udp; "
        "firewall-offline-cmd --zone=trusted --add-interface=bridge; systemctl start dbus firewalld",
        "systemctl stop firewalld",
    ),
}
# A container behind NAT with a published port, as Docker makes them. Packets with a mark of a connection get no route.
HOST = """ip netns add box; ip link add bridge type veth peer name eth0 netns box
ip address add 172.17.0.1/24 dev bridge; ip link set bridge up
ip -n box address add 172.17.0.2/24 dev eth0; ip -n box link set eth0 up; ip -n box route add default via 172.17.0.1
unshare --mount sh -c 'mount -t proc none /mnt && echo 1 > /mnt/sys/net/ipv4/ip_forward'
nft 'add table ip box; add chain ip box out { type nat hook postrouting priority srcnat; }; add rule ip box out ip saddr 172.17.0.2 meta l4proto tcp masquerade to :61000-62000
    add chain ip box in { type nat hook prerouting priority dstnat; }; add rule ip box in iifname eth0 tcp dport 9400 dnat to 172.17.0.2
    add chain ip box route { type route hook output priority mangle; }; add rule ip box route meta mark set ct mark'
ip rule add not fwmark 0/0xffffffff unreachable
systemd-run --property NetworkNamespacePath=/run/netns/box python3 -m http.server 9400 --directory /var/empty
"""
HEARTBEATS = """import socket, time
client = socket.create_server(("", 9400)).accept()[0]
while client.send(b"."): time.sleep(0.3)"""
LISTENER = """import socket, sys
server = socket.create_connection((sys.argv[1], 9400))
while server.recv(99): open("/tmp/heard", "w")"""


def prepare(deployment):
    """Runs before the agents watch, so that the broker's connection is older than their rules."""
    active = deployment.planes()["app"]
    deployment.on(active, f"systemd-run python3 -c '{HEARTBEATS}'")
    until("the broker", lambda: deployment.on(active, "ss -Hltn sport 9400"))
    deployment.on(OTHER[active], f"systemd-run --uid nobody python3 -c '{LISTENER}' {ADDRESS[active]}")
    deployment.on(OTHER[active], HOST)


def connections(deployment):
    """Returns the connections between the planes that work."""
    active = deployment.planes()["app"]
    standby, curl = OTHER[active], "curl -so /dev/null -m 1"
    web = f"{curl} http://{ADDRESS[active]}:8080/"
    tries = {
        "application": (standby, f"runuser -u nobody -- {web}"),
        "broker": (standby, "rm -f /tmp/heard; sleep 1; test -e /tmp/heard"),
        "own user": (standby, f"runuser -u biplane -- {web}"),
        "container": (standby, f"ip netns exec box {web}"),
        "published port": (active, f"{curl} http://{ADDRESS[standby]}:9400/"),
    }
    return {name for name, (site, command) in tries.items() if deployment.on(site, f"{command} && echo works", code=None).endswith("works\n")}


# A forwarded packet has no user, so it reaches the services of the cluster file.
SPARED = {"own user", "container", "published port"}


def expect_cut(deployment, what):
    until(f"the cut {what}", lambda: deployment.get("/v1/site-drills/last").get("extent"), seconds=30)
    extent = deployment.get("/v1/site-drills/last")["extent"]
    require(extent["proved"] == ["IPv4"], f"{what}, the agent has not proved its cut: {extent}")
    require((working := connections(deployment)) == SPARED, f"{what}, these work under the cut: {working}")


def expect_no_cut(deployment, what):
    until(f"all connections {what}", lambda: connections(deployment) == SPARED | {"application", "broker"}, seconds=60)


def beside_firewalls(deployment):
    standby = OTHER[deployment.planes()["app"]]
    for name, (set_up, undo) in SETTINGS.items():
        deployment.on(standby, set_up)
        expect_no_cut(deployment, f"beside {name}")
        until("the drill to start", lambda: deployment.biplane("drill isolate --stay 10m --no-wait"))
        expect_cut(deployment, f"beside {name}")
        if name != "notrack":
            ask = f"ip netns exec box curl -sm 1 http://{ADDRESS[OTHER[standby]]}:5999/ || echo $?"
            require(deployment.on(standby, ask, code=None).strip() == "28", f"beside {name}, a container gets replies")
        deployment.biplane("drill abort")
        require("interrupted" in deployment.biplane("ready app", code=1), "`ready` must name the drill that was aborted")
        expect_no_cut(deployment, f"after the drill beside {name}")
        deployment.on(standby, undo)
        print(f"ok     beside {name}, watching changes nothing, and the cut is proved and covers an older connection")
    return True
