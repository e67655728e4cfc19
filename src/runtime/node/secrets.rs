//! A controller's token file, its settings for receivers of alarms and the TSIG keys of its
//! secondary DNS servers, reloaded when their files change. Each of the three is replaced on its
//! own, so a broken receiver does not keep a removed token valid.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use biplane_api::SingleSignOn;
use biplane_config::text_of;
use biplane_files::{TEXT_BYTES, read_text};
use biplane_io::dns::Transfers;
use biplane_io::notify::Notifier;
use biplane_model::{FieldValue, NotifyName, WatchedCertificate};
use biplane_net::identity::{Current, TokenFileError, Tokens, watch_bundle};
use biplane_net::names::Names;
use biplane_net::outbound::Outbound;

use crate::config::{LocalNotify, NodeSettings, parse_node};

use crate::node::NodeError;
use crate::node::dns::transfers;
use crate::node::parts::notifier;
use crate::reload::{keep_loading, require_file};

/// The tokens and secrets in use. Clones share them.
#[derive(Clone, Debug)]
pub struct Secrets {
    /// The settings with which the controller started.
    started: Arc<NodeSettings>,
    /// The settings that were read last.
    latest: Current<Arc<NodeSettings>>,
    /// The `[notify]` tables in use.
    notify: Current<BTreeMap<NotifyName, LocalNotify>>,
    serves_api: bool,
    pub(crate) tokens: Current<Arc<Tokens>>,
    /// Whether the last check found no token in the token file.
    was_empty: Arc<AtomicBool>,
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
            notify: Current::new(settings.notify.clone()),
            serves_api,
            tokens: Current::new(Arc::new(tokens)),
            was_empty: Arc::default(),
            notifier: Current::new(notifier(settings)?),
            authorities: Current::new(authorities(settings)),
            faults: std::array::from_fn(|_| Current::new(None)),
        })
    }

    /// Reloads the files whenever they change, and `[notify]` and `[proxy]` of `node_file`. Runs
    /// until the future is dropped.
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

    /// Sets up single sign-on, if it is configured. An unusable file only prevents new logins, so it
    /// does not stop the controller.
    pub(super) fn single_sign_on(&self, names: Names) -> Option<Arc<SingleSignOn>> {
        let settings = self.started.oidc.clone()?;
        if let Err(why) = settings.check_files() {
            tracing::error!("nobody can log in here by single sign-on: {why}");
        }
        let latest = self.latest.clone();
        let outbound = move || Outbound::new(names.clone(), latest.get().proxy.clone());
        Some(Arc::new(SingleSignOn::new(settings, Arc::new(outbound))))
    }

    /// Returns the reasons why changed files are not in use.
    pub(super) fn faults(&self) -> impl Iterator<Item = String> + '_ {
        self.faults.iter().filter_map(Current::get)
    }

    fn load_tokens(&self) -> Result<(), String> {
        if !self.serves_api {
            return Ok(());
        }
        let file = self.started.tokens.display();
        let rejected = |why: String| format!("{file}: {why}; its old tokens stay valid");
        let read = read_text(&self.started.tokens, TEXT_BYTES).map(|text| Tokens::parse(&text));
        let is_empty = matches!(read, Ok(Err(TokenFileError::Empty)));
        let was_empty = self.was_empty.swap(is_empty, Ordering::Relaxed);
        if is_empty {
            // `cp` empties a file before it writes, which must not lock out the gateways.
            if was_empty {
                self.use_tokens(Tokens::default());
            }
            return Err(format!(
                "{file} holds no token. Its old tokens are revoked nevertheless, but a restart would fail: write NAME admin SHA256"
            ));
        }
        let parsed = read.map_err(|error| rejected(error.to_string()))?;
        self.use_tokens(parsed.map_err(|error| rejected(error.to_string()))?);
        Ok(())
    }

    fn use_tokens(&self, tokens: Tokens) {
        if tokens != *self.tokens.get() {
            self.tokens.set(Arc::new(tokens));
            tracing::info!("tokens reloaded");
        }
    }

    fn load_receivers(&self, node_file: Option<&Path>) -> Result<(), String> {
        let settings = match node_file {
            Some(file) => Arc::new(read_settings(file)?),
            None => Arc::clone(&self.started),
        };
        // Report this first, so that a fault in a receiver's files does not hide it.
        let before = self.latest.get();
        self.latest.set(Arc::clone(&settings));
        let later = needs_restart(&self.started, &settings);
        if !later.is_empty() && !needs_restart(&before, &settings).is_empty() {
            let keys = later.join(", ");
            tracing::warn!(
                "controller.toml: a change of {keys} needs a restart of this controller"
            );
        }
        require_receiver_files(&settings)?;
        self.notifier.set(notifier(&settings).map_err(|error| match error {
            NodeError::Identity(error) => error.without_advice(),
            other => other.to_string(),
        })?);
        self.authorities.set(authorities(&settings));
        if settings.notify != self.notify.get() {
            self.notify.set(settings.notify.clone());
            tracing::info!("the [notify] tables of controller.toml reloaded");
        }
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

/// Returns the changed keys that take effect only at a restart: all but `[notify]` and `[proxy]`.
fn needs_restart(old: &NodeSettings, new: &NodeSettings) -> Vec<&'static str> {
    // The pattern has no `..`, so that a new setting cannot be forgotten here.
    macro_rules! changed {
        ($($key:ident),*; $($field:ident as $name:literal),*) => {{
            let NodeSettings { notify: _, proxy: _, $($key,)* $($field,)* } = new;
            [$((stringify!($key), *$key != old.$key),)* $(($name, *$field != old.$field),)*]
        }};
    }
    let differ = changed!(
        member, cluster, data_dir, ca, certificate, key, tokens, member_listen, api_listen,
        dns_listen, dns_threads, audit_mib, journal_mib, exec, secrets, secret_hosts;
        devices as "[devices]", backup as "[backup]", console as "[console]", oidc as "[oidc]",
        pull as "[pull]", secondaries as "[secondaries]", raise as "[upgrade]", log as "[log]"
    );
    differ.into_iter().filter_map(|(key, differs)| differs.then_some(key)).collect()
}

