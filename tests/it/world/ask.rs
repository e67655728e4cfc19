//! Clients of the test cluster: HTTP through the gateway, DNS, and the API.

use std::fmt;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::time::Duration;

use biplane_api::client::{ANY, ApiClient, ClientTimes};
use biplane_api::{AcceptedBody, SwitchBody};
use biplane_harness::installation::Installation;
use biplane_harness::wait::block_on;
use biplane_io::dns::ask_addresses;
use biplane_model::PlaneName;
use biplane_runtime::config::parse_client;
use serde_json::Value;

use super::PLANES;

/// Timeout for a user's request, and for connecting to the API.
const USER_TIMEOUT: Duration = Duration::from_secs(1);

/// The result of an HTTP request or a DNS query by a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum UserOutcome {
    /// The user reached, or was sent to, this plane.
    Plane(usize),
    /// The request failed, for this reason.
    Fault(String),
}

impl UserOutcome {
    /// Checks that the result is `plane`.
    pub(crate) fn is(&self, plane: usize) -> Result<(), String> {
        if *self == Self::Plane(plane) { Ok(()) } else { Err(self.to_string()) }
    }
}

impl fmt::Display for UserOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Plane(plane) => f.write_str(PLANES[*plane]),
            Self::Fault(why) => f.write_str(why),
        }
    }
}

/// Sends one HTTP request on a new connection.
pub(crate) fn get(gateway: SocketAddr) -> UserOutcome {
    let ask = || -> std::io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&gateway, USER_TIMEOUT)?;
        stream.set_read_timeout(Some(USER_TIMEOUT))?;
        stream.write_all(b"GET / HTTP/1.1\r\nhost: shop\r\nconnection: close\r\n\r\n")?;
        let mut text = String::new();
        stream.take(64 * 1024).read_to_string(&mut text)?;
        Ok(text)
    };
    let text = match ask() {
        Ok(text) => text.to_ascii_lowercase(),
        Err(error) => return UserOutcome::Fault(error.to_string()),
    };
    if !text.starts_with("http/1.1 200") {
        return UserOutcome::Fault(format!("answer: {}", text.lines().next().unwrap_or("nothing")));
    }
    let plane = PLANES.iter().position(|plane| text.contains(&format!("\r\nx-plane: {plane}\r\n")));
    plane.map_or_else(|| UserOutcome::Fault(format!("no plane in {text}")), UserOutcome::Plane)
}

/// Sends one DNS query.
pub(super) fn resolve(server: SocketAddr, name: &str) -> UserOutcome {
    match block_on(ask_addresses(server, name, USER_TIMEOUT)).map_err(|error| error.to_string()) {
        Ok(addresses) => {
            let known = [[127, 0, 0, 11], [127, 0, 0, 12]].map(|a| vec![IpAddr::from(a)]);
            let plane = known.iter().position(|known| *known == addresses);
            plane.map_or_else(|| UserOutcome::Fault(format!("{addresses:?}")), UserOutcome::Plane)
        }
        Err(why) => UserOutcome::Fault(why),
    }
}

/// An API client with the cluster's admin token.
pub(crate) struct Api {
    client: ApiClient,
}

impl Api {
    pub(super) fn new(files: &Installation, only: Option<SocketAddr>) -> Self {
        // A test may have changed the controllers since `biplane init`.
        let file = files.settings("client");
        let settings = parse_client(&file, &std::fs::read_to_string(&file).unwrap()).unwrap();
        let controllers = only.map_or(settings.controllers, |only| vec![only.into()]);
        let (tls, token) = (files.tls().unwrap(), files.token().unwrap());
        let times = ClientTimes { connect: USER_TIMEOUT, ..ClientTimes::default() };
        Self { client: ApiClient::new(controllers, Some(tls), token).with_times(times) }
    }

    /// Fetches a JSON resource.
    pub(crate) fn get(&self, path: &str) -> Result<Value, String> {
        block_on(self.client.get_json(path)).map_err(|error| error.to_string())
    }

    /// Sends a command without an idempotency key, so it must be harmless to repeat.
    pub(crate) fn post<B: serde::Serialize + Sync>(
        &self,
        path: &str,
        body: &B,
    ) -> Result<(), String> {
        let sent = block_on(self.client.post_json::<_, ()>(path, body, None));
        sent.map(|_| ()).map_err(|error| error.to_string())
    }

    pub(crate) fn into_client(self) -> ApiClient {
        self.client
    }

    /// Fetches a plain-text resource.
    pub(crate) fn text(&self, path: &str) -> Result<String, String> {
        block_on(self.client.get_text(path)).map_err(|error| error.to_string())
    }

    /// Requests a switchover of `shop` with the idempotency key `key`, and returns the switchover's
    /// id.
    pub(crate) fn switch(&self, to: usize, key: &str) -> Result<String, String> {
        let to = PlaneName::new(PLANES[to]).map_err(|error| error.to_string())?;
        let body = SwitchBody { to: Some(to), ..SwitchBody::default() };
        let posted = self.client.post_json_over::<_, AcceptedBody>(
            "/v1/groups/shop/switch",
            &body,
            ANY,
            Some(key),
        );
        block_on(posted).map(|answer| answer.body.switchover).map_err(|error| error.to_string())
    }
}
