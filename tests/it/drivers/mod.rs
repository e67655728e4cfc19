//! Tests the drivers against real servers. `suite` has the cases that every server must pass. The
//! servers run in parallel, in one set of private namespaces.
//!
//! | variable | meaning |
//! |---|---|
//! | `BIPLANE_DRIVERS` | comma-separated servers; default: all. A missing one fails the test |
//! | `BIPLANE_AWAY` | seconds that each server stays down in the outage case; default: 1 |
//! | `BIPLANE_LATENCY` | instead of the suite, time this many switchovers, one server at a time |

pub(crate) mod apiserver;
mod credentials;
mod dns;
mod examples;
mod external;
mod host_names;
mod kubernetes;
mod latency;
mod process;
mod proxies;
mod rig;
mod route53;
mod routers;
mod server;
mod several;
mod suite;
mod throttled;

use std::fmt::Write as _;
use std::path::Path;

use rig::Rig;
use server::{Server, run};

use crate::room::in_own_namespaces;
use crate::world::{PLANES, World};

/// A server's name, the programs that it needs, and the function that sets it up in a directory.
type Entry = (&'static str, &'static [&'static str], fn(&Path) -> Box<dyn Server>);

const SERVERS: &[Entry] = &[
    ("bind", &["named", "nsupdate"], dns::bind),
    ("knot", &["knotd", "nsupdate"], dns::knot),
    ("powerdns", &["pdns_server", "pdnsutil", "sqlite3", "nsupdate"], dns::powerdns),
    ("nginx", &["nginx", "curl"], proxies::nginx),
    ("haproxy", &["haproxy"], proxies::haproxy),
    ("envoy", &["envoy", "curl"], proxies::envoy),
    ("bird", &["bird", "birdc"], routers::bird),
    ("frr", &["bird", "/usr/lib/frr/bgpd", "vtysh"], routers::frr),
    ("exabgp", &["bird", "exabgp"], routers::exabgp),
    ("keepalived", &["keepalived"], routers::keepalived),
    ("webhook", &["python3"], external::webhook),
    ("external-dns", &["python3"], external::external_dns),
    ("kubernetes", apiserver::ApiServer::PROGRAMS, kubernetes::kubernetes),
    ("route53", &["ministack"], route53::route53),
];

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|text| text.parse().expect(name))
}

fn chosen() -> Vec<&'static Entry> {
    let only = std::env::var("BIPLANE_DRIVERS").ok();
    let named =
        |entry: &&Entry| only.as_ref().is_none_or(|it| it.split(',').any(|it| it == entry.0));
    let chosen: Vec<_> = SERVERS.iter().filter(named).collect();
    for (name, programs, _) in &chosen {
        for program in *programs {
            assert!(
                server::find(program).is_some(),
                "the driver for {name} needs {program}; BIPLANE_DRIVERS selects other drivers"
            );
        }
    }
    chosen
}

/// Adds a group and a route for each name to the cluster file. The verification timeout is raised,
/// so that a switchover waits for its target as long as a test does.
fn with_groups(text: &str, names: &[&str]) -> String {
    let planes = text.lines().find_map(|line| line.strip_prefix("upstream = ")).unwrap();
    let upstreams: toml::Value = planes.parse().unwrap();
    // Only the suite reads `UPSTREAMS`. It runs in a process of its own, so no other test's
    // upstreams can be there.
    proxies::UPSTREAMS
        .get_or_init(|| PLANES.map(|plane| upstreams[plane].as_str().unwrap().to_owned()));
    let mut text = text[..text.find("[timing]").unwrap()].replace("\"200ms\"", "\"1s\"");
    for name in names {
        let _ = writeln!(
            text,
            "[services.{name}]\nendpoints = {planes}\nchecks.port = {{ kind = 'tcp', timeout = '1s' }}\n\
             [groups.{name}]\nservices = ['{name}']\ndwell = '0s'\n\
             [routes.{name}]\ngroup = '{name}'\nupstream = {planes}"
        );
    }
    text + "[timing]\nverify_timeout = '5m'\n"
}

/// Replaces a text in the cluster file, and applies the result.
fn reconfigure(world: &World, from: &str, to: &str) {
    let file = world.file("next.toml");
    let last = if file.exists() { file.clone() } else { world.file("cluster.toml") };
    let old = std::fs::read_to_string(last).unwrap();
    assert!(old.contains(from), "{old}");
    server::write(&file, &old.replace(from, to));
    crate::process::until(server::LIMIT, || {
        match world.biplane(&["config", "apply", file.to_str().unwrap(), "--yes"]) {
            (Some(0), _) => Ok(()),
            (_, output) => Err(output),
        }
    });
}

#[test]
#[ignore = "needs root and the servers of the drivers"]
fn every_driver_passes_the_suite_against_its_server() {
    assert!(rustix::process::geteuid().is_root(), "this test needs root");
    in_own_namespaces(|| {
        // Servers keep sockets and locks in `/run`.
        run("mount -t tmpfs room /run");
        let chosen = chosen();
        let names: Vec<&str> = chosen.iter().map(|entry| entry.0).collect();
        let world = World::steady_of(|text| with_groups(&text, &names));
        let failed: Vec<_> = std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for (port, (name, _, set_up)) in (7500..).zip(chosen) {
                let (cluster, api) = (world.cluster_dir(), world.api());
                let rounds = setting("BIPLANE_LATENCY");
                let test = move || {
                    let mut rig = Rig::new(name, cluster, api, port, *set_up);
                    match rounds {
                        Some(rounds) => latency::measure(&mut rig, rounds),
                        None => suite::run(&mut rig),
                    }
                };
                let thread = std::thread::Builder::new().name((*name).to_owned());
                let thread = thread.spawn_scoped(scope, test).unwrap();
                while rounds.is_some() && !thread.is_finished() {
                    std::thread::sleep(std::time::Duration::from_millis(100));
                }
                threads.push((*name, thread));
            }
            threads
                .into_iter()
                .filter_map(|(name, thread)| thread.join().err().map(|_| name))
                .collect()
        });
        assert!(failed.is_empty(), "failed: {failed:?}");
    });
}
