//! Keeps short-lived credentials, and renews them in the background.
//!
//! The issuer may fail together with a plane. So renewal begins when half of the lifetime is left,
//! and no request waits for the issuer while the old credentials are valid.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError, Weak};
use std::time::SystemTime;

use biplane_kernel::driver::Failure;
use biplane_model::{WallTime, whole_ms};
use tokio::time::{Instant, sleep};

use super::Credentials;
use super::issue::{Issued, IssuerClient};
use super::source::{CredentialSettings, Issuer, Source};
use crate::limits;

/// The credentials of all targets with the same settings.
pub(crate) struct CredentialCache {
    settings: CredentialSettings,
    client: IssuerClient,
    /// `None` while the source is a plain key, and before the first request.
    entry: Mutex<Option<Entry>>,
    /// Held during a request to the issuer, so that callers share its result.
    asking: tokio::sync::Mutex<()>,
    renewer: Once,
}

/// The cached state of one issuer.
struct Entry {
    issuer: Issuer,
    /// The last credentials. They may have expired.
    issued: Option<Issued>,
    /// The failure of the last request.
    failure: Option<Failure>,
    answered: Instant,
    /// A wall time like the expiry, because the monotonic clock stops while a host is suspended.
    renew_at: SystemTime,
}

impl Entry {
    fn valid(&self) -> Option<&Issued> {
        self.issued.as_ref().filter(|it| it.expires.is_none_or(|end| SystemTime::now() < end))
    }

    /// Returns valid credentials, or else a recent failure.
    fn result(&self) -> Option<Result<Credentials, Failure>> {
        let is_recent = self.answered.elapsed() < limits::CREDENTIALS_PAUSE;
        let failure = || self.failure.clone().filter(|_| is_recent).map(Err);
        self.valid().map(|it| Ok(it.credentials.clone())).or_else(failure)
    }

    fn record(&mut self, result: Result<Issued, Failure>) {
        let now = SystemTime::now();
        self.answered = Instant::now();
        match result {
            Ok(issued) => {
                let left = issued.expires.map(|end| end.duration_since(now).unwrap_or_default());
                self.renew_at = now + left.map_or(limits::CREDENTIALS_REREAD, |left| left / 2);
                if self.failure.take().is_some() || self.issued.is_none() {
                    tracing::info!("got AWS credentials from {}", self.issuer);
                }
                self.issued = Some(issued);
            }
            Err(failure) => {
                self.renew_at = now + limits::CREDENTIALS_RETRY;
                // Without valid credentials, each target reports the failure itself.
                if let Some(old) = self.valid().filter(|_| self.failure.as_ref() != Some(&failure))
                {
                    let until = old.expires.map(|end| format!(", which expire at {}", wall(end)));
                    tracing::warn!("{failure}; using the old ones{}", until.unwrap_or_default());
                }
                self.failure = Some(failure);
            }
        }
    }
}

impl CredentialCache {
    pub(crate) fn new(settings: CredentialSettings, client: IssuerClient) -> Self {
        let (entry, asking) = Default::default();
        Self { settings, client, entry, asking, renewer: Once::new() }
    }

    /// Returns credentials that are valid now. It finds the source again, so that an edited file
    /// takes effect.
    pub(crate) async fn get(self: &Arc<Self>) -> Result<Credentials, Failure> {
        let issuer = match self.settings.source()? {
            Source::Key { credentials, .. } => {
                *self.entry() = None;
                return Ok(credentials);
            }
            Source::Issuer(issuer) => issuer,
        };
        let known = || self.entry().as_ref().filter(|it| it.issuer == issuer)?.result();
        if let Some(result) = known() {
            return result;
        }
        self.renewer.call_once(|| drop(tokio::spawn(keep_fresh(Arc::downgrade(self)))));
        let _turn = self.asking.lock().await;
        match known() {
            Some(result) => result,
            None => self.ask(&issuer).await,
        }
    }

    /// Renews the credentials early, because AWS has refused them. They may have been revoked.
    pub(crate) fn note_refusal(&self) {
        if let Some(entry) = self.entry().as_mut() {
            let pause = limits::CREDENTIALS_RETRY.saturating_sub(entry.answered.elapsed());
            entry.renew_at = entry.renew_at.min(SystemTime::now() + pause);
        }
    }

    /// Asks the issuer and records its answer. The caller holds `asking`.
    async fn ask(&self, issuer: &Issuer) -> Result<Credentials, Failure> {
        let result = self.client.ask(issuer).await;
        let mut entry = self.entry();
        entry.take_if(|entry| entry.issuer != *issuer);
        let entry = entry.get_or_insert_with(|| Entry {
            issuer: issuer.clone(),
            issued: None,
            failure: None,
            answered: Instant::now(),
            renew_at: SystemTime::now(),
        });
        entry.record(result.clone());
        result.map(|issued| issued.credentials)
    }

    fn entry(&self) -> MutexGuard<'_, Option<Entry>> {
        self.entry.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Renews the credentials when that is due, however seldom the targets use them. Ends with the
/// cache.
async fn keep_fresh(cache: Weak<CredentialCache>) {
    loop {
        sleep(limits::CREDENTIALS_PAUSE).await;
        let Some(cache) = cache.upgrade() else { return };
        let _turn = cache.asking.lock().await;
        let is_due = |entry: &&Entry| entry.issued.is_some() && entry.renew_at <= SystemTime::now();
        let due = cache.entry().as_ref().filter(is_due).map(|entry| entry.issuer.clone());
        if let Some(issuer) = due {
            // `ask` records and logs a failure.
            let _ = cache.ask(&issuer).await;
        }
    }
}

fn wall(time: SystemTime) -> WallTime {
    WallTime(whole_ms(time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()))
}

impl fmt::Debug for CredentialCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CredentialCache").field("settings", &self.settings).finish_non_exhaustive()
    }
}
