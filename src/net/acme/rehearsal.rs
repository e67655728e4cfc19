//! Fetches a challenge through the public name, as the authority is about to. It allows few failures.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use biplane_model::{Endpoint, Url};
use bytes::Bytes;
use futures_util::future::join_all;
use hyper::Method;
use hyper::header::HOST;
use tokio::time::{Instant, timeout};

use super::AccountKey;
use crate::headers::RequestHeaders;
use crate::names::{Names, Unconnected};
use crate::outbound::{ConnectError, Outbound, Request, RequestError, ResponseLimits};

const PATIENCE: Duration = Duration::from_secs(3);
const TOKEN: &str = "biplane-rehearsal";
/// Maximum number of a name's addresses that are tried.
const ADDRESSES: usize = 16;

#[derive(Debug, thiserror::Error)]
pub enum RehearsalError {
    /// The authority may fare better, for example if this host is behind NAT.
    #[error("this gateway cannot fetch its own challenge: {0}")]
    Unreached(String),
    #[error(
        "{0} is not a gateway with this name and this acme.key: it answers a challenge wrongly, with status {1}"
    )]
    Wrong(SocketAddr, u16),
}

/// Tries each address of the name, since the authority picks one.
///
/// # Errors
/// Returns the worst result.
pub async fn rehearse(
    names: &Names,
    account: &AccountKey,
    name: &str,
) -> Result<(), RehearsalError> {
    let endpoint = Endpoint { host: name.to_owned(), port: 80 };
    let addresses = names.addresses(&endpoint, Instant::now() + PATIENCE).await;
    let addresses = addresses.map_err(|error| RehearsalError::Unreached(error.to_string()))?;
    let (outbound, expected) = (Outbound::new(names.clone(), None), account.authorization(TOKEN));
    let tried =
        addresses.iter().take(ADDRESSES).map(|address| fetch(&outbound, *address, name, &expected));
    let errors = join_all(tried).await.into_iter().filter_map(Result::err);
    errors.max_by_key(|it| matches!(it, RehearsalError::Wrong(..))).map_or(Ok(()), Err)
}

async fn fetch(
    outbound: &Outbound,
    address: SocketAddr,
    name: &str,
    expected: &str,
) -> Result<(), RehearsalError> {
    let unreached =
        |why: &dyn std::fmt::Display| RehearsalError::Unreached(format!("{address}: {why}"));
    let url = Url::parse(&format!("http://{address}/.well-known/acme-challenge/{TOKEN}"));
    let url = url.map_err(|_| unreached(&"it fits no URL"))?;
    let mut headers = RequestHeaders::default();
    headers.put(HOST.as_str(), name).map_err(|error| unreached(&error))?;
    let request = Request {
        method: Method::GET,
        url: &url,
        target: &url.path,
        user_agent: "biplane-gateway",
        headers,
        body: Bytes::new(),
        tls: None,
        connect_by: Instant::now() + PATIENCE,
        limits: ResponseLimits::body(2 * expected.len()),
    };
    match timeout(2 * PATIENCE, outbound.send(request))
        .await
        .map_err(|_| unreached(&"it does not answer"))?
    {
        Ok(response) if response.body.trim_ascii_end() == expected.as_bytes() => Ok(()),
        // The authority follows redirects.
        Ok(response) if response.status().is_redirection() => Err(unreached(&"it redirects")),
        Ok(response) => Err(RehearsalError::Wrong(address, response.status().as_u16())),
        Err(RequestError::Connect(ConnectError::Direct { error }))
            if address.is_ipv6() && lacks_route(&error) =>
        {
            Ok(())
        }
        Err(error) => Err(unreached(&error)),
    }
}

fn lacks_route(error: &Unconnected) -> bool {
    error.is_own()
        || matches!(error, Unconnected::Socket(error) if error.kind() == ErrorKind::NetworkUnreachable)
}
