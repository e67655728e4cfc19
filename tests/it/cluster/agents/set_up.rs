//! Tests the messages that explain the usual mistakes in setting up an exclusive group.

use std::fs;

use super::super::super::process::until;
use super::super::super::world::{LIMIT, World};
use super::super::access::Client;
use super::{Storage, agent_file, exclusive, start, status};

/// Waits until the output of `biplane status` contains `words`.
fn status_says(world: &World, words: &str) {
    until(LIMIT, || match world.biplane(&["status", "--all"]) {
        (Some(0), output) if output.contains(words) => Ok(()),
        (_, output) => Err(format!("{words} is not in\n{output}")),
    });
}

#[test]
fn agent_setup_mistakes_are_reported_with_remedies() {
    let world = World::steady_of(exclusive);
    // Only a gateway holds the lease. It forwards to whatever runs on the plane, but cannot keep
    // the service from running twice.
    status_says(
        &world,
        "no agent is registered there; if its service must not run twice, start the agent's unit",
    );

    // Use a token that this cluster does not know.
    let storage = Storage(world.file("storage"));
    let file = agent_file(&world, "east", &storage);
    let good = fs::read_to_string(&file).unwrap();
    let bad = world.file("bad.token");
    fs::write(&bad, "bp_mistaken").unwrap();
    fs::write(&file, good.replacen("gateway.token", "bad.token", 1)).unwrap();
    let mut agent = start(&file);
    let output = agent.wait_for_line("lost a controller: it answers 401", LIMIT);
    assert!(output.contains(&format!("{} (`token` in agent.toml)", bad.display())), "{output}");
    agent.kill();
    let (exit, output) = Client::with_token(&world, "bp_mistaken").run(&["status", "--all"]);
    assert!(exit == Some(1) && output.contains("/mine (`token` in "), "{output}");

    // Configure an unknown group, and a service that fails to start.
    let shell = "activate = [\"/bin/sh\", \"-c\", \"";
    let fails = good.replacen(shell, &format!("{shell}exit 3; "), 1);
    assert_ne!(fails, good);
    let other = "[groups.shap]\nactivate = [\"/bin/true\"]\nfence = [\"/bin/true\"]\n";
    fs::write(&file, fails + other).unwrap();
    let mut agent = start(&file);
    agent.wait_for_line("the cluster has no exclusive group shap", LIMIT);
    let groups = status(&world, "east")["groups"].clone();
    let problem = |name: &str| {
        let group = groups.as_array().unwrap().iter().find(|group| group["group"] == name);
        group.unwrap()["problem"].as_str().map(str::to_owned)
    };
    assert!(problem("shap").unwrap().contains("correct [groups.shap] in agent.toml"), "{groups}");
    assert_eq!(problem("shop"), None);
    status_says(&world, "shop may run on east, but no agent there has reported it as started");
    agent.kill();

    // Restore the correct configuration.
    fs::write(&file, good).unwrap();
    let _agent = start(&file);
    storage.wait_for_writes("east");
    status_says(&world, "the active plane is healthy [");
}
