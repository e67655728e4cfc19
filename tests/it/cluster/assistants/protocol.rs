//! Tests `biplane mcp` with plain JSON-RPC on its standard streams.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use biplane_model::legible::steers;
use serde_json::{Value, json};

use super::{admin, client, quiet_world};
use crate::evidence::TestDir;
use crate::process::{BIPLANE, until};
use crate::world::{EAST, LIMIT, WEST, World};

/// An MCP server process that has completed the handshake.
struct Session {
    child: Child,
    lines: Receiver<String>,
    id: u64,
}

impl Session {
    fn start(dir: &Path) -> Self {
        let mut command = Command::new(BIPLANE);
        command.args(["mcp", "--parent", &std::process::id().to_string()]).env("BIPLANE_DIR", dir);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let (sender, lines) = channel();
        let out = BufReader::new(child.stdout.take().unwrap());
        std::thread::spawn(move || {
            out.lines().map_while(Result::ok).try_for_each(|it| sender.send(it))
        });
        let mut session = Self { child, lines, id: 0 };
        let client = json!({ "name": "test", "version": "1" });
        let hello =
            json!({ "protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": client });
        assert_eq!(session.ask("initialize", &hello)["result"]["serverInfo"]["name"], "biplane");
        session.send(r#"{"jsonrpc":"2.0","method":"notifications/initialized"}"#);
        session
    }

    fn send(&mut self, line: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    /// Sends a request and returns its response. Asserts that every output line is a JSON-RPC
    /// message without control characters.
    fn ask(&mut self, method: &str, params: &Value) -> Value {
        self.id += 1;
        let request =
            json!({ "jsonrpc": "2.0", "id": self.id, "method": method, "params": params });
        self.send(&request.to_string());
        loop {
            let line = self.lines.recv_timeout(3 * LIMIT).expect("a response");
            let message: Value = serde_json::from_str(&line).expect(&line);
            assert!(message["jsonrpc"] == "2.0" && is_clean(&message), "{line}");
            if message["id"] == self.id {
                return message;
            }
        }
    }

    fn call(&mut self, tool: &str, arguments: &Value) -> (bool, String, Value) {
        let response = self.ask("tools/call", &json!({ "name": tool, "arguments": arguments }));
        let result = &response["result"];
        let text = result["content"][0]["text"].as_str().unwrap_or_else(|| panic!("{response}"));
        let json = result["structuredContent"].clone();
        assert!(
            json.is_object() && json.to_string().len().max(text.len()) <= 32 << 10,
            "{response}"
        );
        (result["isError"] == true, text.to_owned(), json)
    }

    fn succeeds(&mut self, tool: &str, arguments: &Value) -> (String, Value) {
        until(LIMIT, || match self.call(tool, arguments) {
            (false, text, json) => Ok((text, json)),
            (true, text, _) => Err(format!("{tool}: {text}")),
        })
    }

    #[track_caller]
    fn fails(&mut self, tool: &str, arguments: &Value, words: &str) -> Value {
        let (failed, text, json) = self.call(tool, arguments);
        assert!(failed && text.contains(words), "{tool}: {text}");
        assert!(json["error"].as_str().is_some_and(|error| error.contains(words)), "{json}");
        json
    }

    /// Closes the server's input, waits for it to exit, and returns its standard error.
    fn end(mut self) -> String {
        drop(self.child.stdin.take());
        let ended = self.child.wait_with_output().unwrap();
        assert!(ended.status.success(), "{ended:?}");
        assert_eq!(self.lines.iter().collect::<Vec<_>>(), [""; 0]);
        String::from_utf8(ended.stderr).unwrap()
    }
}

fn is_clean(value: &Value) -> bool {
    let clean = |text: &str| text.chars().all(|c| c == '\n' || !steers(c));
    match value {
        Value::String(text) => clean(text),
        Value::Array(items) => items.iter().all(is_clean),
        Value::Object(fields) => fields.iter().all(|(key, value)| clean(key) && is_clean(value)),
        _ => true,
    }
}

#[test]
fn server_lists_tools_and_survives_bad_input_without_cluster() {
    let dir = TestDir::new();
    let mut session = Session::start(dir.path());
    let tools = session.ask("tools/list", &json!({}))["result"]["tools"].clone();
    let guide = include_str!("../../../../docs/guides/assistants.md");
    for tool in tools.as_array().unwrap() {
        let name = tool["name"].as_str().unwrap();
        assert_eq!(tool["annotations"]["readOnlyHint"], name != "propose_switch", "{tool}");
        assert!(guide.contains(&format!("\n| `{name}` |")), "the guide lacks the tool {name}");
    }
    session.fails("status", &json!({}), "has no client.toml");
    session.fails("status", &json!({ "dir": "/" }), "`dir` is unknown");
    session.fails("explain", &json!({ "subject": "--help\u{202e}" }), "not `--help\\u202e`");
    session.fails("events", &json!({ "since": "shop" }), "invalid value 'shop'");
    for (method, params, code) in [
        ("tools/call", json!({ "name": "switch\u{1b}" }), -32602),
        ("resources/read", json!({ "uri": "biplane://guides/../token\u{200b}" }), -32002),
        ("approve\u{202e}", json!({}), -32601),
        ("tools/call", json!({ "name": "x".repeat(100_000) }), -32600),
    ] {
        assert_eq!(session.ask(method, &params)["error"]["code"], code, "{method}");
    }
    let mut answer_to = |line: &str| -> Value {
        session.send(line);
        serde_json::from_str(&session.lines.recv_timeout(LIMIT).unwrap()).unwrap()
    };
    assert_eq!(answer_to("this is no JSON")["error"]["code"], -32700);
    let request = |id: &str, method: &str| json!({ "jsonrpc": "2.0", "id": id, "method": method });
    let batch = answer_to(&json!([request("a", "ping"), request("b", "tools/list")]).to_string());
    let results = batch.as_array().unwrap().iter().filter(|it| it["result"].is_object());
    assert_eq!(results.count(), 2, "{batch}");
    let uri = &session.ask("resources/list", &json!({}))["result"]["resources"][0]["uri"];
    let read = session.ask("resources/read", &json!({ "uri": uri }));
    let expected = include_str!("../../../../docs/guides/troubleshooting.md");
    assert_eq!(read["result"]["contents"][0]["text"], expected);
    session.end();
}

#[test]
fn assistant_reads_and_proposes_but_only_operator_approves() {
    let mut world = quiet_world();
    let (viewer, proposer) = (client(&world, "vic", "viewer"), client(&world, "bot", "proposer"));
    let operation = json!({ "group": "shop", "reason": "--forced is no option here" });

    let mut session = Session::start(viewer.dir());
    let (text, plan) = session.succeeds("plan_switch", &json!({ "group": "shop" }));
    assert_eq!(text, viewer.run(&["switch", "shop", "--dry-run"]).1);
    assert_eq!((&plan["from"], &plan["to"]), (&json!("east"), &json!("west")));
    let (text, _) = session.succeeds("plan_switch", &json!({ "group": "shop", "to": "east" }));
    assert!(text.contains("obstacle: "), "an obstacle is an answer: {text}");
    session.fails("propose_switch", &operation, "`vic` has the role viewer");
    long_output_is_cut(&world, &mut session);
    admin(&world, &["token", "revoke", "vic"]);
    until(LIMIT, || session.call("status", &json!({})).0.then_some(()).ok_or_else(String::new));
    session.fails("status", &json!({}), "the token of `vic` was revoked");
    assert_eq!(session.end(), "");

    let mut session = Session::start(proposer.dir());
    let (text, asked) = session.succeeds("propose_switch", &operation);
    let ask = asked["ask"].as_str().unwrap();
    assert_eq!(
        text,
        format!("{ask}: another person must approve it with `biplane approve {ask}`\n")
    );
    assert_eq!(session.succeeds("propose_switch", &operation).1["ask"], ask);
    let pending = &session.succeeds("pending", &json!({})).1["pending"][0];
    assert!(
        pending["proposed_by"] == "bot" && pending["proposal"]["kind"] == "planned",
        "{pending}"
    );
    let (code, output) = proposer.run(&["approve", ask]);
    assert!(code == Some(1) && output.contains("`bot` has the role proposer"), "{output}");
    assert!(world.switchovers().is_empty());
    world.wait_for_users_on(EAST);
    let (code, output) = world.biplane(&["approve", ask]);
    assert_eq!(code, Some(0), "{output}");
    world.wait_for_users_on(WEST);
    let (text, record) = session.succeeds("explain", &json!({ "subject": "last" }));
    assert!(
        record["by"] == "bot, approved by admin" && record["cause"] == operation["reason"],
        "{record}"
    );
    assert!(text.contains("bot, approved by admin"), "{text}");

    let mut too_strong = Session::start(&world.cluster_dir());
    let mut warning = String::new();
    BufReader::new(too_strong.child.stderr.take().unwrap()).read_line(&mut warning).unwrap();
    assert!(warning.contains("`admin` has the role admin"), "{warning}");
    too_strong.end();

    (0..2).for_each(|node| world.kill_node(node));
    let stale = until(LIMIT, || match session.call("status", &json!({})) {
        (true, text, json) if text.contains("no quorum") => Ok(json),
        other => Err(format!("{other:?}")),
    });
    assert_eq!(stale["groups"][0]["plane"], "west", "{stale}");
    world.kill_node(2);
    session.fails("status", &json!({}), "no controller answers");
    (0..3).for_each(|node| world.start_node(node));
    assert_eq!(session.succeeds("status", &json!({})).1["groups"][0]["plane"], "west");
    session.end();
}

/// Creates events with long reasons made of invisible characters, and asserts that the tool's
/// output is escaped and truncated.
fn long_output_is_cut(world: &World, session: &mut Session) {
    for n in 0..12 {
        let reason = format!("number {n}: {}\u{200b}", "\u{fe0f}".repeat(550));
        let freeze = json!({ "on": n % 2 == 0, "reason": reason });
        until(LIMIT, || world.api().post("/v1/groups/shop/freeze", &freeze));
    }
    let (text, newest) = session.succeeds("events", &json!({}));
    assert!(text.contains("[truncated: these are the last") && text.contains("number 11: \\ufe0f"));
    assert!(newest["truncated"]["events"].is_u64() && newest.to_string().contains("number 11"));
    assert!(!(text + &newest.to_string()).contains('\u{fe0f}'));
    let (text, oldest) = session.succeeds("events", &json!({ "since": "e0-0" }));
    assert!(text.contains("number 0:") && !text.contains("number 11:"));
    assert_eq!(oldest["events"][0], until(LIMIT, || world.api().get("/v1/events"))["events"][0]);
}
