//! Test servers for BIRD, FRR, ExaBGP and keepalived on plane east, with the templates from
//! `config/drivers`. Each has a neighbour in another network namespace, which shows what is
//! announced.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;

use super::server::{Daemon, Server, find, output, run, set_writable, shipped, write};
use crate::world::{EAST, WEST};

const PREFIX: &str = "203.0.113.80/32";
const PATHS: [&str; 2] = ["65001", "65001 65001 65001 65001"];

/// Creates the namespaces `NAME` with 10.0.0.1 and `NAME-peer` with 10.0.0.2, joined by `eth0`.
fn link(name: &str) {
    run(&format!(
        "flock /run/netns.lock sh -ec 'ip netns add {name}; ip netns add {name}-peer'
         ip -n {name} link add eth0 type veth peer name eth0 netns {name}-peer
         ip -n {name} address add 10.0.0.1/24 dev eth0
         ip -n {name}-peer address add 10.0.0.2/24 dev eth0
         for it in {name} {name}-peer; do ip -n $it link set lo up; ip -n $it link set eth0 up; done"
    ));
}

fn file_target(template: &str, more: &str) -> String {
    let template = shipped(&format!("config/drivers/{template}"));
    format!("kind = 'file'\nplane = 'east'\ntemplate = '{template}'\nfile = 'routes/web'\n{more}")
}

/// A BGP speaker. Its neighbour sees the shortest AS path while east is active.
struct Speaker {
    dir: String,
    command: String,
    target: String,
    reads_back: bool,
    /// For each plane, the shell command that changes the announcement.
    changes: [String; 2],
    _neighbour: Daemon,
}

fn neighbour(path: &Path, name: &str) -> Daemon {
    link(name);
    let conf = "router id 10.0.0.2; protocol device {}
        protocol bgp { local 10.0.0.2 as 65002; neighbor 10.0.0.1 as 65001; passive; error wait time 1, 1;
            ipv4 { import all; export none; }; }";
    write(path.join("peer.conf"), conf);
    let dir = path.display();
    let command =
        format!("ip netns exec {name}-peer bird -f -c {dir}/peer.conf -s {dir}/peer.sock");
    Daemon::start(&command, &path.join("server.log"))
}

pub(super) fn bird(path: &Path) -> Box<dyn Server> {
    let dir = path.display().to_string();
    let conf = format!(
        "router id 10.0.0.1; protocol device {{}}\ninclude \"{dir}/routes/web\";
         protocol bgp {{ local 10.0.0.1 as 65001; neighbor 10.0.0.2 as 65002;
             connect delay time 1; connect retry time 1; error wait time 1, 1;
             ipv4 {{ import none; export filter biplane; }}; }}"
    );
    write(path.join("bird.conf"), &conf);
    for (plane, prepends) in [(EAST, 0), (WEST, 3)] {
        let prepends = "bgp_path.prepend(65001); ".repeat(prepends);
        let text = format!(
            "protocol static biplane_prefix {{ ipv4; route {PREFIX} blackhole; }}
             filter biplane {{ {prepends}accept; }}"
        );
        write(path.join(plane.to_string()), &text);
    }
    run(&format!("cp {dir}/{EAST} {dir}/routes/web"));
    let (bird, birdc) = (find("bird").unwrap(), find("birdc").unwrap());
    let commands = format!(
        "check = [{bird:?}, '-p', '-c', '{dir}/bird.conf']\n\
         reload = [{birdc:?}, '-s', '{dir}/sock', 'configure']\n\
         verify = [{birdc:?}, '-s', '{dir}/sock', 'eval', 'biplane_route']\nexpect = '{{{{role}}}} {{{{epoch}}}}'"
    );
    let change = |plane| {
        format!(
            "cp {dir}/{plane} {dir}/routes/web; bird -p -c {dir}/bird.conf; birdc -s {dir}/sock configure"
        )
    };
    Box::new(Speaker {
        command: format!("ip netns exec bird bird -f -c {dir}/bird.conf -s {dir}/sock"),
        target: file_target("bird.conf.tmpl", &commands),
        reads_back: true,
        changes: [EAST, WEST].map(change),
        _neighbour: neighbour(path, "bird"),
        dir,
    })
}

