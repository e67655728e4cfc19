//! Tests whether an endpoint accepts connections, without the server process seeing one.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use biplane_model::Endpoint;
use tokio::time::Instant;

use super::connect::{own_if_no_ipv6, race, with_delayed_ack};
use super::limits;
use super::resolver::{Names, Unconnected};

/// Returns the address at which an endpoint accepts connections.
///
/// The last packet of the handshake is delayed and then replaced by a reset, so the server's
/// program sees no connection. That keeps its log clean, and MySQL would block a host after a
/// hundred connections without a login.
///
/// # Errors
/// Fails if the name does not resolve, or no address accepts a connection.
pub async fn knock(
    names: &Names,
    endpoint: &Endpoint,
    within: Duration,
) -> Result<IpAddr, Unconnected> {
    let addresses = names.addresses(endpoint, Instant::now() + limits::SERVER_TIMEOUT).await?;
    Ok(knock_at(&addresses, Instant::now() + within).await?)
}

/// Like [`knock`], for addresses that are resolved already.
pub async fn knock_at(addresses: &[SocketAddr], deadline: Instant) -> io::Result<IpAddr> {
    let attempt = |address: SocketAddr| async move {
        let socket = with_delayed_ack(address)?;
        socket2::SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
        socket.connect(address).await.map_err(|error| own_if_no_ipv6(error, address))?;
        Ok(address.ip())
    };
    race(addresses, deadline, attempt).await
}
