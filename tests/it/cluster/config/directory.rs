//! Tests a cluster whose configuration is a directory: a viewer's diff, and removals by name.

use std::fs;

use super::super::super::process::until;
use super::super::super::world::{LIMIT, NODES, World};
use super::super::access::{Client, admin};
use super::{run_ok, version};

/// A group with a part or a safeguard of each kind that needs no other process.
const BLOG: &str = r#"[groups.blog]
services = ["blog"]
mode = "auto"
two_persons = true
drill_requirement = "30d"
[services.blog]
ENDPOINTS
checks = { one.kind = "tcp", two.kind = "tcp" }
[routes.diary]
group = "blog"
[zones."world.test".names."blog.world.test"]
group = "blog"
"#;

const OTHERS: &str = r#"[zones."world.test".records."old.world.test"]
a = ["192.0.2.1"]
[notify.chat]
webhook = "http://127.0.0.1:1/"
[rules.apart]
at_most = 1
of = ["blog", "shop"]
on = "west"
yields = ["blog"]
"#;

/// Returns `BLOG` with the endpoints of a service that runs.
fn blog_in(world: &World) -> String {
    let text = fs::read_to_string(world.file("cluster.toml")).unwrap();
    BLOG.replace("ENDPOINTS", text.lines().find(|line| line.starts_with("endpoints")).unwrap())
}

#[track_caller]
fn assert_ends((code, output): (Option<i32>, String), wanted: i32, parts: &[&str]) {
    assert_eq!(code, Some(wanted), "{output}");
    let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
    parts.iter().for_each(|part| assert!(output.contains(part), "no {part:?} in\n{output}"));
}

#[test]
fn directory_is_started_from_compared_and_applied_with_named_removals() {
    let world = World::steady_prepared(&[], |world| {
        fs::create_dir(world.file("teams")).unwrap();
        fs::copy(world.file("cluster.toml"), world.file("teams/main.toml")).unwrap();
        fs::write(world.file("teams/blog.toml"), blog_in(world)).unwrap();
        for node in NODES {
            let file = world.file(&format!("{node}/controller.toml"));
            let text = fs::read_to_string(&file).unwrap();
            fs::write(file, text.replace("../cluster.toml", "../teams")).unwrap();
        }
    });
    let path = |name: &str| world.file(name).to_str().unwrap().to_owned();
    let (teams, blog) = (path("teams"), path("teams/blog.toml"));
    until(LIMIT, || {
        let (_, output) = world.biplane(&["config", "show"]);
        if output.contains("# ---- blog.toml, lines 1 to 12") { Ok(()) } else { Err(output) }
    });

    // The comment makes the request longer than those of other dry runs may be.
    fs::write(path("teams/more.toml"), format!("{OTHERS}#{}", "x".repeat(100_000))).unwrap();
    let token = admin(&world, &["token", "create", "ci", "--role", "viewer"]);
    let viewer = Client::with_token(&world, &token);
    assert_ends(viewer.run(&["config", "diff", &blog]), 0, &["+ notify.chat (", "more.toml:3)"]);
    assert_ends(viewer.run(&["config", "apply", &teams]), 1, &["has the role viewer"]);
    let head = ["config", "apply", &path("teams/main.toml")];
    assert_ends(world.biplane(&head), 1, &["one file cannot remove groups"]);
    assert_eq!(version(&world), 1);
    run_ok(&world, &["config", "apply", &teams, "--no-removals"]);

    let allowing = |command: &str, names: &[&str]| {
        let flags = names.iter().flat_map(|name| ["--allow-removal", name]);
        let args = ["config", command, &teams, "--no-removals"].into_iter().chain(flags);
        world.biplane(&args.collect::<Vec<_>>())
    };
    let text = blog_in(&world);
    let lines = text.lines().enumerate().filter(|(at, _)| !(2..5).contains(at));
    let weaker: String = lines.flat_map(|(_, line)| [line, "\n"]).collect();
    fs::write(&blog, weaker.replace(", two.kind = \"tcp\"", "")).unwrap();
    let keys = ["groups.blog.mode", "groups.blog.two_persons", "groups.blog.drill_requirement"];
    let keys = [&keys[..], &["services.blog.checks.two"]].concat();
    assert_ends(allowing("diff", &["blog"]), 1, &keys);
    assert_ends(allowing("diff", &keys), 0, &[]);

    fs::remove_file(&blog).unwrap();
    fs::remove_file(path("teams/more.toml")).unwrap();
    let names = ["blog", "old.world.test", "notify.chat", "apart", "long-gone"];
    for left_out in 0..4 {
        let others = [&names[..left_out], &names[left_out + 1..]].concat();
        assert_ends(allowing("apply", &others), 1, &[names[left_out]]);
    }
    assert_ends(allowing("apply", &names), 0, &["configuration 3 is active"]);
    assert_ends(allowing("apply", &names), 0, &["already active"]);
    assert_ends(world.biplane(&["config", "apply", "--kept", "2"]), 0, &["(blog.toml:1)"]);
    assert_eq!(fs::read_dir(&teams).unwrap().count(), 1, "controllers write no directory");

    let text = run_ok(&world, &["config", "show", "--version", "2"]).replace("\"30d\"", "\"30x\"");
    let wish = serde_json::json!({ "text": text, "dry_run": true });
    let client = world.api().into_client();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let answer =
        runtime.block_on(client.put_json_over::<_, serde_json::Value>("/v1/config", &wish, "4"));
    let error = answer.unwrap_err().to_string();
    assert!(error.contains("blog.toml:5:21: "), "{error}");
}
