//! Faults in which controllers lose their disks during a lease: one controller is replaced, or all
//! are restored from a backup.

use std::time::Duration;

use biplane_harness::cluster::{NODES, PLANES, write};
use biplane_harness::process::Process;
use biplane_harness::wait::try_until;

use super::parts::now;
use super::round::LEASE;
use super::world::{LIMIT, World};

fn path(world: &World, name: &str) -> String {
    world.files.root().join(name).display().to_string()
}

/// Retries a command until it succeeds, because the cluster may briefly have no leader.
fn retry_command(world: &World, args: &[&str]) -> Result<String, String> {
    try_until(LIMIT, || world.files.run(args))
}

fn lose_disk(world: &mut World, node: usize) -> Result<(), String> {
    world.nodes[node].take().into_iter().for_each(Process::kill);
    let data = world.homes[node].join("data");
    std::fs::remove_dir_all(&data).map_err(|error| format!("{}: {error}", data.display()))
}

/// Waits until `controller list` shows a controller in this state.
fn is_listed(world: &World, node: usize, state: &str) -> Result<(), String> {
    try_until(LIMIT, || {
        let list = world.files.run(&["controller", "list"])?;
        let is_it = |line: &str| {
            let mut words = line.split_whitespace();
            words.next() == Some(NODES[node]) && words.any(|word| word.starts_with(state))
        };
        if list.lines().any(is_it) { Ok(()) } else { Err(list) }
    })
}

/// Destroys a controller's disk, and adds its replacement as a learner.
pub(crate) fn admit(world: &mut World, node: usize) -> Result<(), String> {
    lose_disk(world, node)?;
    is_listed(world, node, "lost")?;
    let (out, authority) = (path(world, "replaced"), world.files.cluster().display().to_string());
    let options = ["--hold", "--no-wait", "--authority", &authority, "--out", &out];
    retry_command(world, &[&["controller", "replace", NODES[node]], &options[..]].concat())?;
    world.homes[node] = out.into();
    world.start_node(node)?;
    is_listed(world, node, "learner")
}

/// Promotes the learner to a voter. The command returns once the old controller has left.
pub(crate) fn promote(world: &World, node: usize) -> Result<(), String> {
    retry_command(world, &["controller", "promote", NODES[node]]).map(drop)
}

/// Creates a token for a second operator, and then a backup that includes it.
pub(crate) fn back_up(world: &World) -> Result<(), String> {
    let ann = world.files.root().join("ann");
    std::fs::create_dir(&ann).map_err(|error| format!("{}: {error}", ann.display()))?;
    for file in ["ca.crt", "client.toml"] {
        let copied = std::fs::copy(world.files.cluster().join(file), ann.join(file));
        copied.map_err(|error| format!("{file}: {error}"))?;
    }
    write(
        &ann.join("token"),
        &retry_command(world, &["token", "create", "ann", "--role", "operator"])?,
    )?;
    retry_command(world, &["backup", &path(world, "backup")]).map(drop)
}

/// Destroys all disks, and restores the cluster with the route on plane `to`. No holder knows of
/// that route.
pub(crate) fn restore(world: &mut World, to: usize) -> Result<(), String> {
    (0..NODES.len()).try_for_each(|node| lose_disk(world, node))?;
    let (out, authority) = (path(world, "restored"), world.files.cluster().display().to_string());
    let (backup, route) = (path(world, "backup"), format!("db={}", PLANES[to]));
    world.files.run(&["restore", &backup, &out, "--authority", &authority, "--route", &route])?;
    world.homes = NODES.map(|name| world.files.root().join("restored").join(name));
    (0..NODES.len()).try_for_each(|node| world.start_node(node))
}

/// Has two operators certify that the old controllers are off, and checks that plane `to` does not
/// write until one lease length after the approval. `known` is the number of writes before the
/// fault.
pub(crate) fn reopen(world: &World, to: usize, known: usize) -> Result<(), String> {
    let certify = ["switch", "db", "--certify-fenced", PLANES[1 - to], "--no-wait"];
    retry_command(world, &[&certify[..], &["--reason", "their disks are gone"]].concat())?;
    let ask = try_until(LIMIT, || {
        let pending = world.files.json(&["pending"])?;
        pending[0]["id"].as_str().map(str::to_owned).ok_or_else(|| pending.to_string())
    })?;
    let approved = now();
    retry_command(world, &["--dir", &path(world, "ann"), "approve", &ask])?;
    world.wait_for_writes(to)?;
    let taken = world.taken();
    let first = taken[known..].iter().find(|write| write.plane == PLANES[to]);
    let waited = Duration::from_nanos(first.map_or(0, |write| write.at.saturating_sub(approved)));
    if waited < LEASE {
        return Err(format!("{} was written to {waited:?} after the approval", PLANES[to]));
    }
    retry_command(world, &["thaw", "--all"]).map(drop)
}
