//! A controller's token file, its settings for receivers of alarms and the TSIG keys of its
//! secondary DNS servers, reloaded when their files change. Each of the three is replaced on its
//! own, so a broken receiver does not keep a removed token valid.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use biplane_config::{NodeSettings, parse_node, text_of};
use biplane_edge::dns::Transfers;
use biplane_edge::identity::{Current, Tokens, watch_bundle};
use biplane_edge::notify::Notifier;
use biplane_kernel::controller::WatchedCertificate;

use crate::node::NodeError;
use crate::node::dns::transfers;
use crate::node::parts::notifier;
use crate::reload::keep_loading;

/// The tokens and secrets in use. Clones share them.
#[derive(Clone, Debug)]
pub struct Secrets {
    /// The settings with which the controller started.
    started: Arc<NodeSettings>,
    /// The settings that were read last.
    latest: Current<Arc<NodeSettings>>,
    serves_api: bool,
    pub(crate) tokens: Current<Arc<Tokens>>,
    pub(crate) notifier: Current<Notifier>,
    /// The expiry of each receiver's `ca` file.
    pub(crate) authorities: Current<Vec<WatchedCertificate>>,
    /// Why the changed files of tokens, receivers and secondaries were rejected, if they were.
    faults: [Current<Option<String>>; 3],
}

impl Secrets {
    /// Reads the files at startup. Without an API, no tokens are needed.
    pub(super) fn read(settings: &NodeSettings, serves_api: bool) -> Result<Self, NodeError> {
        let tokens = if serves_api { Tokens::load(&settings.tokens)? } else { Tokens::default() };
        let started = Arc::new(settings.clone());
        Ok(Self {
            latest: Current::new(Arc::clone(&started)),
            started,
            serves_api,
            tokens: Current::new(Arc::new(tokens)),
            notifier: Current::new(notifier(settings)?),
            authorities: Current::new(authorities(settings)),
            faults: std::array::from_fn(|_| Current::new(None)),
        })
    }

    /// Reloads the files whenever they change, and the `[notify]` tables of `node_file`. Runs until
    /// the future is dropped.
    pub(super) async fn keep_current(
        self,
        node_file: Option<PathBuf>,
        transfers: Option<Arc<Transfers>>,
    ) {
        let [of_tokens, of_receivers, of_keys] = self.faults.clone();
        let (tokens, receivers) = (self.clone(), self.clone());
        tokio::join!(
            keep_loading(of_tokens, move || tokens.load_tokens()),
            keep_loading(of_receivers, move || receivers.load_receivers(node_file.as_deref())),
            keep_loading(of_keys, move || self.load_keys(transfers.as_deref())),
        );
    }

    /// Returns the reasons why changed files are not in use.
    pub(super) fn faults(&self) -> impl Iterator<Item = String> + '_ {
        self.faults.iter().filter_map(Current::get)
    }

    fn load_tokens(&self) -> Result<(), String> {
        if !self.serves_api {
            return Ok(());
        }
        let tokens = Tokens::load(&self.started.tokens).map_err(|error| error.without_advice())?;
        if tokens != *self.tokens.get() {
            self.tokens.set(Arc::new(tokens));
            tracing::info!("tokens reloaded");
        }
        Ok(())
    }

    fn load_receivers(&self, node_file: Option<&Path>) -> Result<(), String> {
        let settings = match node_file {
            Some(file) => Arc::new(read_settings(file)?),
            None => Arc::clone(&self.started),
        };
        self.notifier.set(notifier(&settings).map_err(|error| match error {
            NodeError::Identity(error) => error.without_advice(),
            other => other.to_string(),
        })?);
        self.authorities.set(authorities(&settings));
        let before = self.latest.get();
        if settings.notify != before.notify {
            tracing::info!("the [notify] tables of node.toml reloaded");
        }
        let differs_from = |other: &NodeSettings| {
            *other
                != NodeSettings { notify: other.notify.clone(), ..NodeSettings::clone(&settings) }
        };
        if differs_from(&before) && differs_from(&self.started) {
            tracing::warn!(
                "node.toml has changed outside its [notify] tables: restart this controller to apply that"
            );
        }
        self.latest.set(settings);
        Ok(())
    }

    fn load_keys(&self, in_use: Option<&Transfers>) -> Result<(), String> {
        let reread = transfers(&self.started).map_err(|error| error.to_string())?;
        if in_use.zip(reread).is_some_and(|(in_use, reread)| in_use.adopt_keys(&reread)) {
            tracing::info!("TSIG keys reloaded");
        }
        Ok(())
    }
}

fn read_settings(file: &Path) -> Result<NodeSettings, String> {
    let name = file.display().to_string();
    let bytes = std::fs::read(file).map_err(|error| format!("{name}: {error}"))?;
    // Drop the parse errors. They quote lines of the file, which must not appear in an alarm.
    let settings = text_of(&name, bytes).and_then(|text| parse_node(file, &text));
    settings.map_err(|_| format!("{name} is not valid: `biplane config check {name}` shows why"))
}

fn authorities(settings: &NodeSettings) -> Vec<WatchedCertificate> {
    let files = settings.notify.iter().filter_map(|(name, local)| Some((name, local.ca.as_ref()?)));
    files.flat_map(|(name, ca)| watch_bundle(&format!("receiver {name}"), ca)).collect()
}
