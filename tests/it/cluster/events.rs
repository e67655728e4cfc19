//! Tests the event stream while nodes are killed and restarted.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use biplane_api::FreezeBody;
use biplane_api::client::EventUpdate;
use biplane_model::EventId;

use super::super::process::{BIPLANE, until};
use super::super::world::{EAST, LIMIT, NODES, World};

/// The number of events to generate, and the number of node kills among them.
const EVENTS: usize = 1_000;
const KILLS: usize = 5;

/// Follows the event stream until `stop` is set and the stream is idle. The thread returns the ids
/// of the events and the number of reconnections.
fn follow(world: &World, stop: Arc<AtomicBool>) -> std::thread::JoinHandle<(Vec<String>, usize)> {
    let client = Arc::new(world.api().into_client());
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let mut watch = client.events(Some(EventId::default()));
            let (mut received, mut moves) = (Vec::new(), 0);
            loop {
                match tokio::time::timeout(Duration::from_secs(2), watch.next()).await {
                    Ok(EventUpdate::Event(event)) => received.push(event.id.to_string()),
                    Ok(EventUpdate::Lost { .. }) => moves += 1,
                    Ok(EventUpdate::Gap) => panic!("a gap after {:?}", received.last()),
                    // The stream is idle, which means the end only if `stop` is set.
                    Err(_) if stop.load(Ordering::Relaxed) => return (received, moves),
                    Err(_) => {}
                }
            }
        })
    })
}

#[test]
fn event_stream_has_no_gaps_or_duplicates_across_reconnects() {
    let mut world = World::steady();
    let stop = Arc::new(AtomicBool::new(false));
    let watcher = follow(&world, Arc::clone(&stop));
    let (api, mut done) = (world.api(), 0);
    let mut killed: Option<usize> = None;
    for number in 0..EVENTS {
        if number % (EVENTS / KILLS) == EVENTS / KILLS / 2 {
            let node = (number / (EVENTS / KILLS)) % NODES.len();
            world.kill_node(node);
            killed = Some(node);
        }
        if let Some(node) = killed.filter(|_| number % (EVENTS / KILLS) == 0) {
            world.start_node(node);
            killed = None;
        }
        let body = FreezeBody {
            on: number % 2 == 0,
            reason: format!("number {number}"),
            for_ms: None,
            abort: false,
        };
        until(LIMIT, || api.post("/v1/groups/shop/freeze", &body));
        done += 1;
    }
    if let Some(node) = killed {
        world.start_node(node);
    }
    world.wait_for_users_on(EAST);
    stop.store(true, Ordering::Relaxed);
    let (received, moves) = watcher.join().unwrap();
    assert!(moves >= 1, "the watcher was never moved");
    let kept = until(LIMIT, || world.api().get("/v1/events"));
    assert_eq!(kept["gap"], false);
    let list = kept["events"].as_array().unwrap();
    let logged: Vec<&str> = list.iter().filter_map(|event| event["id"].as_str()).collect();
    // Unrelated events may have been logged after the watcher stopped.
    let (till_then, later) = logged.split_at(received.len().min(logged.len()));
    assert_eq!(received, till_then, "heard and kept");
    let after = &list[list.len() - later.len()..];
    assert!(after.iter().all(|event| event["kind"] != "freeze"), "not heard: {after:?}");
    let freezes = list.iter().filter(|event| event["kind"] == "freeze").count();
    assert!(freezes >= done, "{freezes} of {done}");
    // Every node has the same newest event. That need not be the newest of `kept`, because an alarm
    // about a killed node can still be raised or cleared.
    until(LIMIT, || {
        let newest = |node| Ok(world.api_of(node).get("/v1/events")?["newest"].to_string());
        let all = (0..NODES.len()).map(newest).collect::<Result<Vec<_>, String>>()?;
        if all.iter().all(|id| *id == all[0]) { Ok(()) } else { Err(all.join(", ")) }
    });
}

#[test]
fn events_follow_exits_when_its_pipe_is_closed() {
    let world = World::steady();
    let freeze = |on| {
        world.api().post(
            "/v1/groups/shop/freeze",
            &FreezeBody { on, reason: String::new(), for_ms: None, abort: false },
        )
    };
    freeze(true).unwrap();
    let mut command = std::process::Command::new(BIPLANE);
    command.args(["events", "--follow"]).env("BIPLANE_DIR", world.cluster_dir());
    let mut child = command.stdout(std::process::Stdio::piped()).spawn().unwrap();
    let mut out = std::io::BufReader::new(child.stdout.take().unwrap());
    let mut line = String::new();
    std::io::BufRead::read_line(&mut out, &mut line).unwrap();
    assert!(line.contains("freeze"), "{line}");
    drop(out);
    let status = until(LIMIT, || {
        freeze(false)?;
        child.try_wait().unwrap().ok_or_else(|| "it follows on".to_owned())
    });
    assert!(status.success(), "{status}");
}
