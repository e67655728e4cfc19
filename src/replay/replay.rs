//! Replays a whole journal: it checks each segment, and that each one continues from the one
//! before.
//!
//! A segment is one file of the journal.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use biplane_model::{Incarnation, MemberId, WallTime};
use biplane_storage::journal::{
    Beginning, End, Gap, Header, Part, SegmentError, SegmentReader, build, find, open, write_kernel,
};
use sha2::{Digest, Sha256};

use super::report::{Difference, Outcome, ReplayedEvent, Report, SegmentReport};
use super::run::{Listener, Run};

/// The state at the end of a segment, with which the next one must start.
struct SegmentEndState {
    member: MemberId,
    incarnation: Incarnation,
    segment: u64,
    inputs: u64,
    kernel: Option<[u8; 32]>,
}

/// Replays every segment of a journal. `dir` is a node's data directory or its journal directory,
/// and the node may be running. `tell` receives the events that the kernel emits.
///
/// # Errors
/// Fails if the directory cannot be read.
pub fn replay(dir: &Path, on_event: &mut dyn FnMut(ReplayedEvent<'_>)) -> io::Result<Report> {
    replay_to(dir, &mut Events(on_event))
}

/// A listener that forwards only events.
struct Events<'a>(&'a mut dyn FnMut(ReplayedEvent<'_>));

impl Listener for Events<'_> {
    fn on_logged(&mut self, event: ReplayedEvent<'_>) {
        (self.0)(event);
    }
}

/// Like [`replay`], but passes every input and output to `listener`, not only the events.
pub(super) fn replay_to(dir: &Path, listener: &mut dyn Listener) -> io::Result<Report> {
    let found = find(dir)?;
    let mut report = Report { dir: found.dir, build: build(), segments: Vec::new() };
    let mut last = None;
    for path in found.segments {
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        let mut segment = SegmentReport::unread(name.unwrap_or_default());
        last = replay_segment(&path, &mut segment, last, &report.build, listener);
        report.segments.push(segment);
    }
    Ok(report)
}

impl SegmentReport {
    const fn unread(file: String) -> Self {
        Self {
            file,
            outcome: Outcome::Same,
            member: None,
            incarnation: Incarnation(0),
            segment: 0,
            from_start: false,
            other_build: None,
            from: WallTime(0),
            to: WallTime(0),
            inputs_before: 0,
            inputs: 0,
            gap: None,
            end: None,
            trouble: None,
            difference: None,
        }
    }

    fn of(&mut self, header: &Header, build: &str) {
        self.member = Some(header.member);
        self.incarnation = header.incarnation;
        self.segment = header.segment;
        self.other_build = (header.build != build).then(|| header.build.clone());
        self.from = header.wall;
        self.to = header.wall;
        self.inputs_before = header.inputs;
        self.gap.clone_from(&header.gap);
    }

    fn in_trouble(&mut self, trouble: &SegmentError) {
        self.trouble = Some(match trouble {
            SegmentError::Content { .. } if self.other_build.is_some() => {
                "its checksums are correct so far, but this build cannot read what the other build recorded: replay it \
                 with the build that wrote it"
                    .to_owned()
            }
            _ => trouble.to_string(),
        });
        match trouble {
            SegmentError::Gone => self.outcome = Outcome::Gone,
            // The header was still being written.
            SegmentError::Torn if self.member.is_none() => self.outcome = Outcome::Gone,
            SegmentError::Torn => {}
            SegmentError::Damaged { .. }
            | SegmentError::Content { .. }
            | SegmentError::Newer(_)
            | SegmentError::Io(_) => {
                self.outcome = Outcome::Unreadable;
            }
        }
    }

    fn differs(&mut self, difference: Difference) {
        self.outcome = Outcome::Differs;
        self.difference = Some(difference);
    }
}

fn replay_segment(
    path: &Path,
    report: &mut SegmentReport,
    before: Option<SegmentEndState>,
    build: &str,
    listener: &mut dyn Listener,
) -> Option<SegmentEndState> {
    // A panic, from a damaged file or from the bug that is being replayed, belongs into the report,
    // and must not hide the later segments.
    let opened = catch_unwind(AssertUnwindSafe(|| open(path)));
    let segment = match opened {
        Ok(Ok(segment)) => segment,
        Ok(Err((header, trouble))) => {
            if let Some(header) = header {
                report.of(&header, build);
            }
            report.in_trouble(&trouble);
            return None;
        }
        Err(panic) => {
            report
                .in_trouble(&SegmentError::Content { at: 0, what: panic_message(panic.as_ref()) });
            return None;
        }
    };
    let header = segment.header;
    let mut rest = segment.rest;
    report.of(&header, build);
    report.from_start = matches!(segment.beginning, Beginning::Boot(_));
    report.gap = missing(&header, before.as_ref()).or_else(|| report.gap.take());
    if let Some(difference) = follows(&header, &segment.beginning, before.as_ref()) {
        report.differs(difference);
        return None;
    }
    let started =
        catch_unwind(AssertUnwindSafe(|| Run::start(&header, segment.beginning, listener)));
    let mut run = match started {
        Ok(Ok(run)) => run,
        Ok(Err(what)) => {
            report.in_trouble(&SegmentError::Content { at: 0, what });
            return None;
        }
        Err(panic) => {
            report
                .in_trouble(&SegmentError::Content { at: 0, what: panic_message(panic.as_ref()) });
            return None;
        }
    };
    let ran = catch_unwind(AssertUnwindSafe(|| run_on(&mut run, &mut rest, report)));
    report.inputs = run.inputs;
    report.from = run.first_wall;
    report.to = run.wall();
    match ran {
        Ok(Ok(())) => {}
        Ok(Err(difference)) => report.differs(difference),
        Err(panic) => panicked(&run, &mut rest, report, panic_message(panic.as_ref())),
    }
    let follows = report.outcome == Outcome::Same && report.end == Some(End::Continued);
    follows.then(|| SegmentEndState {
        member: header.member,
        incarnation: header.incarnation,
        segment: header.segment,
        inputs: header.inputs + run.inputs,
        kernel: run.kernel().and_then(|kernel| sum(&kernel)),
    })
}

/// Replays the rest of a segment, and stops at the first difference.
fn run_on(
    run: &mut Run<'_>,
    rest: &mut SegmentReader,
    report: &mut SegmentReport,
) -> Result<(), Difference> {
    loop {
        match rest.next_part() {
            Ok(Some(Part::Turns(turns))) => run.take(turns)?,
            Ok(Some(Part::End(end))) => report.end = Some(end),
            Ok(None) => return Ok(()),
            Err(trouble) => {
                report.in_trouble(&trouble);
                return Ok(());
            }
        }
    }
}

/// Handles a panic during replay. The panic matches the recording only if it occurs at the
/// segment's last input, and the recorded kernel panicked there too.
fn panicked(run: &Run<'_>, rest: &mut SegmentReader, report: &mut SegmentReport, what: String) {
    if run.left == 0
        && let Ok(Some(Part::End(end))) = rest.next_part()
        && end == End::Panicked
    {
        report.end = Some(end);
        report.trouble =
            Some(format!("the kernel panics at its last input, as it did then: {what}"));
        return;
    }
    report.differs(run.panicked(what));
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message").to_owned()
}

fn sum(kernel: &Beginning) -> Option<[u8; 32]> {
    write_kernel(kernel).ok().map(|bytes| Sha256::digest(bytes).into())
}

/// Returns the gap between two consecutive segments, computed from their input counts. The later
/// header may not record it.
fn missing(header: &Header, before: Option<&SegmentEndState>) -> Option<Gap> {
    let last = before.filter(|last| {
        last.member == header.member
            && last.incarnation == header.incarnation
            && last.segment + 1 == header.segment
    })?;
    let inputs = header.inputs.checked_sub(last.inputs).filter(|inputs| *inputs > 0)?;
    let why = header.gap.as_ref().map_or("they are not in the file", |gap| gap.why.as_str());
    Some(Gap { inputs, why: why.to_owned() })
}

/// Checks that a segment which continues the previous one starts with the kernel state in which the
/// previous one ended.
fn follows(
    header: &Header,
    beginning: &Beginning,
    before: Option<&SegmentEndState>,
) -> Option<Difference> {
    let last = before.filter(|last| {
        last.member == header.member
            && last.incarnation == header.incarnation
            && last.segment + 1 == header.segment
            && last.inputs == header.inputs
    })?;
    let then = sum(beginning)?;
    let now = last.kernel?;
    let short = |sum: [u8; 32]| format!("kernel {}", hex::encode(&sum[..8]));
    (then != now).then(|| Difference {
        input: header.inputs,
        kind: "the beginning",
        at: header.wall,
        output: None,
        then: short(then),
        now: short(now),
    })
}
