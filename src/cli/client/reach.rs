//! Builds an API client from the files in a client directory.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use biplane_api::ReasonBody;
use biplane_api::client::{ApiClient, ApiError, KnownControllers};
use biplane_config::read_text;
use biplane_net::identity::{Trust, api_client_tls, certified_client_tls};
use biplane_runtime::config::{Credential, parse_client};
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::sync::OnceCell;

use crate::GlobalOptions;
use crate::client::client_dir::{CLIENT_FILE, DirSources};
use crate::client::known_generation::KnownGeneration;
use crate::exit::{Exit, Failure};

/// The file in a client directory in which `biplane login` stores its ticket.
pub(crate) const LOGIN_FILE: &str = "login";

/// An API client for the controllers of one cluster.
#[derive(Debug)]
pub(crate) struct Reach {
    /// The underlying client, which uses any controller that responds.
    pub(crate) client: ApiClient,
    /// The path of `client.toml`.
    file: PathBuf,
    controllers: SavedOnDrop,
    /// Set once `each` has checked the controllers' addresses.
    addresses_checked: OnceCell<()>,
    /// The error that forced a stale read from a single controller, if there was one.
    stale_cause: OnceLock<Failure>,
    _known: KnownGeneration,
}

impl Reach {
    /// Locates the client directory and loads it.
    pub(crate) fn open(shared: &GlobalOptions) -> Result<Self, Failure> {
        let dir = DirSources::of_this_process(shared.dir.clone()).directory()?;
        Self::in_directory(&dir)
    }

    /// Loads the client directory `dir`. A stored login takes precedence even if it has expired, so
    /// that a command never uses a token's name and role by accident.
    pub(crate) fn in_directory(dir: &Path) -> Result<Self, Failure> {
        let login = dir.join(LOGIN_FILE);
        let ticket = login.is_file().then(|| read(&login)).transpose()?;
        Self::load(dir, ticket.map(|ticket| ticket.split_whitespace().collect()))
    }

    /// Loads the client directory `dir` without its credential.
    pub(crate) fn anonymous(dir: &Path) -> Result<Self, Failure> {
        Self::load(dir, Some(String::new()))
    }

    /// Builds a client that presents `ticket`, or else the credential of `client.toml`.
    fn load(dir: &Path, ticket: Option<String>) -> Result<Self, Failure> {
        let file = dir.join(CLIENT_FILE);
        let text = read(&file)?;
        let settings = parse_client(&file, &text)?;
        let advice = match ticket {
            Some(_) => {
                "run `biplane login`; to use a token instead, run `biplane logout`".to_owned()
            }
            None => credential(&settings.credential, &file),
        };
        let (token, tls) = match (ticket, &settings.credential) {
            (Some(ticket), _) => (ticket, api_client_tls(&settings.ca)),
            (None, Credential::Token(file)) => (one_token(file)?, api_client_tls(&settings.ca)),
            (None, Credential::Certificate(certificate, key)) => {
                (String::new(), certified_client_tls(&settings.ca, certificate, key))
            }
        };
        let tls = tls.map_err(|error| {
            Failure::failed(
                error.to_string(),
                "copy ca.crt from the directory that `biplane init` created",
            )
        })?;
        let client = ApiClient::new(settings.controllers.clone(), Some(tls), token);
        let trust = Trust::read(&settings.ca)?;
        let known = KnownGeneration::read(dir, &trust);
        let controllers = KnownControllers::load(settings.controllers, Some(dir));
        let client = client.trusting(trust).sharing(&known.newest);
        let client = client.learning(&controllers).comparing();
        let client = client.with_credential(advice);
        Ok(Self {
            client,
            file,
            controllers: SavedOnDrop(controllers),
            addresses_checked: OnceCell::new(),
            stale_cause: OnceLock::new(),
            _known: known,
        })
    }

    /// Sends a GET request. Without a quorum, falls back to one controller's local state, and also
    /// returns the error that caused the fallback.
    pub(crate) async fn read<T: DeserializeOwned>(
        &self,
        path: &str,
        stale: bool,
    ) -> Result<(T, Option<Failure>), ApiError> {
        let and = if path.contains('?') { '&' } else { '?' };
        let alone = format!("{path}{and}stale=true");
        if stale {
            return self.client.get_json(&alone).await.map(|body| (body, None));
        }
        let error = match self.client.get_json(path).await {
            Ok(body) => return Ok((body, None)),
            Err(error) => error,
        };
        if error.status() != Some(503) {
            return Err(error);
        }
        match self.client.get_json(&alone).await {
            Ok(body) => Ok((body, Some(stale_read_error(error)))),
            Err(_) => Err(error),
        }
    }

