//! The demo client's log of every request, with its time and result. All figures that the demo
//! reports about outages and switchovers come from this log.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::onlooker::{GroupObservation, Stages};

/// Maximum number of requests that the demo keeps in memory, enough for several minutes. Its log
/// file has all.
const MAX_ENTRIES: usize = 200_000;
/// Maximum number of cluster states that the demo keeps in memory. A switchover produces about ten.
/// Its log file has all.
const MAX_OBSERVATIONS: usize = 1_000;

/// The destination of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Destination {
    /// An HTTP request through the gateway, on a fresh connection.
    Gateway,
    /// An A query to the DNS server of the controller with this index.
    Dns(usize),
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RequestOutcome {
    /// The response came from, or pointed to, the plane with this index.
    Plane(usize),
    /// The request failed, for this reason.
    Fault(String),
}

/// One completed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) asked: Destination,
    /// The send time, relative to the start of the log.
    pub(super) sent: Duration,
    /// The time until the response or the failure.
    pub(super) took: Duration,
    pub(super) outcome: RequestOutcome,
}

/// A number of requests, and how many of them failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Count {
    /// The number of completed requests.
    pub(super) sent: u64,
    pub(super) failed: u64,
}

/// A thread-safe log of requests and cluster states, kept in memory and in a CSV file.
#[derive(Debug)]
pub(super) struct ClientLog {
    began: Instant,
    planes: [&'static str; 2],
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    entries: VecDeque<Entry>,
    /// Cluster states, each with the time at which it was received.
    sights: VecDeque<(Duration, GroupObservation)>,
    /// When the newest cluster state was requested.
    looked: Option<Duration>,
    /// Only requests that were sent after this time count.
    counted_from: Duration,
    requests: Count,
    file: BufWriter<File>,
    /// The first error in writing the file.
    broken: Option<String>,
}

impl ClientLog {
    /// Creates a log in a new file.
    pub(super) fn create(path: &Path, planes: [&'static str; 2]) -> io::Result<Self> {
        let mut file = BufWriter::new(File::create_new(path)?);
        writeln!(file, "sent_ms,took_ms,asked,answer")?;
        let inner = Inner {
            entries: VecDeque::new(),
            sights: VecDeque::new(),
            looked: None,
            counted_from: Duration::ZERO,
            requests: Count::default(),
            file,
            broken: None,
        };
        Ok(Self { began: Instant::now(), planes, inner: Mutex::new(inner) })
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        // Entries are pushed atomically, so a poisoned lock still guards consistent data.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the time since the start of the log.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Records a request that was sent at `sent` and has just completed.
    pub(super) fn note(&self, asked: Destination, sent: Duration, outcome: RequestOutcome) {
        let took = self.now().saturating_sub(sent);
        self.push(Entry { asked, sent, took, outcome });
    }

    fn push(&self, entry: Entry) {
        let row = self.row_of(&entry);
        let mut inner = self.lock();
        if entry.asked == Destination::Gateway && entry.sent >= inner.counted_from {
            inner.requests.sent += 1;
            inner.requests.failed += u64::from(matches!(entry.outcome, RequestOutcome::Fault(_)));
        }
        inner.write(&row);
        if inner.entries.len() == MAX_ENTRIES {
            inner.entries.pop_front();
        }
        inner.entries.push_back(entry);
    }

    /// Records a cluster state that was requested at `sent`, unless it equals the previous one.
    pub(super) fn record_observation(&self, sent: Duration, sight: GroupObservation) {
        let now = self.now();
        let mut inner = self.lock();
        inner.looked = Some(sent);
        if inner.sights.back().is_some_and(|(_, last)| *last == sight) {
            return;
        }
        inner.write(&row(sent, now.saturating_sub(sent), "explain", &sight.to_string()));
        if inner.sights.len() == MAX_OBSERVATIONS {
            inner.sights.pop_front();
        }
        inner.sights.push_back((now, sight));
    }

    /// Returns whether the newest cluster state was requested at or after `since`.
    pub(super) fn observed_since(&self, since: Duration) -> bool {
        self.lock().looked >= Some(since)
    }

    /// Records a fault that the demo injected at `at`.
    pub(super) fn record_fault(&self, at: Duration, what: &str) {
        self.lock().write(&row(at, Duration::ZERO, "fault", &quoted(what)));
    }

    /// Returns the stages of the switchover after a fault at time `fault`. `before` is the id of
    /// the previous switchover.
    pub(super) fn stages(&self, fault: Duration, before: Option<&str>) -> Stages {
        Stages::of(self.lock().sights.make_contiguous(), fault, before)
    }

    fn row_of(&self, entry: &Entry) -> String {
        let asked = match entry.asked {
            Destination::Gateway => "gateway".to_owned(),
            Destination::Dns(node) => format!("dns {}", node + 1),
        };
        let outcome = match &entry.outcome {
            RequestOutcome::Plane(plane) => self.planes[*plane].to_owned(),
            RequestOutcome::Fault(why) => quoted(&format!("fault: {why}")),
        };
        row(entry.sent, entry.took, &asked, &outcome)
    }

    /// Flushes the file. Fails with the first write error since the log was created.
    pub(super) fn flush(&self) -> Result<(), String> {
        let mut inner = self.lock();
        if let Err(error) = inner.file.flush() {
            inner.broken.get_or_insert_with(|| error.to_string());
        }
        inner.broken.clone().map_or(Ok(()), Err)
    }

    /// Resets the request counts, to exclude requests from before the service was up.
    pub(super) fn count_from_now(&self) {
        let mut inner = self.lock();
        inner.counted_from = self.now();
        inner.requests = Count::default();
    }

    /// Returns the counts of gateway requests since the last reset.
    pub(super) fn requests(&self) -> Count {
        self.lock().requests
    }

    /// Returns the plane that answered the last `count` requests, all sent at or after `since`.
    /// Returns `None` if there are fewer, if one failed, or if they disagree.
    pub(super) fn agreed(
        &self,
        asked: Destination,
        since: Duration,
        count: usize,
    ) -> Option<usize> {
        let inner = self.lock();
        let mut last =
            inner.entries.iter().rev().filter(|e| e.asked == asked && e.sent >= since).take(count);
        let plane = |entry: &Entry| match entry.outcome {
            RequestOutcome::Plane(plane) => Some(plane),
            RequestOutcome::Fault(_) => None,
        };
        let first = plane(last.next()?)?;
        let mut agreeing = 1;
        for entry in last {
            if plane(entry)? != first {
                return None;
            }
            agreeing += 1;
        }
        (agreeing == count).then_some(first)
    }

    /// Returns the latest result from this destination.
    pub(super) fn last(&self, asked: Destination) -> Option<RequestOutcome> {
        let inner = self.lock();
        inner.entries.iter().rev().find(|entry| entry.asked == asked).map(|e| e.outcome.clone())
    }

    /// Returns the length of the gateway outage within `from..to`: from the first failed request to
    /// the first request after which all succeeded. Zero if none failed.
    pub(super) fn outage(&self, from: Duration, to: Duration) -> Duration {
        let mut asked: Vec<Entry> = {
            let inner = self.lock();
            let of_span =
                |e: &&Entry| e.asked == Destination::Gateway && (from..to).contains(&e.sent);
            inner.entries.iter().filter(of_span).cloned().collect()
        };
        asked.sort_by_key(|entry| entry.sent);
        let failed = |entry: &Entry| matches!(entry.outcome, RequestOutcome::Fault(_));
        let Some(first) = asked.iter().position(failed) else { return Duration::ZERO };
        let last = asked.iter().rposition(failed).unwrap_or(first);
        let again = asked.get(last + 1).map_or(to, |entry| entry.sent);
        again.saturating_sub(asked[first].sent)
    }

    /// Returns the number of failed gateway requests that were in flight at some time in
    /// `from..to`.
    pub(super) fn lost(&self, from: Duration, to: Duration) -> u64 {
        let inner = self.lock();
        let lost = inner.entries.iter().filter(|entry| {
            entry.asked == Destination::Gateway
                && entry.sent + entry.took >= from
                && entry.sent < to
                && matches!(entry.outcome, RequestOutcome::Fault(_))
        });
        lost.count() as u64
    }

    /// Returns how long after `from` this controller's DNS server first answered with `plane`.
    pub(super) fn moved(&self, node: usize, plane: usize, from: Duration) -> Option<Duration> {
        let inner = self.lock();
        let outcome = inner.entries.iter().filter(|entry| {
            entry.asked == Destination::Dns(node)
                && entry.sent >= from
                && entry.outcome == RequestOutcome::Plane(plane)
        });
        outcome
            .map(|entry| entry.sent + entry.took)
            .min()
            .map(|outcome| outcome.saturating_sub(from))
    }
}

impl Inner {
    fn write(&mut self, row: &str) {
        if let Err(error) = self.file.write_all(row.as_bytes()) {
            self.broken.get_or_insert_with(|| error.to_string());
        }
    }
}

fn row(sent: Duration, took: Duration, asked: &str, outcome: &str) -> String {
    let sent = sent.as_secs_f64() * 1e3;
    let took = took.as_secs_f64() * 1e3;
    format!("{sent:.3},{took:.3},{asked},{outcome}\n")
}

/// Quotes a CSV field as in RFC 4180 section 2, doubling inner quotes.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Builds a log from (send time, destination, plane or `None` for a fault). Each request takes
    /// 1 ms.
    fn log_of(entries: &[(u64, Destination, Option<usize>)]) -> (tempfile::TempDir, ClientLog) {
        let dir = tempfile::tempdir().unwrap();
        let log = ClientLog::create(&dir.path().join("log.csv"), ["east", "west"]).unwrap();
        for &(sent, asked, plane) in entries {
            let received = plane
                .map_or_else(|| RequestOutcome::Fault("say \"no\"".into()), RequestOutcome::Plane);
            log.push(Entry { asked, sent: ms(sent), took: ms(1), outcome: received });
        }
        (dir, log)
    }

    #[test]
    fn agreement_needs_enough_recent_responses_from_one_plane() {
        use Destination::Gateway;
        let at = |n: u64, plane| (n * 10, Gateway, plane);
        let (_dir, log) = log_of(&[at(0, Some(0)), at(1, None), at(2, Some(1)), at(3, Some(1))]);
        assert_eq!(log.agreed(Gateway, ms(20), 2), Some(1));
        assert_eq!(log.agreed(Gateway, ms(0), 2), Some(1));
        assert_eq!(log.agreed(Gateway, ms(30), 2), None, "one is not enough");
        assert_eq!(log.agreed(Gateway, ms(0), 3), None, "one of them failed");
        assert_eq!(log.agreed(Destination::Dns(0), ms(0), 1), None, "another was asked");
        let (_dir, log) = log_of(&[at(0, Some(0)), at(1, Some(1))]);
        assert_eq!(log.agreed(Gateway, ms(0), 2), None, "they differ");
    }

    #[test]
    fn outage_spans_first_failure_to_lasting_recovery() {
        use Destination::Gateway;
        let (_dir, log) = log_of(&[
            (0, Gateway, Some(0)),
            (10, Gateway, None),
            (30, Gateway, None),
            (20, Gateway, Some(1)),
            (40, Gateway, Some(1)),
            (50, Gateway, Some(1)),
        ]);
        assert_eq!(log.outage(ms(0), ms(100)), ms(30));
        assert_eq!(log.outage(ms(40), ms(100)), ms(0));
        assert_eq!((log.lost(ms(0), ms(100)), log.lost(ms(12), ms(30))), (2, 0));
        assert_eq!(log.lost(ms(11), ms(30)), 1, "one was under way");
        assert_eq!(log.outage(ms(0), ms(35)), ms(25), "it lasts to the end of the span");
        assert_eq!(log.requests(), Count { sent: 6, failed: 2 });
    }

    #[test]
    fn requests_sent_before_the_reset_are_not_counted() {
        let (_dir, log) = log_of(&[(0, Destination::Gateway, None)]);
        log.count_from_now();
        let received = || RequestOutcome::Plane(0);
        log.push(Entry {
            asked: Destination::Gateway,
            sent: ms(0),
            took: ms(1),
            outcome: received(),
        });
        log.note(Destination::Gateway, log.now(), received());
        assert_eq!(log.requests(), Count { sent: 1, failed: 0 });
    }

    #[test]
    fn dns_switch_time_ends_at_the_first_new_answer() {
        let dns = Destination::Dns(2);
        let (_dir, log) =
            log_of(&[(5, dns, Some(1)), (10, dns, Some(0)), (20, dns, None), (30, dns, Some(1))]);
        assert_eq!(log.moved(2, 1, ms(10)), Some(ms(21)));
        assert_eq!(log.moved(1, 1, ms(10)), None);
    }

    #[test]
    fn csv_file_has_one_row_per_request() {
        let (dir, log) =
            log_of(&[(5, Destination::Dns(0), Some(1)), (6, Destination::Gateway, None)]);
        log.flush().unwrap();
        let text = std::fs::read_to_string(dir.path().join("log.csv")).unwrap();
        let rows = "sent_ms,took_ms,asked,answer\n5.000,1.000,dns 1,west\n\
                    6.000,1.000,gateway,\"fault: say \"\"no\"\"\"\n";
        assert_eq!(text, rows);
    }
}
