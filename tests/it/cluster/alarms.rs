//! Tests alarms and approval requests. An operator is notified by a signed webhook and by a
//! program, and responds on the command line.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use biplane_net::signature::signature;
use serde_json::Value;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, WEST, World};
use super::config::{in_force, run_ok, written};
use crate::evidence::TestDir;

const SECRET: &str = "a secret of more than sixteen bytes";

/// A webhook receiver. It rejects the first `raised` message, to force a retry.
struct Pager {
    address: SocketAddr,
    messages: Receiver<(String, Value)>,
    turned_away: Receiver<Value>,
}

impl Pager {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, messages) = channel();
        let (refused, turned_away) = channel();
        std::thread::spawn(move || {
            let mut refused = Some(refused);
            for stream in listener.incoming() {
                let Ok(mut stream) = stream else { return };
                let asked = read_request(&mut stream);
                let (head, body) = asked.split_once("\r\n\r\n").expect("a head and a body");
                let message: Value = serde_json::from_str(body).expect("JSON");
                let first = refused.take_if(|_| message["phase"] == "raised");
                let answer = if let Some(refused) = first {
                    if refused.send(message["id"].clone()).is_err() {
                        return;
                    }
                    "HTTP/1.1 503 Busy\r\ncontent-length: 0\r\n\r\n"
                } else {
                    if sender.send((checked(head, body), message)).is_err() {
                        return;
                    }
                    "HTTP/1.1 204 Thanks\r\n\r\n"
                };
                // The sender may have disconnected already.
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        Self { address, messages, turned_away }
    }

    /// Waits for a message with this phase, such as `raised`, and this kind of alarm. An empty
    /// `kind` matches any.
    fn wait_for_message(&self, phase: &str, kind: &str) -> Value {
        let began = Instant::now();
        let mut others = Vec::new();
        while began.elapsed() < LIMIT {
            let Ok((_, message)) = self.messages.recv_timeout(LIMIT) else { break };
            let kind_fits = kind.is_empty() || message["kind"] == kind;
            if message["phase"] == phase && kind_fits {
                return message;
            }
            others.push(message);
        }
        panic!("no {phase} {kind} among {others:#?}");
    }
}

fn read_request(stream: &mut std::net::TcpStream) -> String {
    let mut text = Vec::new();
    let mut bytes = [0; 4096];
    loop {
        let whole = String::from_utf8_lossy(&text).into_owned();
        if let Some((head, body)) = whole.split_once("\r\n\r\n") {
            let length = field(head, "content-length").parse::<usize>().expect("a length");
            if body.len() >= length {
                return whole;
            }
        }
        let read = stream.read(&mut bytes).expect("a request");
        assert!(read > 0, "it breaks off: {whole}");
        text.extend_from_slice(&bytes[..read]);
    }
}

fn field(head: &str, name: &str) -> String {
    let line = head.lines().find(|line| line.to_lowercase().starts_with(&format!("{name}:")));
    line.and_then(|line| Some(line.split_once(": ")?.1.to_owned())).expect("the field")
}

/// Asserts that the signature matches the body, and returns the notification's id.
fn checked(head: &str, body: &str) -> String {
    let given = field(head, "biplane-signature");
    let seconds = given[2..].split_once(',').expect("t=…,v1=…").0.parse().expect("seconds");
    assert_eq!(given, signature(SECRET.as_bytes(), seconds, body.as_bytes()));
    field(head, "biplane-notice")
}

/// Starts a cluster that notifies `pager` and a program, and whose group has `mode = "ask"`.
fn asking(pager: &Pager) -> World {
    let world = World::steady_prepared(&[], |world| {
        std::fs::write(world.file("pager.secret"), format!("{SECRET}\n")).unwrap();
        let log = world.file("told.log");
        for node in NODES {
            let file = world.file(&format!("{node}/controller.toml"));
            let text = std::fs::read_to_string(&file).unwrap();
            let more = format!(
                "\n[notify.pager]\nsecret = \"../pager.secret\"\n[notify.script]\n\
                 program = [\"/bin/sh\", \"-c\", \"cat >> {}\"]\n",
                log.display()
            );
            std::fs::write(&file, text + &more).unwrap();
        }
    });
    let text = in_force(&world);
    let notify = format!(
        "\n[notify.pager]\nwebhook = \"http://{}/hook\"\nalive = \"1s\"\n[notify.script]\nprogram = true\n",
        pager.address
    );
    let file = written(&world, &(text + &notify), &[("mode = \"auto\"", "mode = \"ask\"")]);
    let (code, output) =
        world.biplane(&["config", "apply", &file, "--reason", "ask first", "--yes"]);
    assert_eq!(code, Some(0), "{output}");
    world.wait_until_healthy(EAST);
    world
}

#[test]
fn group_fails_over_after_notified_operator_approves() {
    let pager = Pager::start();
    let mut world = asking(&pager);
    pager.wait_for_message("alive", "");
    world.kill_plane(EAST);
    let raised = pager.wait_for_message("raised", "ask");
    assert_eq!((&raised["cluster"], &raised["group"]), (&"world".into(), &"shop".into()));
    // The retry has the same id, so that receivers can deduplicate.
    assert_eq!(pager.turned_away.try_recv().as_ref(), Ok(&raised["id"]));
    until(LIMIT, || {
        let reported = std::fs::read_to_string(world.file("told.log")).unwrap_or_default();
        if reported.contains("\"kind\":\"ask\"") { Ok(()) } else { Err(reported) }
    });
    let pending = run_ok(&world, &["pending"]);
    assert!(pending.contains("open") && pending.contains("shop"), "{pending}");
    let alarms = run_ok(&world, &["alarms"]);
    let id = alarms.split_whitespace().find(|word| word.starts_with('a') && word.contains('-'));
    let id = id.expect("an id").to_owned();
    let output = run_ok(&world, &["ack", &id, "--reason", "looking"]);
    assert!(output.contains("acknowledged"), "{output}");
    pager.wait_for_message("acknowledged", "ask");
    assert!(world.switchovers().is_empty(), "nothing moved before the answer");

    let output = run_ok(&world, &["approve", "shop", "--reason", "east is gone"]);
    assert!(output.contains("shop is on west"), "{output}");
    world.wait_for_users_on(WEST);
    let last = world.last_ended();
    assert_eq!((&last["kind"], &last["by"]), (&"approved".into(), &"admin".into()), "{last:#}");
    pager.wait_for_message("cleared", "ask");
    let (code, output) = world.biplane(&["approve", "shop"]);
    assert!(code == Some(1) && output.contains("there is no approval request"), "{output}");
    let events = run_ok(&world, &["events"]);
    assert!(events.contains("approved by admin: east is gone"), "{events}");
}

#[test]
fn new_leader_raises_member_lost_and_clears_it_on_return() {
    let pager = Pager::start();
    let mut world = asking(&pager);
    let leader = world.leader();
    world.kill_node(leader);
    let raised = pager.wait_for_message("raised", "member-lost");
    assert_eq!(raised["subject"], NODES[leader]);
    let metrics = until(LIMIT, || {
        let other = (leader + 1) % NODES.len();
        let text = world.api_of(other).text("/metrics")?;
        let line = "biplane_alarms{kind=\"member-lost\"} 1";
        if text.lines().any(|l| l == line) { Ok(text) } else { Err(text) }
    });
    assert!(metrics.contains("biplane_alarms{kind=\"held\"} 0"), "{metrics}");
    world.start_node(leader);
    pager.wait_for_message("cleared", "member-lost");
}

#[test]
fn timed_freeze_expires_and_shows_its_author() {
    let world = World::steady();
    let output = until(LIMIT, || match world.biplane(&["freeze", "shop", "--for", "3s"]) {
        (Some(0), output) => Ok(output),
        (_, output) => Err(output),
    });
    assert!(output.contains("for 3.0 s"), "{output}");
    let group = world.api().get("/v1/groups/shop").unwrap();
    assert_eq!(group["frozen_by"]["by"], "admin", "{group:#}");
    assert!(group["frozen_by"]["until"].is_u64(), "{group:#}");
    until(LIMIT, || {
        let group = world.api().get("/v1/groups/shop")?;
        if group["frozen"].is_null() { Ok(()) } else { Err(group.to_string()) }
    });
    let (_, output) = world.biplane(&["freeze", "shop", "--for", "1h"]);
    assert!(output.contains("no automatic switchovers for 1 h"), "{output}");
    let (_, output) = world.biplane(&["freeze", "shop", "--for", "5m"]);
    assert!(output.contains("already frozen by admin") && !output.contains("5 min"), "{output}");
    assert_eq!(world.biplane(&["thaw", "shop"]).0, Some(0));
    let (code, output) = world.biplane(&["freeze", "shop", "--for", "soon"]);
    assert!(code == Some(2) && output.contains("write for example 90s"), "{output}");
    let body = serde_json::json!({ "on": true, "for_ms": 0 });
    let refused = world.api().post("/v1/groups/shop/freeze", &body).unwrap_err();
    assert!(refused.contains("from 1 to 31536000000"), "{refused}");
}

#[test]
fn failed_logins_are_logged_and_raise_alarm() {
    let world = World::steady();
    run_ok(&world, &["status"]);
    let bad = TestDir::new();
    for file in ["client.toml", "ca.crt"] {
        std::fs::copy(world.file(file), bad.path().join(file)).unwrap();
    }
    let client = std::fs::read_to_string(world.file("client.toml")).unwrap();
    let name = client.lines().find_map(|line| line.strip_prefix("token = ")).expect("a token file");
    std::fs::write(bad.path().join(name.trim_matches('"')), "no-such-token\n").unwrap();
    let dir = bad.path().to_str().expect("ASCII");
    let (code, output) = world.biplane(&["status", "--dir", dir]);
    assert!(code == Some(1), "{output}");
    until(LIMIT, || {
        let events = world.api().get("/v1/events")?.to_string();
        if events.contains("failed logins at") { Ok(()) } else { Err(events) }
    });
    // The alarm needs ten failures at one controller, which reports them only every ten seconds.
    for _ in 0..10 {
        world.biplane(&["status", "--dir", dir]);
    }
    until(LIMIT, || {
        world.biplane(&["status", "--dir", dir]);
        let alarms = world.api().get("/v1/alarms")?.to_string();
        if alarms.contains("\"logins\"") { Ok(()) } else { Err(alarms) }
    });
}

#[test]
fn outage_that_ends_before_approval_is_reported_with_its_cause() {
    let pager = Pager::start();
    let mut world = asking(&pager);
    world.kill_plane(EAST);
    let raised = pager.wait_for_message("raised", "ask");
    assert!(raised["text"].as_str().unwrap().contains("connection refused"), "{raised}");
    let consoles =
        [0, 1, 2].map(|node| format!("https://{}/#/group/shop", world.api_address(node)));
    assert!(consoles.iter().any(|url| raised["url"] == *url), "{raised}");
    assert!(run_ok(&world, &["report"]).contains("The outage is not over"));

    world.start_plane(EAST);
    pager.wait_for_message("cleared", "ask");
    world.wait_until_healthy(EAST);
    let outages = world.api().get("/v1/outages?group=shop").unwrap();
    let id = outages[0]["id"].as_str().unwrap();
    for format in ["text", "md", "html", "json"] {
        let report = run_ok(&world, &["report", "last", "--format", format]);
        for part in [id, "connection refused", "waited for approval", "There was no switchover"] {
            assert!(report.contains(part), "{part}: {report}");
        }
    }
    assert!(run_ok(&world, &["report", "--outages"]).contains(id));

    // A later switchover becomes the last incident, but the outage remains available by its id.
    run_ok(&world, &["switch", "shop"]);
    assert!(run_ok(&world, &["report"]).contains("Switchover of shop: s"));
    assert!(run_ok(&world, &["report", id]).contains("The checks on east passed again"));
    assert_eq!(world.biplane(&["report", "o1-9"]).0, Some(1));
}
