//! Calls every mutating API route as a viewer and as a proposer, and checks in the audit log that
//! only the proposal took effect.
//!
//! Both are API roles. A viewer may only read, and a proposer may also request approval of a
//! planned switchover.

use biplane_api::ROUTES;
use biplane_net::identity::api_client_tls;
use serde_json::{Value, json};

use super::{admin, quiet_world, token};
use crate::evidence::TestDir;
use crate::hostile::wire::{connect_tls, exchange};
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

const SWITCH: &str = "/v1/groups/{name}/switch";
const PROPOSE: &str = "/v1/groups/{name}/propose";

/// Sends a request to one controller, and returns the status and body. Retries on server errors.
fn send(world: &World, node: usize, token: &str, line: &str, body: &str) -> (u16, String) {
    let request = format!(
        "{line} HTTP/1.1\r\nhost: x\r\nconnection: close\r\nauthorization: Bearer {token}\r\nif-match: *\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let tls = api_client_tls(&world.file("ca.crt")).unwrap();
    until(LIMIT, || {
        let stream = connect_tls(world.api_address(node), &tls, "127.0.0.1").unwrap();
        let answer = String::from_utf8(exchange(stream, request.as_bytes())).unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").ok_or("no answer")?;
        let status = head[9..12].parse().unwrap();
        if status < 500 { Ok((status, body.to_owned())) } else { Err(answer) }
    })
}

/// Returns the commands in the audit log whose author is `name`.
fn logged_by(world: &World, name: &str) -> Vec<String> {
    let dir = TestDir::new();
    let file = dir.path().join("audit");
    admin(world, &["audit", "export", file.to_str().unwrap()]);
    let export = std::fs::read_to_string(file).unwrap();
    let lines = export.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let entries =
        lines.filter_map(|line| serde_json::from_str::<Value>(line["entry"].as_str()?).ok());
    let commands =
        entries.flat_map(|entry| entry["commands"].as_array().cloned().unwrap_or_default());
    // Skip the leader's alarm about a request, which names the request's author too.
    let commands = commands.filter(|it| it.get("alarms").is_none()).map(|it| it.to_string());
    commands.filter(|command| command.contains(&format!(r#""by":"{name}""#))).collect()
}

#[test]
fn viewer_changes_nothing_and_proposer_only_requests_approval() {
    let world = quiet_world();
    let (viewer, proposer) = (token(&world, "vic", "viewer"), token(&world, "bot", "proposer"));
    let (status, body) = send(&world, 0, &proposer, "POST /v1/groups/shop/propose", "{}");
    assert_eq!(status, 202, "{body}");
    let ask = serde_json::from_str::<Value>(&body).unwrap()["ask"].as_str().unwrap().to_owned();

    // Skip login and logout: they change no cluster state, and grant no more rights than their
    // token has.
    let changing =
        ROUTES.iter().filter(|row| row.method != "GET" && !row.path.starts_with("/v1/log"));
    let config = std::fs::read_to_string(world.file("cluster.toml")).unwrap();
    let config = format!(r#""text":{},"#, json!(config));
    let mut dry_runs = Vec::new();
    for (node, row) in (0..3).cycle().zip(changing) {
        let name = if row.path.starts_with("/v1/planes") { "east" } else { "shop" };
        let line =
            format!("{} {}", row.method, row.path.replace("{name}", name).replace("{id}", &ask));
        let of_group = ["/v1/drills", "/v1/shifts"].contains(&row.path);
        let required = match row.path {
            "/v1/site-drills" => r#""kind":"site","#,
            "/v1/config" => config.as_str(),
            _ if of_group => r#""group":"shop","#,
            _ => "",
        };
        let with = |fields: &str| format!("{{{required}{fields}}}");
        for token in [&viewer, &proposer] {
            let proposes = *token == proposer && row.path == PROPOSE;
            let mut bodies = vec![with(r#""kind":"forced""#), with(r#""override":["rule"]"#)];
            if !proposes {
                let fields =
                    [r#""reason":"""#, r#""dry_run":false"#, r#""dry_run":true,"dry_run":false"#];
                bodies.extend(fields.map(with));
            }
            if [SWITCH, PROPOSE].contains(&row.path) {
                bodies.push(with(r#""kind":"forced","accept_loss":"any""#));
            }
            if of_group {
                // A drill of this kind moves nothing, but it is recorded, so it must be refused
                // too.
                bodies.push(with(r#""kind":"dry-run""#));
            }
            for body in bodies {
                let (status, answer) = send(&world, node, token, &line, &body);
                assert!(
                    status == 403 && answer.contains("has the role"),
                    "{line} {body}: {answer}"
                );
            }
            match send(&world, node, token, &line, &with(r#""dry_run":true"#)) {
                (200, _) => dry_runs.push(row.path),
                (status, answer) => assert_eq!(status, 403, "{line}: {answer}"),
            }
        }
    }
    let mut expected = [
        "/v1/config",
        SWITCH,
        PROPOSE,
        "/v1/drills",
        "/v1/site-drills",
        "/v1/planes/{name}/evacuate",
        "/v1/shifts",
    ];
    dry_runs.sort_unstable();
    expected.sort_unstable();
    assert_eq!(dry_runs, expected.map(|path| [path; 2]).concat());

    // Once this command appears, the audit log is complete up to it.
    admin(&world, &["deny", &ask]);
    until(LIMIT, || {
        logged_by(&world, "admin").concat().contains("answer").then_some(()).ok_or_else(String::new)
    });
    assert_eq!(logged_by(&world, "vic"), [""; 0]);
    let proposed = logged_by(&world, "bot");
    assert!(!proposed.is_empty(), "the log shows authors");
    assert!(
        proposed.iter().all(|it| it.starts_with(r#"{"propose":"#) && it.contains("planned")),
        "{proposed:?}"
    );
    assert_eq!(until(LIMIT, || world.api().get("/v1/asks")).as_array().unwrap().len(), 1);
    assert_eq!(world.switchovers(), [json!(null); 0]);
    world.wait_for_users_on(EAST);
}
