//! Combines the calls of a hosted zone's targets into shared listings and change batches.
//!
//! Each kind of call has a queue and a task, so that no write waits behind a routine request. The
//! tasks also let a batch finish when one of its callers is cancelled.
//!
//! A call is a read, a write or a check, which tests the permission to write. Periodic reads and
//! checks are routine requests, and have the lowest priority.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use biplane_kernel::driver::Failure;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::api::{Api, Backoff, Change, Listing};
use super::{Found, stamp_name};
use crate::budget::Priority;
use crate::{limits, xml};

/// A kind of call. Only calls of one kind share a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lane {
    Read,
    RoutineRead,
    Write,
    Check,
    /// A write for a name whose last change was refused. It is kept apart, because another refusal
    /// would fail the whole batch.
    WriteAfterRefusal,
    CheckAfterRefusal,
}

impl Lane {
    const fn is_check(self) -> bool {
        matches!(self, Self::Check | Self::CheckAfterRefusal)
    }

    const fn priority(self) -> Priority {
        match self {
            Self::Write | Self::WriteAfterRefusal => Priority::Write,
            Self::Read => Priority::Read,
            Self::RoutineRead | Self::Check | Self::CheckAfterRefusal => Priority::Routine,
        }
    }
}

/// One target's call.
#[derive(Debug)]
struct Job {
    name: String,
    /// Empty for a read.
    changes: Vec<Change>,
    /// Receives the name's record sets after a read, and none after a change.
    reply: oneshot::Sender<Result<Found, Failure>>,
}

impl Job {
    fn finish(self, result: Result<Found, Failure>) {
        // The caller may have been cancelled.
        let _ = self.reply.send(result);
    }

    /// Returns whether the name has exactly the record sets that the changes delete.
    fn expects(&self, found: &Found) -> bool {
        let deleted = self.changes.iter().filter(|change| matches!(change, Change::Delete(_)));
        deleted.map(Change::set).eq(found.all())
    }
}

/// A hosted zone, shared by its targets.
#[derive(Debug)]
pub(super) struct Zone {
    pub(super) api: Arc<Api>,
    /// The number of targets. A batch that has a call of each need not wait for more.
    pub(super) targets: AtomicUsize,
    /// The queue of each `Lane`. Its task starts with the first call, and ends with the zone.
    queues: [OnceLock<mpsc::Sender<Job>>; 6],
}

impl Zone {
    pub(super) fn new(api: Api) -> Self {
        Self { api: Arc::new(api), targets: AtomicUsize::new(0), queues: Default::default() }
    }

    pub(super) async fn call(
        &self,
        lane: Lane,
        name: &str,
        changes: Vec<Change>,
    ) -> Result<Found, Failure> {
        let queue = self.queues[lane as usize].get_or_init(|| {
            let targets = self.targets.load(Ordering::Relaxed).max(1);
            let (queue, jobs) = mpsc::channel(targets);
            tokio::spawn(serve(Arc::clone(&self.api), lane, jobs, targets));
            queue
        });
        let ended = || Failure::Unknown("the task for the hosted zone has ended".to_owned());
        let (reply, result) = oneshot::channel();
        queue.send(Job { name: name.to_owned(), changes, reply }).await.map_err(|_| ended())?;
        result.await.map_err(|_| ended())?
    }
}

async fn serve(api: Arc<Api>, lane: Lane, mut queue: mpsc::Receiver<Job>, targets: usize) {
    while let Some(first) = queue.recv().await {
        let mut jobs = vec![first];
        while jobs.len() < targets
            && let Ok(Some(job)) = timeout(limits::BATCH_WINDOW, queue.recv()).await
        {
            jobs.push(job);
        }
        jobs.retain(|job| !job.reply.is_closed());
        match lane {
            Lane::Read | Lane::RoutineRead => {
                let listing = list(&api, &jobs, lane.priority()).await;
                for job in jobs {
                    let found = listing.as_ref().map(|listing| Found::of(listing, &job.name));
                    job.finish(found.map_err(Failure::clone));
                }
            }
            _ => change(&api, lane, jobs).await,
        }
    }
}

async fn list(api: &Api, jobs: &[Job], priority: Priority) -> Result<Listing, Failure> {
    let names = jobs.iter().flat_map(|job| [job.name.clone(), stamp_name(&job.name)]);
    api.list(names.collect(), priority).await
}

