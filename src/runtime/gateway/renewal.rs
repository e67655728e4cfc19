//! Keeps the certificates of `acme` current. It only writes their files, which the gateway loads as
//! it does any changed certificate.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use biplane_files::{Draft, PRIVATE, write_through};
use biplane_gateway::Challenges;
use biplane_model::WallTime;
use biplane_net::acme::{
    AccountKey, AccountKeyError, AcmeClient, OrderError, RehearsalError, RenewalAdvice, rehearse,
};
use biplane_net::identity::{
    CompanyFiles, Current, certificates, renewal_time, sites_tls, webhook_tls,
};
use biplane_net::names::Names;
use biplane_net::outbound::Outbound;
use rustls::pki_types::CertificateDer;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::pauses::{Failures, LONGEST_PAUSE, after};
use crate::clock::Clock;
use crate::config::{AcmeSettings, GatewaySettings};

/// The longest time until a deleted file or a changed clock is noticed.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// Interval between rehearsals of a challenge that has failed.
const REHEARSE_EVERY: Duration = Duration::from_secs(2);
/// If a gateway cannot reach itself by the public name, it orders after this time all the same. DNS withdraws a dead gateway sooner.
const UNREACHED_FOR: Duration = Duration::from_secs(30);
/// The same if another server answers there, as it may where DNS has an inner view.
const WRONG_FOR: Duration = Duration::from_mins(10);
/// Interval at which an authority is asked when to renew, unless it names one.
const ADVICE_EVERY: Duration = Duration::from_hours(6);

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

/// What a gateway knows about the certificate of one name.
#[derive(Default)]
struct Progress {
    failures: Failures,
    /// Present while the rehearsal of the challenge fails.
    obstacle: Option<Obstacle>,
    /// When the authority wants the certificate to be renewed.
    advised: Option<WallTime>,
    /// When to ask it again.
    advice_ends: WallTime,
}

struct Obstacle {
    since: WallTime,
    error: RehearsalError,
}

impl Obstacle {
    /// Returns until when it holds the order up.
    fn holds_until(&self) -> WallTime {
        after(
            self.since,
            if matches!(self.error, RehearsalError::Wrong(..)) { WRONG_FOR } else { UNREACHED_FOR },
        )
    }
}

impl Progress {
    fn complaint(&self) -> Option<String> {
        let lasting =
            self.obstacle.as_ref().filter(|it| after(it.since, UNREACHED_FOR) < Clock.wall());
        self.failures.complaint().or_else(|| Some(lasting?.error.to_string()))
    }
}

/// A certificate in its file.
struct Stored {
    leaf: CertificateDer<'static>,
    /// When its age calls for a renewal.
    due: WallTime,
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
    pub(super) names: Names,
    /// The text for the alarm, while orders fail.
    pub(super) fault: Current<Option<String>>,
}

impl Renewal {
    pub(super) async fn run(self, first: FirstOrder) {
        let mut all = BTreeMap::new();
        for name in &self.settings.names {
            let stored = tokio::fs::read(self.failures_file(name)).await.unwrap_or_default();
            let mut failures: Failures = serde_json::from_slice(&stored).unwrap_or_default();
            let longest = if first == FirstOrder::AtOnce { Duration::ZERO } else { LONGEST_PAUSE };
            failures.retry_at = failures.retry_at.min(after(Clock.wall(), longest));
            all.insert(name, Progress { failures, ..Progress::default() });
        }
        loop {
            let mut pause = LOOK_EVERY;
            for (name, progress) in &mut all {
                let next = self.renew_if_due(name, progress).await;
                pause = pause.min(Duration::from_millis(next.0.saturating_sub(Clock.wall().0)));
            }
            self.fault.set(
                all.iter().find_map(|(name, it)| Some(format!("{name}: {}", it.complaint()?))),
            );
            sleep(pause).await;
        }
    }

    /// Returns when to look at this name again.
    async fn renew_if_due(&self, name: &str, progress: &mut Progress) -> WallTime {
        let (file, header) = (self.settings.certificate(name), self.header());
        let stored = spawn_blocking(move || read_stored(&file, &header)).await.ok().flatten();
        if let Some(stored) = &stored {
            self.take_advice(stored, progress).await;
            let due = progress.advised.map_or(stored.due, |it| it.min(stored.due));
            if Clock.wall() < due
                && progress.failures.demanded(&self.settings.directory) <= Clock.wall()
            {
                if std::mem::take(&mut progress.failures).count > 0 {
                    let _ = tokio::fs::remove_file(self.failures_file(name)).await;
                }
                progress.obstacle = None;
            }
            if Clock.wall() < due {
                return due;
            }
        }
        if let Some(later) = self.wait_before_order(name, progress).await {
            return later;
        }
        let replaces = stored.as_ref().map(|it| &it.leaf);
        if let Err(failures) = self.order(name, replaces, &progress.failures).await {
            let retry_at = failures.next_order(&self.settings.directory);
            tracing::warn!(name, %retry_at, "gets no certificate: {}", failures.why);
            let _ = self.store_failures(name, &failures).await;
            progress.failures = *failures;
            return after(Clock.wall(), REHEARSE_EVERY);
        }
        tracing::info!(name, "has a new certificate");
        // An authority that wants each new certificate renewed at once must not cause a storm of orders.
        *progress =
            Progress { advice_ends: after(Clock.wall(), LONGEST_PAUSE), ..Progress::default() };
        let _ = tokio::fs::remove_file(self.failures_file(name)).await;
        Clock.wall()
    }