fn read_settings(file: &Path) -> Result<NodeSettings, String> {
    let name = file.display().to_string();
    let bytes = std::fs::read(file).map_err(|error| format!("{name}: {error}"))?;
    // Drop the parse errors. They quote lines of the file, which must not appear in an alarm.
    let settings = text_of(&name, bytes).and_then(|text| parse_node(file, &text));
    settings.map_err(|_| format!("{name} is not valid: `biplane config check {name}` shows why"))
}

fn require_receiver_files(settings: &NodeSettings) -> Result<(), String> {
    if let Some(auth) = settings.proxy.as_ref().and_then(|proxy| proxy.basic_auth.as_ref()) {
        require_file("`basic_auth.password` in [proxy]", Path::new(&auth.password_file))?;
    }
    for (name, local) in &settings.notify {
        let password = local.fields.basic_auth.as_ref().map(|auth| Path::new(&auth.password_file));
        let keys = [
            ("secret", local.secret.as_deref()),
            ("token", local.token.as_deref()),
            ("ca", local.ca.as_deref()),
            ("basic_auth.password", password),
        ];
        for (key, path) in keys {
            let Some(path) = path else { continue };
            require_file(&format!("`{key}` in [notify.{name}]"), path)?;
        }
        for (header, value) in &local.fields.headers {
            let FieldValue::File { file, .. } = value else { continue };
            require_file(&format!("the header `{header}` in [notify.{name}]"), Path::new(file))?;
        }
    }
    Ok(())
}

fn authorities(settings: &NodeSettings) -> Vec<WatchedCertificate> {
    let files = settings.notify.iter().filter_map(|(name, local)| Some((name, local.ca.as_ref()?)));
    files.flat_map(|(name, ca)| watch_bundle(&format!("receiver {name}"), ca)).collect()
}

#[cfg(test)]
mod tests {
    use biplane_model::WallTime;
    use biplane_net::identity::token_hash;
    use tempfile::TempDir;

