//! Compares the metrics of a running cluster with `docs/reference/metrics.md`.

use std::collections::BTreeSet;

use biplane_net::identity::api_client_tls;

use super::super::hostile::wire::{connect, connect_tls, exchange};
use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, WEST, World};

pub(crate) fn metrics(world: &World, node: usize) -> String {
    let dir = world.cluster_dir();
    let tls = api_client_tls(&dir.join("ca.crt")).unwrap();
    let token = std::fs::read_to_string(dir.join("token")).unwrap();
    let request = format!(
        "GET /metrics HTTP/1.1\r\nhost: x\r\nconnection: close\r\nauthorization: Bearer {}\r\n\r\n",
        token.trim()
    );
    let stream = connect_tls(world.api_address(node), &tls, "127.0.0.1").unwrap();
    String::from_utf8(exchange(stream, request.as_bytes())).unwrap()
}

fn of_gateway(world: &World) -> String {
    let request = b"GET /metrics HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    String::from_utf8(exchange(connect(world.gateway_admin()).unwrap(), request)).unwrap()
}

/// Returns the metric names in a Prometheus exposition, without the suffixes of histograms.
fn names(text: &str) -> BTreeSet<String> {
    let typed = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    typed.filter_map(|line| line.split(' ').next().map(str::to_owned)).collect()
}

fn listed() -> BTreeSet<String> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/metrics.md");
    let page = std::fs::read_to_string(path).unwrap();
    let rows = page.lines().filter_map(|line| line.strip_prefix("| `"));
    let named = rows.filter_map(|row| row.split('`').next().map(str::to_owned));
    // This cluster does not export the following metrics. They need agents, a packet-filter fence,
    // a database or lag source, a drill, scheduled backups, pull interfaces, zone transfers,
    // drivers, `http` mode, a standing split, teams, or load for the plane comparison. The tests of
    // those features check them.
    let others = [
        "biplane_agent_",
        "biplane_backup_",
        "biplane_comparison_capacity_",
        "biplane_comparison_expected_load_",
        "biplane_database_",
        "biplane_dns_notifies",
        "biplane_dns_transfers",
        "biplane_drill_succeeded",
        "biplane_driver_",
        "biplane_gateway_access_log",
        "biplane_gateway_drill_faults",
        "biplane_gateway_interrupted",
        "biplane_gateway_error_responses",
        "biplane_gateway_mirror",
        "biplane_gateway_shed",
        "biplane_gateway_request",
        "biplane_gateway_retries",
        "biplane_group_team",
        "biplane_kernel_gate_",
        "biplane_pull_",
        "biplane_replication_",
        "biplane_split_",
        "biplane_team_",
        "biplane_trial_",
    ];
    named.filter(|name| !others.iter().any(|of| name.starts_with(of))).collect()
}

#[test]
fn exported_metrics_match_the_reference_page() {
    let mut world = World::steady();
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.last_ended();
    let listed = listed();
    until(LIMIT, || {
        let texts: Vec<String> = (0..NODES.len()).map(|node| metrics(&world, node)).collect();
        let mut measured: BTreeSet<String> = texts.iter().flat_map(|text| names(text)).collect();
        measured.extend(names(&of_gateway(&world)));
        let unlisted: Vec<&String> = measured.difference(&listed).collect();
        assert!(unlisted.is_empty(), "measured and not in the page: {unlisted:?}");
        let missing: Vec<&String> = listed.difference(&measured).collect();
        let done = "biplane_switchovers_total{result=\"done\"} 1";
        if missing.is_empty() && texts.iter().all(|text| text.contains(done)) {
            return Ok(());
        }
        Err(format!("in the page and not measured: {missing:?}, or no {done}"))
    });
}
