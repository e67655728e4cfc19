//! Tests that replay the journals of a real kernel: intact, damaged, truncated and with gaps.

use std::collections::VecDeque;
use std::fs;
use std::os::unix::process::CommandExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use biplane_kernel::consensus::Recovered;
use biplane_kernel::controller::limits::LOG_ENTRIES;
use biplane_kernel::controller::{Boot, Controller, Input, Output};
use biplane_model::{Incarnation, MemberId, Moment, WallTime};
use biplane_runtime::node::journal_recorder::JournalRecorder;
use biplane_runtime::node::journal_thread::{JournalSettings, JournalThread};
use biplane_sim::cluster::{Shape, cluster};
use biplane_storage::journal::{End, Header, Part, Ring, build, find, open, write_kernel};
use bytes::Bytes;

use super::*;

const LIMIT: u64 = 512 << 10;
const WAIT_TIMEOUT: Duration = Duration::from_secs(20);

/// A kernel with a journal. Its writes complete at once, and its peers send garbage.
struct JournaledKernel {
    kernel: Controller,
    recorder: JournalRecorder,
    thread: JournalThread,
    now: Moment,
    inputs: u64,
    receipts: VecDeque<u64>,
}

impl JournaledKernel {
    fn start(dir: &Path, incarnation: u64) -> Self {
        Self::within(LIMIT, dir, incarnation)
    }

    fn within(limit: u64, dir: &Path, incarnation: u64) -> Self {
        let recovered = Recovered { incarnation: Incarnation(incarnation), ..Recovered::default() };
        let boot = Boot {
            me: MemberId(1),
            founders: None,
            cluster: Arc::new(cluster(&Shape::default())),
            text: Arc::from(""),
            certificate_until: None,
            recovered,
            seed: 7,
            log_entries: LOG_ENTRIES,
            ruleset: biplane_kernel::ledger::RULESET,
            raise: biplane_kernel::controller::Raise::AtOnce,
            learned: Arc::default(),
        };
        let now = Moment::from_micros(1_000_000);
        let retry = Duration::from_millis(1);
        let settings = JournalSettings { dir: dir.to_owned(), limit, retry };
        let (recorder, thread) = JournalThread::start(settings, now, boot.clone()).unwrap();
        let kernel = Controller::start(now, boot).unwrap();
        let receipts = VecDeque::new();
        let mut life = Self { kernel, recorder, thread, now, inputs: 0, receipts };
        life.give(Input::WallClock(WallTime(951_827_696_789)));
        life
    }

    fn give(&mut self, input: Input) {
        self.now = self.now + Duration::from_millis(10);
        self.inputs += 1;
        self.recorder.takes(self.now, &input);
        self.kernel.handle(self.now, input);
        while let Some(output) = self.kernel.poll() {
            self.recorder.gives(&output);
            if let Output::Persist(batch) = &output {
                self.receipts.push_back(batch.number);
            }
        }
        self.recorder.turned(self.now, || self.kernel.copy());
    }

    /// Feeds the kernel this many inputs, most of them unreadable and incompressible messages from
    /// peers.
    fn live(&mut self, inputs: u64) {
        for _ in 0..inputs {
            let input = match self.receipts.pop_front() {
                Some(number) => Input::Persisted { number },
                None if self.inputs.is_multiple_of(5) => Input::TimePassed,
                None => Input::Peer { from: MemberId(2), frame: noise(self.inputs) },
            };
            self.give(input);
        }
    }

    fn stop(self) -> u64 {
        drop(self.recorder);
        self.thread.join();
        self.inputs
    }
}

fn noise(seed: u64) -> Bytes {
    let words = (0..64).map(|word| biplane_model::bits::mix(seed * 64 + word).to_le_bytes());
    words.flatten().collect()
}

fn replayed(dir: &Path) -> Report {
    replay(dir, &mut |_| {}).unwrap()
}

fn segments(dir: &Path) -> Vec<PathBuf> {
    find(dir).unwrap().segments
}