pub(super) fn frr(path: &Path) -> Box<dyn Server> {
    let dir = path.display().to_string();
    let conf = format!(
        "router bgp 65001\n bgp router-id 10.0.0.1\n no bgp ebgp-requires-policy\n no bgp network import-check\n \
         neighbor 10.0.0.2 remote-as 65002\n neighbor 10.0.0.2 timers connect 1\n \
         address-family ipv4 unicast\n  network {PREFIX}\n"
    );
    write(path.join("bgpd.conf"), &conf);
    write(path.join("vtysh.conf"), "");
    let program = find("vtysh").unwrap();
    let vtysh = format!("{program:?}, '--vty_socket', '{dir}', '--config_dir', '{dir}'");
    let commands = format!(
        "check = [{vtysh}, '--dryrun', '-f', '{{{{candidate}}}}']\nreload = [{vtysh}, '-f', '{{{{file}}}}']\n\
         verify = [{vtysh}, '-c', 'show running-config']\n\
         expect = 'network {PREFIX} route-map biplane-{{{{role}}}}'"
    );
    let template = shipped("config/drivers/frr.conf.tmpl");
    let change = |role| {
        run(&format!("sed 's/{{{{role}}}}/{role}/' {template} >{dir}/{role}"));
        let vtysh = format!("vtysh --vty_socket {dir} --config_dir {dir}");
        format!("{vtysh} --dryrun -f {dir}/{role}; {vtysh} -f {dir}/{role}")
    };
    let options =
        format!("-Z -n -S -P 0 -f {dir}/bgpd.conf -i {dir}/pid --vty_socket {dir} --log stdout");
    Box::new(Speaker {
        command: format!("ip netns exec frr /usr/lib/frr/bgpd {options}"),
        target: file_target("frr.conf.tmpl", &commands),
        reads_back: true,
        changes: ["active", "backup"].map(change),
        _neighbour: neighbour(path, "frr"),
        dir,
    })
}

pub(super) fn exabgp(path: &Path) -> Box<dyn Server> {
    let dir = path.display().to_string();
    let conf = format!(
        "process biplane {{\n run /usr/bin/tail -n +1 -F {dir}/routes/web;\n encoder text;\n}}
         neighbor 10.0.0.2 {{\n router-id 10.0.0.1;\n local-address 10.0.0.1;\n local-as 65001;
             peer-as 65002;\n api {{\n processes [ biplane ];\n }}\n}}\n"
    );
    write(path.join("exabgp.conf"), &conf);
    let change = |path| {
        format!(
            "echo 'announce route {PREFIX} next-hop self as-path [ {path} ]' >{dir}/new
             mv {dir}/new {dir}/routes/web"
        )
    };
    run(&change(PATHS[EAST]));
    let settings = "exabgp.daemon.user=root exabgp.daemon.drop=false exabgp.api.ack=false exabgp.api.cli=false";
    Box::new(Speaker {
        command: format!("ip netns exec exabgp env {settings} exabgp {dir}/exabgp.conf"),
        target: file_target("exabgp.txt.tmpl", ""),
        reads_back: false,
        changes: PATHS.map(change),
        _neighbour: neighbour(path, "exabgp"),
        dir,
    })
}

impl Speaker {
    /// Returns the AS path of the prefix at the neighbour, or `None` if the prefix is not
    /// announced.
    fn path(&self) -> Result<Option<String>, String> {
        let ask = || -> std::io::Result<Option<String>> {
            let mut socket = UnixStream::connect(format!("{}/peer.sock", self.dir))?;
            socket.write_all(b"show route all\n")?;
            for line in BufReader::new(socket).lines() {
                let line = line?;
                if let Some((_, path)) = line.split_once("BGP.as_path: ") {
                    return Ok(Some(path.trim().to_owned()));
                } else if line.starts_with("0000") {
                    break;
                }
            }
            Ok(None)
        };
        ask().map_err(|error| error.to_string())
    }
}

