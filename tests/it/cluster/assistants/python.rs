//! Calls every tool with the official Python MCP client, with and without the handshake of older
//! protocol versions.

use std::process::Command;

use serde_json::{Value, json};

use super::{admin, client, quiet_world};
use crate::process::BIPLANE;
use crate::world::{EAST, WEST};

#[test]
#[ignore = "needs BIPLANE_MCP_PYTHON, a Python with the package mcp"]
fn official_client_calls_every_tool_with_both_protocol_versions() {
    let python = std::env::var_os("BIPLANE_MCP_PYTHON")
        .expect("this test needs BIPLANE_MCP_PYTHON, a Python with the package mcp");
    let world = quiet_world();
    // `report` needs a switchover, and `drills` shows a drill.
    admin(&world, &["switch", "shop", "--to", "west"]);
    admin(&world, &["drill", "start", "shop", "--kind", "dry-run"]);
    let proposer = client(&world, "bot", "proposer");
    for (mode, version, from, to) in
        [("auto", "2026-07-28", WEST, EAST), ("legacy", "2025-11-25", EAST, WEST)]
    {
        world.wait_until_healthy(from);
        let values = json!({ "group": "shop", "subject": "shop", "reason": format!("by {mode}") });
        let mut command = Command::new(&python);
        command.args(["-c", include_str!("client.py"), mode, &values.to_string(), BIPLANE]);
        let ended = command.arg(proposer.dir()).output().unwrap();
        assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
        let seen: Value = serde_json::from_slice(&ended.stdout).unwrap();
        assert_eq!(seen["version"], version);
        assert!(seen["resources"][0].as_str().unwrap().starts_with("# Troubleshooting"));
        let results = &seen["results"];
        for (tool, result) in results.as_object().unwrap() {
            assert!(result["error"] == false && result["text"] != "", "{tool}: {result}");
        }
        for (tool, field, words) in [
            ("status", "/groups/0/name", "shop"),
            ("explain", "/group/name", "shop"),
            ("compare", "/compare/0/result", "advice"),
            ("report", "/group", "shop"),
            ("events", "/events/0/id", "switchover"),
            ("alarms", "/alarms", "alarm"),
            ("pending", "/pending", "no pending approval requests"),
            ("drills", "/drills/0/id", "dry-run"),
            ("plan_switch", "/steps/0", "shop would switch"),
            ("propose_switch", "/ask", "another person must approve"),
        ] {
            let result = &results[tool];
            let text = result["text"].as_str().unwrap_or_default();
            assert!(result["json"].pointer(field).is_some(), "{tool}: {result}");
            assert!(text.to_lowercase().contains(words), "{tool}: {text}");
        }
        world.wait_for_users_on(from);
        admin(&world, &["approve", results["propose_switch"]["json"]["ask"].as_str().unwrap()]);
        world.wait_for_users_on(to);
        assert_eq!(world.last_ended()["cause"], values["reason"]);
    }
}
