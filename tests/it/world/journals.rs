//! Checks with real processes that decisions are replayable (P9 in
//! `docs/development/guarantees.md`): every journal that a test's nodes wrote must replay with the
//! same outputs.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::Value;

use super::super::process::{BIPLANE, until};
use super::{LIMIT, NODES, World};

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // Journals are flushed once a second, and must contain what led to the failure.
            std::thread::sleep(Duration::from_millis(1_500));
            return;
        }
        // Wait for a non-empty journal: it is flushed once a second, and some tests are shorter.
        until(LIMIT, || {
            let inputs: u64 = self.replay_all().iter().map(Replayed::inputs).sum();
            if inputs > 0 { Ok(()) } else { Err("no node has a journal".to_owned()) }
        });
        for node in &mut self.nodes {
            drop(node.take());
        }
        self.replay_all();
    }
}

/// The output of `biplane replay --json`.
#[derive(Debug)]
pub(crate) struct Replayed(pub(crate) Value);

impl Replayed {
    pub(crate) fn segments(&self) -> &[Value] {
        self.0["segments"].as_array().expect("a list")
    }

    /// Returns the number of replayed inputs.
    pub(crate) fn inputs(&self) -> u64 {
        self.segments().iter().filter_map(|segment| segment["inputs"].as_u64()).sum()
    }
}

impl World {
    /// Replays the journal of each node, and asserts that the outputs match the recording.
    pub(crate) fn replay_all(&self) -> Vec<Replayed> {
        let started = NODES.map(|node| self.start_replay(node));
        started.into_iter().flatten().map(ended).collect()
    }

    /// Returns a node's journal directory.
    pub(crate) fn journal(&self, node: &str) -> std::path::PathBuf {
        self.file(&format!("{node}/data/journal"))
    }

    fn start_replay(&self, node: &str) -> Option<Child> {
        let dir = self.journal(node);
        let files = std::fs::read_dir(&dir).map_or(0, Iterator::count);
        let mut command = Command::new(BIPLANE);
        command.args(["replay", "--json"]).arg(dir);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        (files > 0).then(|| command.spawn().unwrap())
    }
}

fn ended(replay: Child) -> Replayed {
    let ended = replay.wait_with_output().unwrap();
    let output = String::from_utf8_lossy(&ended.stdout);
    let more = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(0), "a journal does not replay: {output}{more}");
    Replayed(serde_json::from_str(&output).unwrap())
}