impl Server for Speaker {
    fn command(&self) -> String {
        self.command.clone()
    }

    fn targets(&self) -> Vec<String> {
        vec![self.target.clone()]
    }

    fn serves(&self) -> Result<usize, String> {
        let path = self.path()?;
        PATHS
            .iter()
            .position(|it| Some(*it) == path.as_deref())
            .ok_or_else(|| format!("path {path:?}"))
    }

    fn change(&self, plane: usize) {
        run(&self.changes[plane]);
    }

    fn authorize(&self, allowed: bool) {
        set_writable(&format!("{}/routes", self.dir), allowed);
    }

    fn reads_back(&self) -> bool {
        self.reads_back
    }

    fn withdrawn(&self) -> Option<bool> {
        Some(self.path().unwrap().is_none())
    }
}

/// A keepalived instance. The neighbour represents west, with a fixed priority between those of an
/// active and a standby plane.
struct Keepalived {
    dir: String,
    _neighbour: Daemon,
}

fn keepalived_command(namespace: &str, dir: &str) -> String {
    let own = format!("{dir}/{namespace}");
    let options = format!("-n -l -P -G -f {own}.conf -p {own}.pid -r {own}.vrrp.pid");
    format!("ip netns exec {namespace} sh -c 'rm -f {own}.*pid; exec keepalived {options}'")
}

pub(super) fn keepalived(path: &Path) -> Box<dyn Server> {
    link("keepalived");
    let dir = path.display().to_string();
    let instance = |more: &str| {
        format!(
            "vrrp_instance web {{\n version 3\n interface eth0\n virtual_router_id 51\n advert_int 0.2\n \
             virtual_ipaddress {{\n {PREFIX}\n }}\n {more}\n}}\n"
        )
    };
    let track = format!("track_file biplane {{\n file {dir}/routes/web\n}}\n");
    write(
        path.join("keepalived.conf"),
        &(track + &instance("priority 100\n track_file {\n biplane\n }")),
    );
    write(path.join("keepalived-peer.conf"), &instance("priority 125"));
    write(path.join("routes/web"), "40\n");
    let neighbour =
        Daemon::start(&keepalived_command("keepalived-peer", &dir), &path.join("server.log"));
    Box::new(Keepalived { dir, _neighbour: neighbour })
}

impl Server for Keepalived {
    fn command(&self) -> String {
        keepalived_command("keepalived", &self.dir)
    }

    fn targets(&self) -> Vec<String> {
        vec![file_target("keepalived.track.tmpl", "")]
    }

    fn serves(&self) -> Result<usize, String> {
        std::thread::sleep(std::time::Duration::from_millis(20));
        let has =
            |namespace| output(&format!("ip -n {namespace} address")).map(|it| it.contains(PREFIX));
        match [has("keepalived")?, has("keepalived-peer")?] {
            [east, west] if east != west => Ok(usize::from(west)),
            both => Err(format!("the address is at {both:?}")),
        }
    }

    fn change(&self, plane: usize) {
        write(format!("{}/routes/web", self.dir), ["50\n", "0\n"][plane]);
    }

    fn authorize(&self, allowed: bool) {
        set_writable(&format!("{}/routes", self.dir), allowed);
    }

    fn reads_back(&self) -> bool {
        false
    }

    /// Looks for the fault state, the only state in which an instance never takes the address.
    fn withdrawn(&self) -> Option<bool> {
        let log = std::fs::read_to_string(format!("{}/server.log", self.dir)).unwrap();
        Some(log.contains("Entering FAULT STATE"))
    }
}
