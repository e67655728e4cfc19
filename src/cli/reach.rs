//! From a directory to controllers.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::OnceLock;

use biplane_config::limits::FILE;
use biplane_config::{Credential, Faults, parse_client, text_of};
use biplane_edge::api::ReasonBody;
use biplane_edge::api::client::{ApiClient, ApiError};
use biplane_edge::identity::{Trust, api_client_tls, certified_client_tls};
use biplane_kernel::domain::Address;
use serde::de::DeserializeOwned;

use super::Shared;
use super::client_dir::{CLIENT_FILE, Surroundings};
use super::exit::{Exit, Failure};
use super::known_generation::KnownGeneration;

/// The controllers of one cluster, as a client reaches them.
#[derive(Debug)]
pub(super) struct Reach {
    /// The client. It uses any controller that responds.
    pub(super) client: ApiClient,
    controllers: Vec<Address>,
    /// The reason why some output came from one controller only.
    old: OnceLock<Failure>,
    _known: KnownGeneration,
}

impl Reach {
    /// Reads the client's directory.
    pub(super) fn open(shared: &Shared) -> Result<Self, Failure> {
        let dir = Surroundings::of_this_process(shared.dir.clone()).directory()?;
        Self::in_directory(&dir)
    }

    /// The same, of this directory.
    pub(super) fn in_directory(dir: &Path) -> Result<Self, Failure> {
        let file = dir.join(CLIENT_FILE);
        let text = read(&file)?;
        let settings = parse_client(&file, &text)?;
        let (token, tls) = match &settings.credential {
            Credential::Token(file) => (one_token(file)?, api_client_tls(&settings.ca)),
            Credential::Certificate(certificate, key) => {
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
        let client = client.trusting(trust).sharing(&known.newest).comparing();
        let client = client.with_credential(credential(&settings.credential, &file));
        Ok(Self { client, controllers: settings.controllers, old: OnceLock::new(), _known: known })
    }

    /// Reads a path. Without a quorum, the state that one controller knows, and the reason.
    pub(super) async fn read<T: DeserializeOwned>(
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
            Ok(body) => Ok((body, Some(old_news(error)))),
            Err(_) => Err(error),
        }
    }

    /// Reads data that a command only shows. Without a quorum it is the state that one controller knows, and
    /// [`Self::shown`] reports that.
    pub(super) async fn show<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiError> {
        let (body, refused) = self.read(path, self.old.get().is_some()).await?;
        if let Some(why) = refused {
            self.old.get_or_init(|| why);
        }
        Ok(body)
    }

    /// The end of a command that only shows data.
    pub(super) fn shown(mut self) -> Result<Exit, Failure> {
        self.old.take().map_or(Ok(Exit::Done), Err)
    }

    /// Sends a command whose body is only a reason. `next` is the next step if its outcome is unknown.
    pub(super) async fn order(&self, path: &str, reason: &str, next: &str) -> Result<(), Failure> {
        let body = ReasonBody { reason: reason.to_owned() };
        let sent = self.client.post_json::<_, ()>(path, &body, None).await;
        sent.map(drop).map_err(|error| Failure::unsettled(error, next))
    }

    /// Each controller by itself.
    pub(super) fn each(&self) -> impl Iterator<Item = ApiClient> + '_ {
        self.controllers.iter().map(|controller| self.client.of(controller.clone()))
    }

    /// A path of the API as a whole address, for people.
    pub(super) fn url(&self, path: &str) -> String {
        self.controllers
            .first()
            .map_or_else(|| path.to_owned(), |first| format!("https://{first}{path}"))
    }
}

/// The next step if the controllers reject the credential.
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

/// Adds to an error that the output comes from one controller only.
fn old_news(error: ApiError) -> Failure {
    let Failure { exit, what, next } = Failure::from(error);
    let next = format!("the output is the state that one controller knows, and may be old; {next}");
    Failure { exit, what, next }
}

/// Reads a token file, which contains only the token.
fn one_token(file: &Path) -> Result<String, Failure> {
    let text = read(file)?;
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

/// Reads a text file of limited length.
pub(super) fn read(path: &Path) -> Result<String, Failure> {
    Ok(read_or(path)??)
}

/// The same, with separate errors for the text and for reading it.
pub(super) fn read_or(path: &Path) -> Result<Result<String, Faults>, Failure> {
    let bytes = bytes_of(path).map_err(|error| {
        Failure::failed(
            format!("{}: {error}", path.display()),
            "check the path, and that this user may read the file",
        )
    })?;
    Ok(text_of(&path.display().to_string(), bytes))
}

/// The bytes of a file, up to one more than a file may have.
fn bytes_of(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE.max + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
