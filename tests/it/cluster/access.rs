//! Tests authentication by tokens and certificates in a running cluster.

use std::process::Command;

use super::super::process::{BIPLANE, Running, until};
use super::super::world::{EAST, LIMIT, World};
use crate::evidence::TestDir;

/// A CLI client with its own configuration directory.
pub(super) struct Client {
    dir: TestDir,
}

impl Client {
    /// Creates a client that authenticates with `token`.
    pub(super) fn with_token(world: &World, token: &str) -> Self {
        let client = Self::of(world, "token = \"mine\"\n");
        std::fs::write(client.dir.path().join("mine"), token).unwrap();
        client
    }

    fn of(world: &World, credential: &str) -> Self {
        let dir = TestDir::new();
        let text = std::fs::read_to_string(world.file("client.toml")).unwrap();
        let lines = text.lines().filter(|line| !line.starts_with("token"));
        let text: String = lines.map(|line| format!("{line}\n")).collect();
        std::fs::write(dir.path().join("client.toml"), text + credential).unwrap();
        std::fs::copy(world.file("ca.crt"), dir.path().join("ca.crt")).unwrap();
        Self { dir }
    }

    pub(super) fn dir(&self) -> &std::path::Path {
        self.dir.path()
    }

    pub(super) fn run(&self, args: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(BIPLANE);
        let ended = command.args(args).env("BIPLANE_DIR", self.dir.path()).output().unwrap();
        let output = String::from_utf8_lossy(&ended.stdout).into_owned();
        (ended.status.code(), output + &String::from_utf8_lossy(&ended.stderr))
    }
}

/// Runs a command as the admin, retrying until it succeeds, and returns its standard output.
pub(super) fn admin(world: &World, args: &[&str]) -> String {
    until(LIMIT, || {
        let mut command = Command::new(BIPLANE);
        let ended = command.args(args).env("BIPLANE_DIR", world.cluster_dir()).output().unwrap();
        if ended.status.success() {
            return Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned());
        }
        Err(String::from_utf8_lossy(&ended.stderr).into_owned())
    })
}

#[test]
fn token_is_limited_by_role_and_revoked_on_every_node() {
    let mut world = World::steady();
    let viewer = admin(&world, &["token", "create", "watcher", "--role", "viewer"]);
    let operator =
        admin(&world, &["token", "create", "night", "--role", "operator", "--group", "shop"]);
    let (viewer, operator) =
        (Client::with_token(&world, &viewer), Client::with_token(&world, &operator));
    let (code, output) = viewer.run(&["status"]);
    assert!(code == Some(0) && output.contains("shop"), "{output}");
    let (code, output) = viewer.run(&["switch", "shop", "--dry-run"]);
    assert!(code == Some(0) && output.contains("shop would switch"), "{output}");
    let (code, output) = viewer.run(&["switch", "shop"]);
    assert!(code == Some(1) && output.contains("`watcher` has the role viewer"), "{output}");
    let (code, output) = operator.run(&["freeze", "shop", "--reason", "night"]);
    assert_eq!(code, Some(0), "{output}");
    let (code, output) = operator.run(&["freeze", "--all"]);
    assert!(code == Some(1) && output.contains("may act on shop only"), "{output}");
    let (code, output) = operator.run(&["token", "list"]);
    assert!(code == Some(1) && output.contains("needs one of: admin"), "{output}");
    let (code, output) = operator.run(&["thaw", "shop"]);
    assert_eq!(code, Some(0), "{output}");

    let mut command = Command::new(BIPLANE);
    command.args(["events", "-f"]).env("BIPLANE_DIR", operator.dir.path());
    let mut follower = Running::start(&mut command);
    admin(&world, &["freeze", "shop", "--reason", "for the follower"]);
    follower.wait_for_line("for the follower", LIMIT);

    admin(&world, &["token", "revoke", "night"]);
    // Revocation also ends streams that were opened earlier.
    assert_eq!(follower.ended(LIMIT).code(), Some(1), "{:?}", follower.said);
    assert!(follower.said.join("\n").contains("was revoked"), "{:?}", follower.said);
    admin(&world, &["thaw", "shop"]);
    let listed = admin(&world, &["token", "list"]);
    assert!(listed.contains("night") && listed.contains("by admin at"), "{listed}");
    until(LIMIT, || {
        let (code, output) = operator.run(&["status", "--stale"]);
        let gone = code == Some(1) && output.contains("was revoked");
        if gone { Ok(()) } else { Err(output) }
    });
    // The revocation is in the replicated log, so it survives a restart of all nodes.
    (0..3).for_each(|node| world.kill_node(node));
    (0..3).for_each(|node| world.start_node(node));
    world.wait_until_healthy(EAST);
    let (code, output) = operator.run(&["status"]);
    assert!(code == Some(1) && output.contains("was revoked"), "{output}");
    assert_eq!(viewer.run(&["status"]).0, Some(0));
    assert_restarted_node_refuses_revoked_token(&mut world);
}