    async fn take_advice(&self, stored: &Stored, progress: &mut Progress) {
        if Clock.wall()
            < progress.advice_ends.max(progress.failures.demanded(&self.settings.directory))
        {
            return;
        }
        let Ok(client) = self.client() else { return };
        let Some(advice) = client.renewal_advice(&self.account, &stored.leaf).await else {
            progress.advice_ends =
                after(Clock.wall(), ADVICE_EVERY.max(client.demanded_pause().unwrap_or_default()));
            return;
        };
        let RenewalAdvice { window, ask_again_after } = advice;
        progress.advice_ends =
            after(Clock.wall(), ask_again_after.clamp(LOOK_EVERY, 4 * ADVICE_EVERY));
        if !progress.advised.is_some_and(|it| window.contains(&it)) {
            let offset = getrandom::u64().unwrap_or_default() % (window.end.0 - window.start.0);
            progress.advised = Some(WallTime(window.start.0 + offset));
        }
    }

    /// Rehearses the challenge. Returns when to look again, unless it is time to order.
    async fn wait_before_order(&self, name: &str, progress: &mut Progress) -> Option<WallTime> {
        let Progress { failures, obstacle, .. } = progress;
        let next_order = failures.next_order(&self.settings.directory);
        if obstacle.is_none() && Clock.wall() < next_order {
            return Some(next_order);
        }
        match rehearse(&self.names, &self.account, name).await {
            Ok(()) => {
                // Somebody has repaired what made the challenge fail. A way that comes and goes must not use up the limit.
                if obstacle.take().is_some() && failures.have_failed_one_challenge() {
                    failures.retry_at = Clock.wall();
                }
            }
            Err(error) => {
                if obstacle.is_none() {
                    tracing::info!(name, "waits with its order: {error}");
                }
                let since = obstacle.as_ref().map_or_else(|| Clock.wall(), |it| it.since);
                *obstacle = Some(Obstacle { since, error });
            }
        }
        let held_until = obstacle.as_ref().map(Obstacle::holds_until).unwrap_or_default();
        let is_early = Clock.wall() < failures.next_order(&self.settings.directory).max(held_until);
        is_early.then(|| after(Clock.wall(), REHEARSE_EVERY))
    }

    fn client(&self) -> Result<AcmeClient, String> {
        let AcmeSettings { directory, ca, .. } = &self.settings;
        let tls = webhook_tls(ca.as_deref()).map_err(|error| error.without_advice())?;
        Ok(AcmeClient::new(directory.clone(), Outbound::new(self.names.clone(), None), tls))
    }