    use super::*;

    const NODE: &str = "member = 'a'\ncluster = 'cluster.toml'\ndata_dir = 'data'\nca = 'ca.crt'\n\
                        certificate = 'a.crt'\nkey = 'a.key'\ntokens = 'tokens'\n";

    fn write(dir: &TempDir, name: &str, text: &str) -> PathBuf {
        let file = dir.path().join(name);
        std::fs::write(&file, text).unwrap();
        file
    }

    /// Returns the secrets of a controller whose only token is `bp_ann`.
    fn started() -> (TempDir, Secrets) {
        let dir = tempfile::tempdir().unwrap();
        write(&dir, "tokens", &format!("ann admin {}\n", token_hash("bp_ann")));
        let settings = parse_node(&write(&dir, "controller.toml", NODE), NODE).unwrap();
        let secrets = Secrets::read(&settings, true).unwrap();
        (dir, secrets)
    }

    fn admits_ann(secrets: &Secrets) -> bool {
        secrets.tokens.get().check(&token_hash("bp_ann"), WallTime(0)).is_ok()
    }

    #[test]
    fn token_file_that_stays_empty_revokes_its_tokens() {
        let (dir, secrets) = started();
        write(&dir, "tokens", "# nobody\n");
        secrets.load_tokens().unwrap_err();
        assert!(admits_ann(&secrets), "the file may be in the middle of a copy");
        let output = secrets.load_tokens().unwrap_err();
        assert!(!admits_ann(&secrets) && output.contains("a restart would fail"), "{output}");
    }

    #[test]
    fn invalid_or_missing_token_file_says_that_its_old_tokens_stay_valid() {
        let (dir, secrets) = started();
        let file = write(&dir, "tokens", "bob admin\n");
        let invalid = secrets.load_tokens().unwrap_err();
        std::fs::remove_file(file).unwrap();
        for output in [invalid, secrets.load_tokens().unwrap_err()] {
            assert!(output.ends_with("its old tokens stay valid"), "{output}");
        }
        assert!(admits_ann(&secrets));
    }

    #[test]
    fn secret_pasted_in_place_of_a_path_is_not_quoted() {
        let (dir, secrets) = started();
        for (key, line) in [
            ("`token`", "token = 'PASTED'"),
            ("`secret`", "secret = 'PASTED'"),
            ("`ca`", "ca = 'PASTED'"),
            (
                "`basic_auth.password`",
                "basic_auth = { user = 'ann', password = { file = 'PASTED' } }",
            ),
            ("`x-key`", "headers = { x-key = { file = 'PASTED' } }"),
        ] {
            let file = write(&dir, "controller.toml", &format!("{NODE}[notify.pager]\n{line}\n"));
            let output = secrets.load_receivers(Some(&file)).unwrap_err();
            let named = format!("{key} in [notify.pager]");
            assert!(output.contains(&named) && !output.contains("PASTED"), "{output}");
        }
    }

    #[test]
    fn empty_token_of_a_receiver_gets_no_advice_to_create_a_random_one() {
        let (dir, secrets) = started();
        write(&dir, "pager.token", "");
        let text = format!("{NODE}[notify.pager]\ntoken = 'pager.token'\n");
        let output =
            secrets.load_receivers(Some(&write(&dir, "controller.toml", &text))).unwrap_err();
        let at_start =
            Secrets::read(&parse_node(&dir.path().join("controller.toml"), &text).unwrap(), true);
        for output in [output, at_start.unwrap_err().to_string()] {
            assert!(output.contains("pager.token") && !output.contains("urandom"), "{output}");
        }
    }

    #[test]
    fn added_console_needs_a_restart_and_added_receiver_does_not() {
        let read = |more: &str| {
            parse_node(Path::new("controller.toml"), &format!("{NODE}{more}")).unwrap()
        };
        let more = "[console]\ncertificate = 'c.crt'\nkey = 'c.key'\n[notify.pager]\ntoken = 't'\n";
        assert_eq!(needs_restart(&read(""), &read(more)), ["[console]"]);
    }
}