/// A node that was down during a revocation gets a request with the revoked token before it has
/// contacted any peer. It must not accept the request, which it would later forward to the leader.
fn assert_restarted_node_refuses_revoked_token(world: &mut World) {
    let second = admin(world, &["token", "create", "second", "--role", "admin"]);
    let second = Client::with_token(world, &second);
    // A node that has answered a linearizable read knows the new token.
    for node in 1..3 {
        until(LIMIT, || world.api_of(node).get("/v1/tokens"));
    }
    world.kill_node(0);
    let (code, output) = second.run(&["token", "revoke", "admin"]);
    assert_eq!(code, Some(0), "{output}");
    (1..3).for_each(|node| world.kill_node(node));
    world.start_node(0);
    let api = world.api_of(0);
    let asking = std::thread::spawn(move || {
        until(LIMIT, || {
            let frozen = api.post("/v1/groups/shop/freeze", &serde_json::json!({ "on": true }));
            let why = frozen.expect_err("he was revoked while this node was away");
            if why.contains("was revoked") { Ok(()) } else { Err(why) }
        });
    });
    // Give the request time to reach the node before the others start.
    until(LIMIT, || world.api_of(0).get("/v1/status?stale=true"));
    (1..3).for_each(|node| world.start_node(node));
    asking.join().expect("he is turned away");
}

/// Returns a client that logs in as the operator `ann`, with a new certificate.
fn operator_with_certificate(world: &World) -> Client {
    let client = Client::of(world, "certificate = \"ann.crt\"\nkey = \"ann.key\"\n");
    let made = Command::new(BIPLANE)
        .args(["certificate", "ann", "--role", "operator", "--cluster", "world", "--authority"])
        .arg(world.cluster_dir())
        .current_dir(client.dir.path())
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    client
}

#[test]
fn client_certificate_authenticates_until_its_name_is_revoked() {
    let world = World::steady();
    let client = operator_with_certificate(&world);
    let (code, output) = client.run(&["status"]);
    assert!(code == Some(0) && output.contains("shop"), "{output}");
    let (code, output) =
        client.run(&["switch", "shop", "--to", "west", "--reason", "by certificate"]);
    assert_eq!(code, Some(0), "{output}");
    assert_eq!(world.last_ended()["by"], "ann");
    let (code, output) = client.run(&["token", "list"]);
    assert!(code == Some(1) && output.contains("`ann` has the role operator"), "{output}");
    admin(&world, &["token", "revoke", "ann", "--certificate"]);
    until(LIMIT, || {
        let (code, output) = client.run(&["status"]);
        let gone = code == Some(1) && output.contains("`ann` was revoked");
        if gone { Ok(()) } else { Err(output) }
    });
}

/// Checks the CSRF protection. A browser sends its client certificate with every request, including
/// those that another site triggers.
#[test]
#[ignore = "needs curl"]
fn cross_site_request_with_client_certificate_is_refused() {
    crate::process::require_programs(&["curl"]);
    let world = World::steady();
    let client = operator_with_certificate(&world);
    let evacuate = |headers: &[&str]| {
        let url = format!("https://{}/v1/planes/west/evacuate", world.api_address(0));
        let mut command = Command::new("curl");
        command.args(["-sS", "-X", "POST", "--data", "", "-o", "answer", "-w", "%{http_code}"]);
        command.args(["--cacert", "ca.crt", "--cert", "ann.crt", "--key", "ann.key"]);
        headers.iter().for_each(|header| _ = command.args(["-H", header]));
        let ended = command.arg(url).current_dir(client.dir.path()).output().unwrap();
        String::from_utf8_lossy(&ended.stdout).into_owned()
    };
    let foreign = ["Origin: https://elsewhere.example", "Sec-Fetch-Site: cross-site"];
    assert_eq!(evacuate(&foreign), "403");
    assert_eq!(evacuate(&foreign[..1]), "403", "an older browser");
    assert_eq!(evacuate(&[]), "202", "a program means it");
}

/// A certificate from another CA is rejected with an explanation, and is recorded as a failed
/// login.
#[test]
fn certificate_from_foreign_ca_counts_as_failed_login() {
    let world = World::steady();
    let client = Client::of(&world, "certificate = \"eve.crt\"\nkey = \"eve.key\"\n");
    let here = |args: &[&str]| {
        let made = Command::new(BIPLANE).args(args).current_dir(client.dir.path()).output();
        assert!(made.as_ref().is_ok_and(|made| made.status.success()), "{made:?}");
    };
    here(&["init", "other", "--cluster", "world"]);
    here(&["certificate", "eve", "--role", "admin", "--cluster", "world", "--authority", "other"]);
    let (code, output) = client.run(&["status"]);
    assert!(code == Some(3) && output.contains("rejects this client's certificate"), "{output}");
    until(LIMIT, || {
        let events = world.api().get("/v1/events")?.to_string();
        let reported = events.contains("failed logins at") && events.contains("\"login\"");
        if reported { Ok(()) } else { Err(events) }
    });
}

#[test]
fn status_shows_days_of_fresh_short_lived_certificates_without_warning() {
    let world = World::steady_with(&["--certificate-days", "20"]);
    until(LIMIT, || {
        let status = world.api_of(1).get("/v1/status")?;
        let members = status["members"].as_array().cloned().unwrap_or_default();
        let soon = |member: &serde_json::Value| {
            matches!(member["certificate_days"].as_i64(), Some(18..=20))
        };
        let warned = status["warnings"].to_string().matches("expires in").count();
        let clocks = members
            .iter()
            .all(|member| member["clock_ms"].as_i64().is_some_and(|ms| ms.abs() < 1_000));
        if members.len() == 3 && members.iter().all(soon) && warned == 0 && clocks {
            return Ok(());
        }
        Err(status.to_string())
    });
}