    /// Orders and stores a certificate, or returns the failures with one more.
    async fn order(
        &self,
        name: &str,
        replaces: Option<&CertificateDer<'_>>,
        failures: &Failures,
    ) -> Result<(), Box<Failures>> {
        let failed = |why: String| {
            Box::new(failures.and(Clock.wall(), OrderError { why, has_failed_challenge: false }))
        };
        let unsaved = |error: io::Error| {
            failed(format!(
                "cannot store a certificate in {}: {error}",
                self.settings.store.display()
            ))
        };
        // This also keeps a full disk from wasting a certificate.
        self.store_failures(name, &failed("the order was interrupted".to_owned()))
            .await
            .map_err(unsaved)?;
        let client = self.client().map_err(failed)?;
        let pem = client.order(&self.account, name, replaces).await.map_err(|error| {
            let mut failures = failures.and(Clock.wall(), error);
            if let Some(pause) = client.demanded_pause() {
                failures.obey(&self.settings.directory, Clock.wall(), pause);
            }
            Box::new(failures)
        })?;

        let (file, header) = (self.settings.certificate(name), self.header());
        let stored = spawn_blocking(move || {
            let mut draft = Draft::create(&file.with_extension("new"), PRIVATE)?;
            draft.write(format!("{header}{pem}").as_bytes())?;
            match read_stored(draft.path(), &header) {
                Some(new) if Clock.wall() < new.due => draft.rename_to(&file),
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

/// Returns `None` if there is no usable certificate.
fn read_stored(file: &Path, header: &str) -> Option<Stored> {
    fs::read_to_string(file).ok().filter(|text| text.starts_with(header))?;
    sites_tls(&[CompanyFiles { certificate: file.to_owned(), key: file.to_owned() }]).ok()?;
    let chain = certificates(file).ok()?;
    Some(Stored { due: renewal_time(&chain)?, leaf: chain.into_iter().next()? })
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use base64::Engine as _;
    use serde_json::{Value, json};
    use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const NAME: &str = "localhost";
    type Orders = Arc<Mutex<Vec<Value>>>;

    /// Answers as an authority that has ARI and a rate limit. Debian 12's Pebble has neither.
    async fn answer(stream: TcpStream, window: Value, orders: &Orders) {
        let base = format!("http://{}", stream.local_addr().unwrap());
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while stream.read_line(&mut head).await.unwrap() > 2 {}
        let length = head.lines().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        stream.read_exact(&mut body).await.unwrap();
        let at = |path| format!("{base}/{path}");
        let (status, json) = match head.split(['/', ' ']).nth(2).unwrap() {
            "dir" => (
                200,
                json!({ "newNonce": at("any"), "newAccount": at("any"), "newOrder": at("order"), "renewalInfo": at("ari") }),
            ),
            "ari" => (200, json!({ "suggestedWindow": window })),
            "order" => {
                let signed: Value = serde_json::from_slice(&body).unwrap();
                let order = base64::prelude::BASE64_URL_SAFE_NO_PAD
                    .decode(signed["payload"].as_str().unwrap());
                orders.lock().unwrap().push(serde_json::from_slice(&order.unwrap()).unwrap());
                (
                    429,
                    json!({ "type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many" }),
                )
            }
            _ => (200, json!({})),
        };
        let headers = format!(
            "replay-nonce: n\r\nlocation: {base}/account\r\nretry-after: 86400\r\nconnection: close"
        );
        stream
            .write_all(format!("HTTP/1.1 {status} -\r\n{headers}\r\n\r\n{json}").as_bytes())
            .await
            .unwrap();
    }

    /// Returns a renewal whose certificate is young, and whose authority suggests a day of this year.
    async fn renewal(store: &Path, year: u32) -> (Renewal, Orders) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let directory = format!("http://{}/dir", listener.local_addr().unwrap());
        let window = json!({ "start": format!("{year}-01-01T00:00:00Z"), "end": format!("{year}-01-02T00:00:00Z") });
        let orders = Orders::default();
        let seen = Arc::clone(&orders);
        tokio::spawn(async move {
            loop {
                answer(listener.accept().await.unwrap().0, window.clone(), &seen).await;
            }
        });
        let account_key = store.join("acme.key");
        fs::write(&account_key, AccountKey::generate().unwrap()).unwrap();
        let account = AccountKey::read(&account_key).unwrap();
        let settings = AcmeSettings {
            directory,
            ca: None,
            store: store.to_owned(),
            names: [NAME.to_owned()].into(),
            account_key,
        };
        let renewal =
            Renewal { settings, account, names: Names::default(), fault: Current::new(None) };
        let (key, mut wanted) = (
            rcgen::KeyPair::generate().unwrap(),
            rcgen::CertificateParams::new([NAME.to_owned()]).unwrap(),
        );
        wanted.use_authority_key_identifier_extension = true;
        let pem = [renewal.header(), key.serialize_pem(), wanted.self_signed(&key).unwrap().pem()]
            .concat();
        fs::write(renewal.settings.certificate(NAME), pem).unwrap();
        (renewal, orders)
    }

    fn after_long_rehearsal(failures: Failures) -> Progress {
        let obstacle =
            Obstacle { since: WallTime(0), error: RehearsalError::Unreached(String::new()) };
        Progress { failures, obstacle: Some(obstacle), ..Progress::default() }
    }

    #[tokio::test]
    async fn young_certificate_is_replaced_when_its_authority_says_so() {
        for (year, expected) in [(2200, &[][..]), (2020, &[true])] {
            let store = tempfile::tempdir().unwrap();
            let (renewal, orders) = renewal(store.path(), year).await;
            renewal.renew_if_due(NAME, &mut after_long_rehearsal(Failures::default())).await;
            assert_eq!(
                Vec::from_iter(orders.lock().unwrap().iter().map(|it| it["replaces"].is_string())),
                expected
            );
        }
    }

    #[tokio::test]
    async fn order_waits_for_its_rehearsal_and_for_retry_after() {
        let store = tempfile::tempdir().unwrap();
        let (renewal, orders) = renewal(store.path(), 2020).await;
        let mut fresh = Progress::default();
        renewal.renew_if_due(NAME, &mut fresh).await;
        assert!(fresh.obstacle.is_some() && orders.lock().unwrap().is_empty());

        renewal.renew_if_due(NAME, &mut after_long_rehearsal(Failures::default())).await;
        let mut stored: Failures =
            serde_json::from_slice(&fs::read(renewal.failures_file(NAME)).unwrap()).unwrap();
        // As after a reload.
        stored.retry_at = WallTime(0);
        let mut reloaded = after_long_rehearsal(stored);
        renewal.renew_if_due(NAME, &mut reloaded).await;
        assert_eq!(orders.lock().unwrap().len(), 1);
        assert_eq!(reloaded.complaint().unwrap(), "the authority says: too many");
    }
}
