//! Keeps the certificates of `acme` current. It only writes their files, which the gateway loads as
//! it does any changed certificate.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use biplane_files::{Draft, PRIVATE, write_through};
use biplane_gateway::Challenges;
use biplane_model::{WallTime, whole_ms};
use biplane_net::acme::{AccountKey, AccountKeyError, AcmeClient};
use biplane_net::identity::{
    CompanyFiles, Current, certificates, renewal_time, sites_tls, webhook_tls,
};
use biplane_net::outbound::Outbound;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::clock::Clock;
use crate::config::{AcmeSettings, GatewaySettings};

/// The pause after a first failure. It triples with each further one, since authorities limit failed challenges.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_hours(1);
/// The longest time until a deleted file or a changed clock is noticed.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// Two gateways that order at the same moment may be given one order, which then fails for one of them.
const FAILURES_TOLERATED: u32 = 1;

/// Returns the challenges that a gateway with this file answers.
///
/// # Errors
/// Fails if the account's key cannot be used.
pub fn acme_challenges(file: &GatewaySettings) -> Result<Option<Challenges>, AccountKeyError> {
    let Some(acme) = &file.acme else { return Ok(None) };
    Ok(Some(Challenges {
        names: acme.names.clone(),
        account: AccountKey::read(&acme.account_key)?,
    }))
}

/// The failed orders for one name since its last certificate.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Failures {
    count: u32,
    retry_at: WallTime,
    why: String,
}

impl Failures {
    fn and(&self, why: String) -> Self {
        let pause = whole_ms(
            FIRST_PAUSE.saturating_mul(3_u32.saturating_pow(self.count)).min(LONGEST_PAUSE),
        );
        let jitter = getrandom::u64().unwrap_or_default() % (pause / 4);
        Self {
            count: self.count.saturating_add(1),
            retry_at: WallTime(Clock.wall().0 + pause - jitter),
            why,
        }
    }
}

/// When a task may place its first order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FirstOrder {
    /// A gateway that keeps restarting must not use up the authority's limits.
    AfterStoredPause,
    /// An operator has changed the settings, or asked for a reload.
    AtOnce,
}

pub(super) struct Renewal {
    pub(super) settings: AcmeSettings,
    pub(super) account: AccountKey,
    pub(super) outbound: Outbound,
    /// The text for the alarm, while orders fail.
    pub(super) fault: Current<Option<String>>,
}

impl Renewal {
    pub(super) async fn run(self, first: FirstOrder) {
        let mut failed = BTreeMap::new();
        for name in &self.settings.names {
            let stored = tokio::fs::read(self.failures_file(name)).await.unwrap_or_default();
            let mut failures: Failures = serde_json::from_slice(&stored).unwrap_or_default();
            let longest = if first == FirstOrder::AtOnce { 0 } else { whole_ms(LONGEST_PAUSE) };
            failures.retry_at = failures.retry_at.min(WallTime(Clock.wall().0 + longest));
            failed.insert(name, failures);
        }
        loop {
            let mut pause = LOOK_EVERY;
            for (name, failures) in &mut failed {
                let next = self.renew_if_due(name, failures).await;
                pause = pause.min(Duration::from_millis(next.0.saturating_sub(Clock.wall().0)));
            }
            let lasting = failed.iter().find(|(_, it)| it.count > FAILURES_TOLERATED);
            self.fault.set(lasting.map(|(name, it)| format!("{name}: {}", it.why)));
            sleep(pause).await;
        }
    }

    /// Returns when to look at this name again.
    async fn renew_if_due(&self, name: &str, failures: &mut Failures) -> WallTime {
        let (file, header) = (self.settings.certificate(name), self.header());
        let due = spawn_blocking(move || due_at(&file, &header)).await.ok().flatten();
        if let Some(due) = due.filter(|due| Clock.wall() < *due) {
            if std::mem::take(failures).count > 0 {
                let _ = tokio::fs::remove_file(self.failures_file(name)).await;
            }
            return due;
        }
        if failures.retry_at <= Clock.wall() {
            match self.order(name, failures).await {
                Ok(()) => {
                    tracing::info!(name, "has a new certificate");
                    *failures = Failures::default();
                    let _ = tokio::fs::remove_file(self.failures_file(name)).await;
                }
                Err(why) => {
                    *failures = failures.and(why);
                    let Failures { retry_at, why, .. } = &*failures;
                    tracing::warn!(name, %retry_at, "gets no certificate: {why}. A reload tries again at once");
                    let _ = self.store_failures(name, failures).await;
                }
            }
        }
        failures.retry_at
    }

    async fn order(&self, name: &str, failures: &Failures) -> Result<(), String> {
        let AcmeSettings { directory, ca, store, .. } = &self.settings;
        let unsaved = |error: io::Error| {
            format!("cannot store a certificate in {}: {error}", store.display())
        };
        // This also keeps a full disk from wasting a certificate.
        self.store_failures(name, &failures.and("the order was interrupted".to_owned()))
            .await
            .map_err(unsaved)?;
        let tls = webhook_tls(ca.as_deref()).map_err(|error| error.without_advice())?;
        let client =
            AcmeClient { directory: directory.clone(), outbound: self.outbound.clone(), tls };
        let pem = client.order(&self.account, name).await?;

        let (file, header) = (self.settings.certificate(name), self.header());
        let stored = spawn_blocking(move || {
            let mut draft = Draft::create(&file.with_extension("new"), PRIVATE)?;
            draft.write(format!("{header}{pem}").as_bytes())?;
            match due_at(draft.path(), &header) {
                Some(due) if Clock.wall() < due => draft.rename_to(&file),
                Some(_) => Err(io::Error::other("it is old already: check the clock of this host")),
                None => Err(io::Error::other("it does not fit its key")),
            }
        });
        stored.await.unwrap_or_else(|error| Err(error.into())).map_err(unsaved)
    }

    /// Returns the first line of a certificate's file. One from another authority, such as a staging one, is replaced.
    fn header(&self) -> String {
        format!("# from {}\n", self.settings.directory)
    }

    fn failures_file(&self, name: &str) -> PathBuf {
        self.settings.certificate(name).with_extension("failures")
    }

    async fn store_failures(&self, name: &str, failures: &Failures) -> io::Result<()> {
        tokio::fs::create_dir_all(&self.settings.store).await?;
        let (file, json) = (self.failures_file(name), serde_json::to_vec(failures)?);
        spawn_blocking(move || write_through(&file, &file.with_extension("next"), &json)).await?
    }
}

/// Returns when a stored certificate is to be renewed, or `None` if there is no usable one.
fn due_at(file: &Path, header: &str) -> Option<WallTime> {
    fs::read_to_string(file).ok().filter(|text| text.starts_with(header))?;
    sites_tls(&[CompanyFiles { certificate: file.to_owned(), key: file.to_owned() }]).ok()?;
    renewal_time(&certificates(file).ok()?)
}
