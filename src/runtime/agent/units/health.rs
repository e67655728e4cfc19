//! Asks an application's health page as the gateways would, and remembers whether it has ever passed on this host.

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use biplane_kernel::lease::HealthPage;
use biplane_model::{Endpoint, Url};
use biplane_net::headers::RequestHeaders;
use biplane_net::names::Names;
use biplane_net::outbound::{Outbound, Request, ResponseLimits};
use http::Method;
use tokio::time::{Instant, timeout};

use crate::agent::locked;

const TIMEOUT: Duration = Duration::from_secs(4);

/// The result of one request. Each text describes it for an operator.
#[derive(Debug)]
pub(super) enum Answer {
    Passed,
    /// Middleware redirects before the application does any work.
    Redirect(String),
    /// A status from 400 to 499, as for a page that does not exist.
    Refused(String),
    /// A server answers with an error of its own.
    Erring(String),
    /// No answer has come.
    Failed(String),
}

impl Answer {
    pub(super) fn into_result(self) -> Result<(), String> {
        match self {
            Self::Passed => Ok(()),
            Self::Redirect(why) | Self::Refused(why) | Self::Erring(why) | Self::Failed(why) => {
                Err(why)
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct Health {
    url: Url,
    outbound: Outbound,
    /// It has the request that has passed, so that a changed one must pass anew.
    proof_file: PathBuf,
    proof: Mutex<String>,
}

/// Returns the header `Host` of a user's request.
fn host(Endpoint { host, port }: &Endpoint) -> String {
    let host = host.trim_end_matches('.');
    if *port == 443 { host.to_owned() } else { format!("{host}:{port}") }
}

impl Health {
    pub(super) fn new(url: Url, proof_file: PathBuf) -> Self {
        let proof = Mutex::new(std::fs::read_to_string(&proof_file).unwrap_or_default());
        Self { url, outbound: Outbound::new(Names::of_system(), None), proof_file, proof }
    }

    /// Returns the page by a name that is the same on both planes.
    pub(super) fn page(&self, public_name: Option<&Endpoint>) -> HealthPage {
        let mut page = public_name.map(host).unwrap_or_default() + &self.url.path;
        page.truncate(page.floor_char_boundary(biplane_model::DATABASE_TEXT));
        HealthPage::Proven(page)
    }

    pub(super) const fn port(&self) -> u16 {
        self.url.port
    }

    fn describe(&self, public_name: Option<&Endpoint>) -> String {
        let name = public_name.map(|it| format!(" for {}", host(it))).unwrap_or_default();
        format!("{}{}{name}", self.url.origin(), self.url.path)
    }

    pub(super) fn has_passed(&self, public_name: Option<&Endpoint>) -> bool {
        *locked(&self.proof) == self.describe(public_name)
    }

    pub(super) async fn ask(&self, public_name: Option<&Endpoint>) -> Answer {
        let page = self.describe(public_name);
        let status = match timeout(TIMEOUT, self.status(public_name)).await {
            Ok(Ok(status)) => status,
            Ok(Err(why)) => {
                return Answer::Failed(format!(
                    "{page}: {why}; does the application listen at that address?"
                ));
            }
            Err(_) => {
                return Answer::Failed(format!(
                    "{page} does not answer within {} s",
                    TIMEOUT.as_secs()
                ));
            }
        };
        let text = format!("{page} answers with status {status}");
        match status {
            200..300 => {
                self.note_passed(page);
                Answer::Passed
            }
            300..400 => Answer::Redirect(format!("{page} only redirects, which proves nothing")),
            400..500 => Answer::Refused(text),
            _ => Answer::Erring(text),
        }
    }

    fn note_passed(&self, page: String) {
        if std::mem::replace(&mut *locked(&self.proof), page.clone()) != page
            && let Err(error) = std::fs::write(&self.proof_file, page)
        {
            tracing::warn!(
                "cannot write {}, so the page must pass again after a restart: {error}",
                self.proof_file.display()
            );
        }
    }

    async fn status(&self, public_name: Option<&Endpoint>) -> Result<u16, String> {
        let mut headers = RequestHeaders::default();
        if let Some(name) = public_name {
            // The agent's requests come from its own host.
            let own = [
                ("host", &*host(name)),
                ("x-forwarded-proto", "https"),
                ("x-forwarded-for", "127.0.0.1"),
            ];
            own.into_iter()
                .try_for_each(|(name, value)| headers.put(name, value))
                .map_err(|error| error.to_string())?;
        }
        let request = Request {
            method: Method::GET,
            url: &self.url,
            target: &self.url.path,
            user_agent: "biplane-agent",
            headers,
            body: bytes::Bytes::new(),
            tls: None,
            connect_by: Instant::now() + TIMEOUT,
            limits: ResponseLimits::body(64 << 10),
        };
        Ok(self.outbound.send(request).await.map_err(|error| error.to_string())?.status().as_u16())
    }
}
