//! Tests decisions that operators rely on: a dry run predicts the real command, another operator's
//! freeze is pointed out, and a planned switchover starts no cooldown (dwell).

use crate::world::{EAST, LIMIT, WEST, World};

/// Runs `biplane switch` with these arguments.
fn switch(world: &World, args: &[&str]) -> (Option<i32>, String) {
    world.biplane(&[&["switch"], args].concat())
}

#[test]
fn planned_switch_warns_of_freeze_and_starts_no_cooldown() {
    let mut world = World::steady_of(|text| text.replace("dwell = \"0s\"", "dwell = \"10m\""));
    check_case_folding_and_suggestions(&world);
    check_dry_run_matches_command(&world);

    let (code, output) = world.biplane(&["freeze", "shop", "--reason", "release"]);
    assert_eq!(code, Some(0), "{output}");
    let frozen = "shop is frozen by admin since ";
    let (code, output) = switch(&world, &["shop", "--dry-run"]);
    assert!(code == Some(0) && output.contains(frozen), "{output}");
    let (code, output) = switch(&world, &["shop", "--to", "west"]);
    assert!(code == Some(0) && output.contains(&format!("warning: {frozen}")), "{output}");
    let kept = world.last_ended()["passed_over"][0].as_str().unwrap_or_default().to_owned();
    assert!(
        kept.starts_with(frozen) && kept.ends_with("a manual switch moves it anyway"),
        "{kept}"
    );
    let (code, output) = world.biplane(&["thaw", "shop"]);
    assert_eq!(code, Some(0), "{output}");

    // The plane fails soon after the planned switchover. The ten-minute cooldown must not delay the
    // failover.
    world.wait_until_healthy(WEST);
    world.kill_plane(WEST);
    world.wait_for_users_on(EAST);
    assert!(LIMIT.as_secs() < 600, "it was no dwell that ended");
}

fn check_case_folding_and_suggestions(world: &World) {
    for args in [["Shop", "--to", "west", "--dry-run"], ["shop", "--to", "WEST", "--dry-run"]] {
        let (code, output) = switch(world, &args);
        assert_eq!(code, Some(0), "{args:?}: {output}");
    }
    for (args, meant) in [
        (&["switch", "shop", "--to", "wset", "--dry-run"][..], "did you mean `west`?"),
        (&["explain", "shpo"], "did you mean `shop`?"),
        (&["freeze", "shpo"], "did you mean `shop`?"),
        (&["exclude", "wset"], "did you mean `west`?"),
        (&["evacuate", "wset", "--dry-run"], "did you mean `west`?"),
        (&["drill", "plan", "shpo"], "did you mean `shop`?"),
        (&["shift", "plan", "shpo"], "did you mean `shop`?"),
    ] {
        let (code, output) = world.biplane(args);
        assert!(code != Some(0) && output.contains(meant), "{args:?}: {output}");
    }
    let answer = world.api().get("/v1/groups/Shop").unwrap_err();
    assert!(answer.contains("did you mean `shop`?"), "{answer}");
}

fn check_dry_run_matches_command(world: &World) {
    let named = ["shop", "--to", "west", "--override", "nosuchrule"];
    let why = "there is no rule `nosuchrule`";
    for args in [&[&named[..], &["--dry-run"]].concat()[..], &named] {
        let (code, output) = switch(world, args);
        assert!(code == Some(1) && output.contains(why), "{args:?}: {code:?} {output}");
    }
}
