//! Tests changing and rolling back the configuration of a running cluster.

mod directory;
mod mistakes;

use std::path::Path;

use serde_json::Value;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, WEST, World};

pub(super) fn run_ok(world: &World, args: &[&str]) -> String {
    let (code, output) = world.biplane(args);
    assert_eq!(code, Some(0), "{args:?}: {output}");
    output
}

/// Returns the active cluster file, waiting until a leader has logged its text.
pub(super) fn in_force(world: &World) -> String {
    until(LIMIT, || match world.biplane(&["config", "show"]) {
        // The version number follows the text, on standard error.
        (Some(0), output) => match output.rsplit_once("biplane: configuration ") {
            Some((text, number)) if number.contains("--version") => Ok(text.to_owned()),
            _ => Err(output),
        },
        (_, output) => Err(output),
    })
}

/// Applies the replacements `change` to `text`, writes the result to `wanted.toml`, and returns its
/// path.
pub(super) fn written(world: &World, text: &str, change: &[(&str, &str)]) -> String {
    let mut text = text.to_owned();
    for (from, to) in change {
        let changed = text.replacen(from, to, 1);
        assert_ne!(changed, text, "{from} stands there");
        text = changed;
    }
    let file = world.file("wanted.toml");
    std::fs::write(&file, text).unwrap();
    file.to_str().expect("ASCII").to_owned()
}

/// Adds a second group, `blog`, with its own DNS name and route.
fn with_blog(text: &str) -> String {
    let services = text.replacen(
        "services = [\"web\", \"cart\", \"pay\"]",
        "services = [\"web\", \"cart\"]",
        1,
    );
    let name = "\n[zones.\"world.test\".names.\"blog.world.test\"]\ngroup = \"blog\"\neast = [\"127.0.0.11\"]\nwest = [\"127.0.0.12\"]\n";
    format!(
        "{services}\n[groups.blog]\nservices = [\"pay\"]\nhome = \"west\"\nmode = \"observe\"\n{name}"
    )
}

fn version(world: &World) -> Value {
    world.api().get("/v1/config").unwrap()["version"].clone()
}

#[test]
fn running_cluster_applies_and_rolls_back_configuration() {
    let mut world = World::steady();
    let first = in_force(&world);
    let own = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    assert_eq!(first, own, "the text is that of the file, comments and all");
    let file = written(&world, &with_blog(&first), &[("ttl = 1", "ttl = 2")]);

    let output = run_ok(&world, &["config", "diff", &file]);
    assert!(
        output.contains("+ groups.blog\n")
            && output.contains("preferred_plane = \"west\"\n")
            && output.contains("~ groups.shop.services: - \"pay\"\n")
            && output.contains("~ zones.\"world.test\".ttl: 1 → 2\n"),
        "{output}"
    );
    assert!(!output.contains("nanos"), "{output}");
    assert_eq!(version(&world), 1, "a dry run changes nothing");
    world.wait_until_healthy(EAST);

    let apply = ["config", "apply", &file, "--version", "1", "--reason", "a blog"];
    let output = run_ok(&world, &apply);
    assert!(output.contains("configuration 2 is active. Each controller"), "{output}");
    let wanted = std::fs::read_to_string(&file).unwrap();
    until(LIMIT, || {
        let now = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
        if now == wanted {
            Ok(())
        } else {
            Err("no controller has written its file anew".to_owned())
        }
    });
    let output = run_ok(&world, &apply);
    assert!(output.contains("configuration 2 is already active: nothing has changed"), "{output}");
    assert!(!output.contains("refused"), "{output}");
    assert_eq!(version(&world), 2, "the same again is no other");
    for (node, name) in NODES.iter().enumerate() {
        until(LIMIT, || {
            let status = world.api_of(node).get("/v1/status?stale=true")?;
            let groups = status["groups"].as_array().map_or(0, Vec::len);
            if groups == 2 { Ok(()) } else { Err(format!("{name} has {groups}")) }
        });
        until(LIMIT, || resolves(&world, node, "blog.world.test", WEST));
        world.by_dns(node).is(EAST).unwrap();
    }
    world.wait_for_users_on(EAST);
    assert!(world.switchovers().is_empty(), "no route moved by it");
    for node in 0..NODES.len() {
        let log = world.node_mut(node).output_so_far();
        assert!(!log.iter().any(|line| line.contains("cluster file differs")), "{log:?}");
    }
    let output = run_ok(&world, &["config", "show", "--list"]);
    assert!(output.contains("a blog"), "{output}");

    // The new configuration is in effect: the smaller `shop` group fails over when its plane dies.
    world.kill_plane(EAST);
    world.wait_for_users_on(WEST);
    world.start_plane(EAST);

    // Roll back to the first configuration, which must stay active after all nodes restart.
    run_ok(&world, &["config", "apply", "--kept", "1", "--reason", "no blog", "--yes"]);
    assert_eq!(in_force(&world), own);
    (0..3).for_each(|node| world.kill_node(node));
    (0..3).for_each(|node| world.start_node(node));
    world.wait_until_healthy(WEST);
    assert_eq!(version(&world), 3);
    until(LIMIT, || match resolves(&world, 0, "blog.world.test", WEST) {
        Ok(()) => Err("the name is still there".to_owned()),
        Err(_) => Ok(()),
    });
}

fn resolves(world: &World, node: usize, name: &str, plane: usize) -> Result<(), String> {
    world.by_name(node, name).is(plane)
}

#[test]
fn invalid_configuration_is_refused_and_differing_file_only_warns() {
    let mut world = World::steady();
    let first = in_force(&world);
    let refused = |args: &[&str], words: &str| {
        let (code, output) = world.biplane(args);
        assert!(code == Some(1) && output.contains(words), "{args:?} {code:?}: {output}");
    };
    let other = written(&world, &first, &[("cluster = \"world\"", "cluster = \"other\"")]);
    refused(&["config", "apply", &other], "cannot be changed while the cluster runs");
    let faulty = written(&world, &first, &[("ttl = 1", "ttl = \"soon\"")]);
    refused(&["config", "apply", &faulty], "wanted.toml:");
    refused(&["config", "apply", "--kept", "9"], "no kept configuration");
    let good = written(&world, &first, &[("ttl = 1", "ttl = 3")]);
    refused(&["config", "apply", &good, "--version", "7"], "based on configuration 7");
    assert_eq!(version(&world), 1);

    // A node whose cluster file differs warns about it, and uses the active configuration.
    let node = world.leader();
    world.kill_node(node);
    std::fs::copy(Path::new(&good), world.file("cluster.toml")).unwrap();
    world.start_node(node);
    world.node_mut(node).wait_for_line("this controller's cluster file differs", LIMIT);
    world.wait_until_healthy(EAST);
    let status = until(LIMIT, || world.api_of(node).get("/v1/status"));
    let warnings = status["warnings"].to_string();
    assert!(warnings.contains("differs from the active configuration 1"), "{warnings}");
    run_ok(&world, &["config", "apply", &good, "--yes"]);
    let differs = |wanted: bool| {
        until(LIMIT, || {
            let warnings = world.api_of(node).get("/v1/status")?["warnings"].to_string();
            if warnings.contains("differs") == wanted { Ok(()) } else { Err(warnings) }
        });
    };
    differs(false);
    // A running node rereads the file, so the warning follows changes to it.
    std::fs::write(world.file("cluster.toml"), &first).unwrap();
    differs(true);
    std::fs::copy(Path::new(&good), world.file("cluster.toml")).unwrap();
    differs(false);
}
