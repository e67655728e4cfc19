//! Tests that the example files are valid, including the commented-out settings that users are
//! meant to enable.

use biplane_config::limits;

use super::*;

const EXAMPLE: &str = include_str!("../../../../config/cluster.toml");

#[test]
fn example_files_are_valid() {
    let checked = parse_cluster("cluster.toml", EXAMPLE).unwrap();
    assert_eq!(checked.warnings, Vec::<String>::new());
    assert_eq!(checked.cluster.members.len(), 3);
    let file = |name: &str| Path::new("config").join(name);
    parse_node(&file("controller.toml"), include_str!("../../../../config/controller.toml"))
        .unwrap();
    let observer = include_str!("../../../../config/observer.toml");
    parse_observer(&file("observer.toml"), observer).unwrap();
    parse_gateway(&file("gateway.toml"), include_str!("../../../../config/gateway.toml")).unwrap();
    parse_agent(&file("agent.toml"), include_str!("../../../../config/agent.toml")).unwrap();
    let client = parse_client(&file("client.toml"), include_str!("../../../../config/client.toml"));
    assert_eq!(client.unwrap().ca, Path::new("config/ca.crt"));
}

/// Returns the file with all commented-out tables and keys enabled.
fn uncommented(text: &str) -> String {
    let is_setting = |line: &str| {
        let key = line.split(" = ").next().filter(|key| key.len() < line.len());
        let word = |key: &str| key.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        line.starts_with('[') || key.is_some_and(word)
    };
    let line = |line| match str::strip_prefix(line, "# ") {
        Some(setting) if is_setting(setting) => format!("{setting}\n"),
        _ => format!("{line}\n"),
    };
    text.lines().map(line).collect()
}

#[test]
fn example_files_are_valid_with_all_settings_uncommented() {
    let cluster = parse_cluster("cluster.toml", &uncommented(EXAMPLE)).unwrap().cluster;
    let db = &cluster.groups["db"];
    assert!(db.exclusive.is_some() && db.hooks.replication.is_some());
    assert!(cluster.groups["shop"].hooks.before.is_some());
    assert_eq!((cluster.devices.len(), cluster.notify.len(), cluster.observers.len()), (1, 4, 1));
    let file = Path::new("example.toml");
    let node =
        parse_node(file, &uncommented(include_str!("../../../../config/controller.toml"))).unwrap();
    assert!(!node.exec.is_empty() && !node.devices.is_empty());
    let observer = uncommented(include_str!("../../../../config/observer.toml"));
    assert!(!parse_observer(file, &observer).unwrap().exec.is_empty());
    let gateway = uncommented(include_str!("../../../../config/gateway.toml"));
    assert!(parse_gateway(file, &gateway).unwrap().kernel_gate.is_some());
    let agent = parse_agent(file, &uncommented(include_str!("../../../../config/agent.toml")));
    let agent = agent.unwrap();
    assert!(agent.kernel_gate.is_some() && agent.watchdog.is_some());
}

#[test]
fn example_cluster_file_shows_bounded_group_timing_device_and_notify_keys() {
    let example = uncommented(EXAMPLE);
    let keys = limits::TIMES.iter().map(|limit| limit.key);
    let keys = keys.chain(limits::NUMBERS.iter().map(|limit| limit.key));
    for key in keys {
        let table = key.split('.').next();
        let last = key.rsplit('.').next().unwrap();
        if !matches!(table, Some("groups" | "timing" | "devices" | "notify")) || table == Some(key)
        {
            continue;
        }
        assert!(example.contains(&format!("{last} =")), "{key} is not in config/cluster.toml");
    }
}
