//! A small DNS client that queries one server, for verification, the command line and the demo.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use biplane_kernel::zone::{EPOCH_LABEL, EpochRecord};
use biplane_net::names::{Octets, exchange};
use domain::base::iana::{Class, Rcode};
use domain::base::{MessageBuilder, Name, ParsedName, Rtype};
use domain::rdata::{A, Aaaa, Soa, Txt};
use tokio::time::timeout;

use super::limits::UDP_PAYLOAD;

/// The reason why a query has no usable answer.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error("`{name}` is not a domain name: {why}")]
    BadName { name: String, why: String },
    #[error("a query of one name is too long")]
    TooLong,
    #[error("nothing listens at {server}: is the controller running?")]
    NothingListens { server: SocketAddr },
    #[error("{server} cannot be asked: {error}")]
    Io { server: SocketAddr, error: io::Error },
    #[error("{server} did not answer within {} ms", within.as_millis())]
    TimedOut { server: SocketAddr, within: Duration },
    #[error("{server} sent an answer that cannot be read: {why}")]
    Garbled { server: SocketAddr, why: String },
    #[error("{server} says that {name} does not exist (NXDOMAIN)")]
    NoSuchName { server: SocketAddr, name: String },
    #[error("{server} does not serve {name} (REFUSED)")]
    Refused { server: SocketAddr, name: String },
    #[error(
        "{server} does not answer for {name} (SERVFAIL): it has lost the quorum, and resolvers ask another server"
    )]
    ServerFailure { server: SocketAddr, name: String },
    #[error("{server} answers {code} for {name}")]
    OtherCode { server: SocketAddr, name: String, code: Rcode },
    #[error(
        "{server} has no epoch record at {EPOCH_LABEL}.{name}: is {name} in a zone of the cluster, and has its group a route?"
    )]
    NoEpoch { server: SocketAddr, name: String },
    #[error("{server} has no zone {origin}: is it in the cluster file?")]
    NoZone { server: SocketAddr, origin: String },
}

/// Queries `server` for the route that it serves for `name`, in the TXT record at `_biplane.NAME`.
/// The query is retransmitted once, at half of `timeout`.
///
/// # Errors
/// Fails if the server is silent or refuses, or if the name or that TXT record does not exist.
pub async fn ask_epoch(
    server: SocketAddr,
    name: &str,
    timeout: Duration,
) -> Result<EpochRecord, QueryError> {
    let full = format!("{EPOCH_LABEL}.{name}");
    let answer = ask(server, &full, Rtype::TXT, timeout).await?;
    let texts = answer.answer().map_err(|error| garbled(server, &error))?;
    for record in texts.limit_to::<Txt<_>>() {
        let record = record.map_err(|error| garbled(server, &error))?;
        let text = record.data().text::<Vec<u8>>();
        if let Some(epoch) = std::str::from_utf8(&text).ok().and_then(EpochRecord::from_text) {
            return Ok(epoch);
        }
    }
    Err(QueryError::NoEpoch { server, name: name.to_owned() })
}

/// Queries `server` for the addresses of `name`: A records, or AAAA if there are none. The result
/// is empty if it has neither.
///
/// # Errors
/// Fails if the server is silent or refuses, or if the name does not exist.
pub async fn ask_addresses(
    server: SocketAddr,
    name: &str,
    timeout: Duration,
) -> Result<Vec<IpAddr>, QueryError> {
    let mut found = Vec::new();
    let answer = ask(server, name, Rtype::A, timeout).await?;
    let records = answer.answer().map_err(|error| garbled(server, &error))?;
    for record in records.limit_to::<A>() {
        let record = record.map_err(|error| garbled(server, &error))?;
        found.push(IpAddr::V4(record.data().addr()));
    }
    if !found.is_empty() {
        return Ok(found);
    }
    let answer = ask(server, name, Rtype::AAAA, timeout).await?;
    let records = answer.answer().map_err(|error| garbled(server, &error))?;
    for record in records.limit_to::<Aaaa>() {
        let record = record.map_err(|error| garbled(server, &error))?;
        found.push(IpAddr::V6(record.data().addr()));
    }
    Ok(found)
}

/// Queries `server` for the serial of the zone `origin`.
///
/// # Errors
/// Fails if the server is silent or refuses, or does not have the zone.
pub async fn ask_serial(
    server: SocketAddr,
    origin: &str,
    timeout: Duration,
) -> Result<u32, QueryError> {
    let answer = ask(server, origin, Rtype::SOA, timeout).await?;
    let records = answer.answer().map_err(|error| garbled(server, &error))?;
    match records.limit_to::<Soa<ParsedName<_>>>().next() {
        Some(Ok(record)) => Ok(record.data().serial().0),
        Some(Err(error)) => Err(garbled(server, &error)),
        None => Err(QueryError::NoZone { server, origin: origin.to_owned() }),
    }
}

fn garbled(server: SocketAddr, error: &dyn std::fmt::Display) -> QueryError {
    QueryError::Garbled { server, why: error.to_string() }
}

/// Queries over UDP, and over TCP if the response is truncated. Any code other than NOERROR is an
/// error.
async fn ask(
    server: SocketAddr,
    name: &str,
    qtype: Rtype,
    within: Duration,
) -> Result<Octets, QueryError> {
    let query = query(name, qtype)?;
    let exchange = exchange(server, &query, within / 2, UDP_PAYLOAD);
    let answer = match timeout(within, exchange).await {
        Err(_) => return Err(QueryError::TimedOut { server, within }),
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            return Err(QueryError::NothingListens { server });
        }
        Ok(Err(error)) => return Err(QueryError::Io { server, error }),
        Ok(Ok(answer)) => answer,
    };
    let name = name.to_owned();
    match answer.header().rcode() {
        Rcode::NOERROR => Ok(answer),
        Rcode::NXDOMAIN => Err(QueryError::NoSuchName { server, name }),
        Rcode::REFUSED => Err(QueryError::Refused { server, name }),
        Rcode::SERVFAIL => Err(QueryError::ServerFailure { server, name }),
        code => Err(QueryError::OtherCode { server, name, code }),
    }
}

/// Builds a query whose id differs from recent ones. The id is predictable; protection against
/// forgery comes from the random source port that the OS picks.
fn query(name: &str, qtype: Rtype) -> Result<Octets, QueryError> {
    static NEXT_ID: AtomicU16 = AtomicU16::new(1);
    let name = Name::<Vec<u8>>::from_str(name)
        .map_err(|error| QueryError::BadName { name: name.to_owned(), why: error.to_string() })?;
    let mut builder = MessageBuilder::new_vec();
    builder.header_mut().set_id(NEXT_ID.fetch_add(0x9E37, Ordering::Relaxed));
    // Set RD, because the server may be a resolver. Authoritative servers ignore it.
    builder.header_mut().set_rd(true);
    let mut question = builder.question();
    let full = |_| QueryError::TooLong;
    question.push((name, qtype, Class::IN)).map_err(full)?;
    let mut additional = question.additional();
    let opt = additional.opt(|opt| {
        opt.set_udp_payload_size(UDP_PAYLOAD);
        Ok(())
    });
    opt.map_err(full)?;
    Ok(additional.into_message())
}

#[cfg(test)]
mod tests;