    /// Fetches data that a command only displays. Without a quorum, it falls back to one
    /// controller's local state, and [`Self::shown`] reports that.
    pub(crate) async fn show<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        let (body, refused) = self.read(path, self.is_stale()).await?;
        if let Some(why) = refused {
            self.stale_cause.get_or_init(|| why);
        }
        Ok(body)
    }

    /// Returns whether [`Self::show`] has fallen back to one controller's local state.
    pub(crate) fn is_stale(&self) -> bool {
        self.stale_cause.get().is_some()
    }

    /// Ends a read-only command. Fails if any of its data came from a stale read.
    pub(crate) fn shown(mut self) -> Result<Exit, Failure> {
        self.stale_cause.take().map_or(Ok(Exit::Done), Err)
    }

    /// Posts a command whose body is only a reason. `next` is the advice to give if its outcome is
    /// unknown.
    pub(crate) async fn order(&self, path: &str, reason: &str, next: &str) -> Result<(), Failure> {
        let body = ReasonBody { reason: reason.to_owned() };
        let sent = self.client.post_json::<_, ()>(path, &body, None).await;
        sent.map(drop).map_err(|error| Failure::unsettled(error, next))
    }

    /// Returns a separate client for each controller, at its new address if it has moved.
    pub(crate) async fn each(&self) -> Vec<ApiClient> {
        let check = || async {
            // Any authenticated response announces the addresses. The caller's own requests will
            // report a failure.
            let _ = self.client.get_json::<IgnoredAny>("/v1/whoami").await;
            self.client.check_addresses().await;
        };
        self.addresses_checked.get_or_init(check).await;
        self.client.current_controllers().into_iter().map(|one| self.client.of(one)).collect()
    }

    /// Returns advice to correct `client.toml`, if it names addresses from which controllers have
    /// moved away. Call it after a request, because responses announce the current addresses.
    pub(crate) async fn outdated_addresses(&self) -> Option<String> {
        self.client.check_addresses().await;
        self.controllers.0.advice(&self.file.display().to_string())
    }

    /// Turns an API path into a full URL for display.
    pub(crate) fn url(&self, path: &str) -> String {
        self.client
            .current_controllers()
            .first()
            .map_or_else(|| path.to_owned(), |first| format!("https://{first}{path}"))
    }
}

/// The controllers' addresses, which are saved for the next command if the directory is writable.
#[derive(Debug)]
struct SavedOnDrop(KnownControllers);

impl Drop for SavedOnDrop {
    fn drop(&mut self) {
        // Best effort: without the file, the next command still has the addresses of `client.toml`.
        let _ = self.0.save();
    }
}

/// Returns the advice to give if the controllers reject the credential.
fn credential(shown: &Credential, client: &Path) -> String {
    let client = client.display();
    match shown {
        Credential::Token(file) => format!(
            "check that the token in {} (`token` in {client}) belongs to this cluster and is still valid. `biplane init` \
             wrote the first token to `token`; an admin creates others with `biplane token create`",
            file.display()
        ),
        Credential::Certificate(certificate, _) => format!(
            "check that the certificate in {} (`certificate` in {client}) belongs to this cluster and is still valid. \
             `biplane certificate` issues others; it needs ca.key",
            certificate.display()
        ),
    }
}

/// Adds a note to `error` that the output comes from one controller and may be stale.
fn stale_read_error(error: ApiError) -> Failure {
    let Failure { exit, what, next } = Failure::from(error);
    let next = format!("the output is the state that one controller knows, and may be old; {next}");
    Failure { exit, what, next }
}

/// Reads a token file, which contains only the token.
fn one_token(file: &Path) -> Result<String, Failure> {
    let text = read(file).map_err(|failure| match file.try_exists() {
        Ok(false) => {
            let next = format!("{}. For single sign-on, run `biplane login`", failure.next);
            Failure { next, ..failure }
        }
        _ => failure,
    })?;
    let token = text.trim();
    if !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(token.to_owned());
    }
    let what = if token.is_empty() { "is empty" } else { "contains more than one word" };
    Err(Failure::failed(
        format!("{}: the token file {what}", file.display()),
        "write one token into this file, and nothing else; `biplane init` created the first token",
    ))
}

/// Reads a text file, up to the size limit for configuration files.
pub(crate) fn read(path: &Path) -> Result<String, Failure> {
    Ok(read_text(path)?)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use biplane_model::Address;

    use super::*;

    #[test]
    fn each_finds_a_moved_controller_without_an_earlier_command() {
        let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [old, stays, new] =
            listeners.each_ref().map(|it| Address::from(it.local_addr().unwrap()));
        let [closed, serving, _moved] = listeners;
        drop(closed);
        let answer = format!(
            "HTTP/1.1 200 OK\r\nbiplane-controllers: {stays}, {new}\r\ncontent-length: 2\r\n\r\n{{}}"
        );
        std::thread::spawn(move || {
            let (mut stream, _) = serving.accept().unwrap();
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            stream.write_all(answer.as_bytes()).unwrap();
        });
        let dir = tempfile::tempdir().unwrap();
        let configured = vec![old, stays.clone()];
        let known = KnownControllers::load(configured.clone(), None);
        let reach = Reach {
            client: ApiClient::new(configured, None, String::new()).learning(&known),
            file: dir.path().join(CLIENT_FILE),
            controllers: SavedOnDrop(known),
            addresses_checked: OnceCell::new(),
            stale_cause: OnceLock::new(),
            _known: KnownGeneration::read(dir.path(), &Trust::default()),
        };
        let each = crate::block_on(reach.each()).unwrap();
        assert_eq!(each.iter().flat_map(ApiClient::controllers).collect::<Vec<_>>(), [stays, new]);
    }
}