/// Returns the total size of the segments. Measures again if the list of files changes meanwhile,
/// because adding a segment that has since been deleted to one that has since grown would overstate
/// the size.
fn size(dir: &Path) -> u64 {
    loop {
        let all = segments(dir);
        let size = all.iter().map(|path| fs::metadata(path).map_or(0, |file| file.len())).sum();
        if segments(dir) == all {
            return size;
        }
    }
}

#[track_caller]
fn until(mut done: impl FnMut() -> bool) {
    let end = Instant::now() + WAIT_TIMEOUT;
    while !done() {
        assert!(Instant::now() < end, "it does not come");
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn journal_of_several_segments_replays_identically_and_reports_events() {
    let dir = tempfile::tempdir().unwrap();
    let mut life = JournaledKernel::start(dir.path(), 1);
    for _ in 0..3 {
        life.live(200);
        let before = segments(dir.path()).len();
        until(|| {
            life.live(1);
            segments(dir.path()).len() > before
        });
    }
    let inputs = life.stop();
    let mut reported = Vec::new();
    let report = replay(dir.path(), &mut |one| {
        reported.push((one.at, one.event.kind, one.event.text.clone()));
    });
    let report = report.unwrap();
    assert!(report.is_good(), "{report:#?}");
    assert!(report.segments[0].from_start && !report.segments[1].from_start);
    assert_eq!(report.segments.iter().map(|s| s.inputs).sum::<u64>(), inputs);
    assert!(report.segments.iter().all(|s| s.gap.is_none() && s.other_build.is_none()));
    let ends: Vec<_> = report.segments.iter().map(|s| s.end.clone().unwrap()).collect();
    let (last, others) = ends.split_last().unwrap();
    assert!(others.iter().all(|end| *end == End::Continued) && *last == End::Stopped, "{ends:?}");
    assert!(reported.iter().any(|(at, kind, text)| {
        *kind == "peer" && text.contains("cannot read") && *at > WallTime(951_827_696_789)
    }));
}

#[test]
fn ring_stays_within_its_limit_and_remains_replayable() {
    let dir = tempfile::tempdir().unwrap();
    let mut life = JournaledKernel::start(dir.path(), 1);
    let first = segments(dir.path());
    // Each input is half a KiB, so these exceed the journal's size limit several times, and its
    // oldest segments are deleted.
    for _ in 0..40 {
        life.live(100);
        std::thread::sleep(Duration::from_millis(2));
        assert!(size(dir.path()) <= LIMIT);
    }
    until(|| {
        life.live(20);
        assert!(size(dir.path()) <= LIMIT);
        segments(dir.path()).first() != first.first() && !segments(dir.path()).is_empty()
    });
    let inputs = life.stop();
    let kept = size(dir.path());
    assert!(kept <= LIMIT && kept > LIMIT / 4, "{kept}");
    let report = replayed(dir.path());
    assert!(report.is_good(), "{report:#?}");
    assert!(report.segments.iter().map(|s| s.inputs).sum::<u64>() < inputs);
    // The next process takes over the existing segments, and stays within the limit.
    let mut next = JournaledKernel::start(dir.path(), 2);
    next.live(50);
    next.stop();
    assert!(size(dir.path()) <= LIMIT);
    let report = replayed(dir.path());
    assert!(report.is_good());
    assert_eq!(report.segments.last().unwrap().incarnation, Incarnation(2));
}

#[test]
fn corruption_is_reported_anywhere_but_torn_tail_is_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let mut life = JournaledKernel::start(dir.path(), 1);
    life.live(60);
    life.stop();
    let path = segments(dir.path()).remove(0);
    let good = fs::read(&path).unwrap();
    for at in (0..good.len()).step_by(211).chain(0..40).chain(good.len() - 40..good.len()) {
        let mut bad = good.clone();
        bad[at] ^= 0x10;
        fs::write(&path, &bad).unwrap();
        let report = replayed(dir.path());
        let segment = &report.segments[0];
        assert_eq!(segment.outcome, Outcome::Unreadable, "byte {at}: {segment:?}");
        let trouble = segment.trouble.as_deref().unwrap();
        assert!(trouble.starts_with("damaged at byte "), "{trouble}");
        assert!(!report.is_good());
    }
    let whole = {
        fs::write(&path, &good).unwrap();
        replayed(dir.path())
    };
    assert_eq!(whole.segments[0].inputs, 61);
    for cut in 1..good.len() {
        if cut % 97 != 0 && cut > 60 {
            continue;
        }
        fs::write(&path, &good[..good.len() - cut]).unwrap();
        let report = replayed(dir.path());
        assert!(report.is_good(), "{cut}: {report:?}");
        assert_eq!(report.segments[0].end, None);
    }
}

/// Rewrites the segments of a journal, applying `change` to each header and input.
fn rewrite(dir: &Path, change: impl Fn(&mut Header, u64, &mut Input)) {
    let ring = tempfile::tempdir().unwrap();
    let mut to = Ring::open(ring.path(), 1 << 30).unwrap();
    for path in segments(dir) {
        let mut segment = open(&path).map_err(|(_, trouble)| trouble).unwrap();
        let mut number = segment.header.inputs;
        change(&mut segment.header, 0, &mut Input::TimePassed);
        to.begin(&segment.header, &write_kernel(&segment.beginning).unwrap()).unwrap();
        while let Some(part) = segment.rest.next_part().unwrap() {
            match part {
                Part::Turns(mut turns) => {
                    for turn in &mut turns.turns {
                        number += 1;
                        change(&mut segment.header, number, &mut turn.input);
                    }
                    to.append(&turns).unwrap();
                }
                Part::End(end) => to.end(&end).unwrap(),
            }
        }
    }
    for path in segments(ring.path()) {
        fs::copy(&path, dir.join(path.file_name().unwrap())).unwrap();
    }
}

#[test]
fn reports_position_of_changed_input_and_other_build() {
    let dir = tempfile::tempdir().unwrap();
    let mut life = JournaledKernel::start(dir.path(), 1);
    life.live(60);
    life.stop();
    rewrite(dir.path(), |_, _, _| {});
    assert!(replayed(dir.path()).is_good(), "written anew it is the same");
    rewrite(dir.path(), |header, number, input| {
        header.build = "0.0.1+17".to_owned();
        if number == 42 {
            *input = Input::Peer { from: MemberId(3), frame: Bytes::from_static(b"?") };
        }
    });
    let report = replayed(dir.path());
    let segment = &report.segments[0];
    assert_eq!(segment.outcome, Outcome::Differs);
    assert_eq!(segment.other_build.as_deref(), Some("0.0.1+17"));
    let difference = segment.difference.as_ref().unwrap();
    assert_eq!((difference.input, difference.kind), (42, "peer"));
    assert!(difference.then != difference.now && difference.output.is_some(), "{difference}");
    assert!(difference.to_string().contains("2000-02-29T12:34:"), "{difference}");
}

#[test]
fn checkpoint_of_another_build_is_damaged_only_if_its_bytes_changed() {
    let trouble = |build: &str, flip: u8| {
        let dir = tempfile::tempdir().unwrap();
        let header = Header::of(build.to_owned(), MemberId(1), Incarnation(1));
        Ring::open(dir.path(), LIMIT).unwrap().begin(&header, b"another layout").unwrap();
        let path = segments(dir.path()).remove(0);
        let mut bytes = fs::read(&path).unwrap();
        *bytes.last_mut().unwrap() ^= flip;
        fs::write(&path, bytes).unwrap();
        let segment = replayed(dir.path()).segments.remove(0);
        assert_eq!(segment.outcome, Outcome::Unreadable);
        segment.trouble.unwrap()
    };
    let intact = trouble("0.0.1+17", 0);
    assert!(intact.contains("the build that wrote it") && !intact.contains("damaged"), "{intact}");
    for damaged in [trouble("0.0.1+17", 1), trouble(&build(), 0)] {
        assert!(damaged.starts_with("damaged at byte "), "{damaged}");
    }
}

#[test]
fn journal_records_the_input_that_caused_a_panic() {
    let dir = tempfile::tempdir().unwrap();
    let mut life = JournaledKernel::start(dir.path(), 1);
    life.live(30);
    let JournaledKernel { kernel, recorder, thread, now, .. } = life;
    let mut kernel = kernel;
    let mut recorder = recorder;
    let fall = catch_unwind(AssertUnwindSafe(move || {
        let input = Input::Persisted { number: 9_999 };
        recorder.takes(now, &input);
        kernel.handle(now, input);
    }));
    assert!(fall.is_err());
    thread.join();
    let report = replayed(dir.path());
    assert!(report.is_good(), "{report:#?}");
    let segment = &report.segments[0];
    assert_eq!((segment.inputs, segment.end.clone()), (32, Some(End::Panicked)));
    let trouble = segment.trouble.as_deref().unwrap();
    assert!(trouble.contains("as it did then") && trouble.contains("never ordered"), "{trouble}");
}

/// A file size limit simulates a full disk: writes beyond it fail midway.
#[test]
fn full_disk_causes_a_gap_but_does_not_stop_the_kernel() {
    const CHILD: &str = "BIPLANE_TEST_JOURNAL_DIR";
    if let Some(dir) = std::env::var_os(CHILD) {
        let mut life = JournaledKernel::start(Path::new(&dir), 1);
        until(|| {
            life.live(20);
            std::thread::sleep(Duration::from_millis(5));
            segments(Path::new(&dir)).len() >= 3
        });
        life.stop();
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let name = std::thread::current().name().unwrap().to_owned();
    let mut command = std::process::Command::new("sh");
    // `ulimit -f` counts blocks of 512 bytes. An ignored signal stays ignored across `exec`.
    command.args(["-c", "trap '' XFSZ; ulimit -f 64; exec \"$@\"", "sh"]);
    command.arg(std::env::current_exe().unwrap()).args(["--exact", &name]).arg0("sh");
    command.env(CHILD, dir.path()).stdout(std::process::Stdio::null());
    assert!(command.status().unwrap().success());
    let report = replayed(dir.path());
    assert!(report.is_good(), "{report:#?}");
    assert!(report.segments.len() >= 3);
    for segment in &report.segments[1..] {
        let gap = segment.gap.as_ref().expect("a gap");
        assert!(gap.inputs > 0 && gap.why.contains("File too large"), "{gap:?}");
        assert!(segment.inputs_before > 0);
    }
}

#[test]
fn journal_that_falls_behind_records_a_gap_and_continues() {
    let dir = tempfile::tempdir().unwrap();
    let mut life = JournaledKernel::within(16 << 20, dir.path(), 1);
    life.live(20);
    // Two of these exceed the queue's capacity, and compressing one takes longer than submitting
    // the next.
    let large = Bytes::from(vec![0; 48 << 20]);
    for _ in 0..3 {
        life.give(Input::Peer { from: MemberId(2), frame: large.clone() });
    }
    until(|| {
        life.live(50);
        segments(dir.path()).len() > 1
    });
    let inputs = life.stop();
    let report = replayed(dir.path());
    assert!(report.is_good(), "{report:#?}");
    let with_gap: Vec<_> = report.segments.iter().filter(|s| s.gap.is_some()).collect();
    let gap = with_gap[0].gap.clone().unwrap();
    assert!(gap.why.contains("fell behind") && gap.inputs > 100, "{gap:?}");
    assert_eq!(report.segments[0].end, Some(End::Gap));
    let kept: u64 = report.segments.iter().map(|s| s.inputs).sum();
    assert_eq!(kept + gap.inputs, inputs, "what is missing is counted");
}

#[test]
fn empty_directory_gives_empty_report_and_missing_one_fails() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(replayed(dir.path()).segments, []);
    assert!(replay(&dir.path().join("nowhere"), &mut |_| {}).is_err());
}