/// Sends the changes of `jobs`. A batch fails as a whole, so after a failure the names that caused
/// it are found, and the others are sent again.
async fn change(api: &Api, lane: Lane, jobs: Vec<Job>) {
    let mut batches = within_limits(jobs);
    let mut priority = lane.priority();
    let mut backoff = Backoff::default();
    while let Some(mut batch) = batches.pop() {
        batch.retain(|job| !job.reply.is_closed());
        if batch.is_empty() {
            continue;
        }
        let changes: Vec<&Change> = batch.iter().flat_map(|job| &job.changes).collect();
        let result = match api.change(&changes, priority).await {
            // A check deletes record sets that do not exist, so a conflict means that it passed.
            Err(Failure::Newer) if lane.is_check() => Ok(()),
            result => result,
        };
        if !matches!(result, Err(Failure::Busy(..))) {
            backoff = Backoff::default();
        }
        match result {
            Err(Failure::Busy(_, None)) if api.back_off(&mut backoff).await => {
                // Another driver has probably written these names meanwhile. A listing shows that,
                // and does not use up the account's limit on changes as a repeated batch would.
                if !lane.is_check()
                    && let Ok(listing) = list(api, &batch, priority).await
                {
                    batch = without_changed(batch, &listing);
                }
                batches.push(batch);
            }
            Err(Failure::Newer) if batch.len() > 1 => {
                let Ok(listing) = list(api, &batch, priority).await else {
                    batch.into_iter().for_each(|job| job.finish(Err(Failure::Newer)));
                    continue;
                };
                let before = batch.len();
                let unchanged = without_changed(batch, &listing);
                if unchanged.len() < before {
                    batches.push(unchanged);
                } else {
                    batches.extend(halves(unchanged));
                }
            }
            Err(failure) if failure.is_lasting() && batch.len() > 1 && lane == Lane::Write => {
                batches.extend(halves(batch));
            }
            // These are checks, or writes that were refused before. Retry them one by one at
            // routine priority, so that they do not use up the account's rate limit.
            Err(failure) if failure.is_lasting() && batch.len() > 1 => {
                priority = Priority::Routine;
                batches.extend(batch.into_iter().map(|job| vec![job]));
            }
            result => {
                // A name that is accepted again suggests that the cause is gone for the others too.
                if result.is_ok()
                    && matches!(lane, Lane::WriteAfterRefusal | Lane::CheckAfterRefusal)
                {
                    batches = within_limits(batches.into_iter().flatten().collect());
                }
                let result = result.map(|()| Found::default());
                batch.into_iter().for_each(|job| job.finish(result.clone()));
            }
        }
    }
}

/// Fails the jobs whose names another writer has changed, and returns the others.
fn without_changed(jobs: Vec<Job>, listing: &Listing) -> Vec<Job> {
    let (unchanged, changed): (Vec<Job>, Vec<Job>) =
        jobs.into_iter().partition(|job| job.expects(&Found::of(listing, &job.name)));
    changed.into_iter().for_each(|job| job.finish(Err(Failure::Newer)));
    unchanged
}

fn halves(mut jobs: Vec<Job>) -> [Vec<Job>; 2] {
    let second = jobs.split_off(jobs.len() / 2);
    [jobs, second]
}

/// Divides jobs into batches of a size that Route 53 accepts.
fn within_limits(jobs: Vec<Job>) -> Vec<Vec<Job>> {
    let changes = jobs.iter().flat_map(|job| &job.changes);
    let values: Vec<&str> = changes.flat_map(|it| xml::elements(it.set(), "Value")).collect();
    let characters: usize = values.iter().map(|value| value.len()).sum();
    let fits = values.len() <= limits::BATCH_RECORDS && characters <= limits::BATCH_CHARS;
    if fits || jobs.len() == 1 {
        return vec![jobs];
    }
    halves(jobs).into_iter().flat_map(within_limits).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use biplane_model::Url;
    use biplane_net::names::Names;
    use biplane_net::outbound::Outbound;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;
    use crate::{Accounts, Addresses, CredentialSettings, Route53Settings};

    #[tokio::test(flavor = "multi_thread")]
    async fn throttled_batch_is_sent_again_if_the_listing_fails() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let credentials = tempfile::NamedTempFile::new().unwrap();
        let keys = "[default]\naws_access_key_id = a\naws_secret_access_key = b\n";
        std::fs::write(&credentials, keys).unwrap();
        let settings = Route53Settings {
            url: Url::parse(&format!("http://{}", server.local_addr().unwrap())).unwrap(),
            region: "us-east-1".to_owned(),
            zone_id: "Z1".to_owned(),
            credentials: CredentialSettings {
                file: Some(credentials.path().to_owned()),
                profile: "default".to_owned(),
                ..CredentialSettings::default()
            },
            account: None,
            records: Addresses::default(),
        };
        tokio::spawn(async move {
            // The responses to the batch, the listing and the repeated batch.
            for (status, body) in [(400, "<Code>Throttling</Code>"), (500, ""), (200, "")] {
                let (mut stream, _) = server.accept().await.unwrap();
                let mut request = vec![stream.read_u8().await.unwrap()];
                let length = body.len();
                let response =
                    format!("HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n\r\n{body}");
                stream.write_all(response.as_bytes()).await.unwrap();
                let _ = stream.read_to_end(&mut request).await;
            }
        });
        let timeout = Duration::from_secs(30);
        let outbound = Outbound::new(Names::of_servers(&[]), None);
        let target = Accounts::for_driver().open(settings, &outbound, timeout);
        let changes = vec![Change::Create(String::new())];
        assert_eq!(target.zone.call(Lane::Write, "shop.test", changes).await.map(drop), Ok(()));
    }

    #[test]
    fn batches_stay_within_route_53_limits() {
        let sizes = |value: &str, values: usize| {
            let job = |_| Job {
                name: String::new(),
                changes: vec![Change::Create(format!("<Value>{value}</Value>").repeat(values))],
                reply: oneshot::channel().0,
            };
            within_limits((0..100).map(job).collect()).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes("192.0.2.1", 10), [100]);
        assert_eq!(sizes("192.0.2.1", 11), [50, 50]);
        assert_eq!(sizes(&"x".repeat(200), 2), [50, 50]);
    }
}
