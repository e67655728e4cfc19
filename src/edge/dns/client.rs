//! A small DNS client that queries one server, for verification, the command line and the demo.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use biplane_kernel::zone::{EPOCH_LABEL, EpochRecord};
use domain::base::iana::{Class, Rcode};
use domain::base::{MessageBuilder, Name, ParsedName, Rtype};
use domain::rdata::{A, Aaaa, Soa, Txt};
use tokio::time::timeout;

use super::limits::UDP_PAYLOAD;
use crate::names::{Octets, exchange};

/// The prefix of the error message for a server address at which no process listens.
pub const NOTHING_LISTENS: &str = "nothing listens at ";

/// Queries `server` for the route that it serves for `name`, in the TXT record at `_biplane.NAME`.
/// The query is retransmitted once, at half of `timeout`.
///
/// # Errors
/// Returns a message for operators: no response, a refusal, no such name, or no epoch record.
pub async fn ask_epoch(
    server: SocketAddr,
    name: &str,
    timeout: Duration,
) -> Result<EpochRecord, String> {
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
    Err(format!(
        "{server} has no epoch record at {full}: is {name} in a zone of the cluster, and has its group a route?"
    ))
}

/// Queries `server` for the addresses of `name`: A records, or AAAA if there are none. The result
/// is empty if it has neither.
///
/// # Errors
/// Returns a message for operators: no response, a refusal, or no such name.
pub async fn ask_addresses(
    server: SocketAddr,
    name: &str,
    timeout: Duration,
) -> Result<Vec<IpAddr>, String> {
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
/// Returns a message for operators: no response, a refusal, or no such zone.
pub async fn ask_serial(
    server: SocketAddr,
    origin: &str,
    timeout: Duration,
) -> Result<u32, String> {
    let answer = ask(server, origin, Rtype::SOA, timeout).await?;
    let records = answer.answer().map_err(|error| garbled(server, &error))?;
    match records.limit_to::<Soa<ParsedName<_>>>().next() {
        Some(Ok(record)) => Ok(record.data().serial().0),
        Some(Err(error)) => Err(garbled(server, &error)),
        None => Err(format!("{server} has no zone {origin}: is it in the cluster file?")),
    }
}

fn garbled(server: SocketAddr, error: &dyn std::fmt::Display) -> String {
    format!("{server} sent an answer that cannot be read: {error}")
}

/// Queries over UDP, and over TCP if the response is truncated. Any code other than NOERROR is an
/// error.
async fn ask(
    server: SocketAddr,
    name: &str,
    qtype: Rtype,
    within: Duration,
) -> Result<Octets, String> {
    let query = query(name, qtype)?;
    let exchange = exchange(server, &query, within / 2, UDP_PAYLOAD);
    let silent = || format!("{server} did not answer within {} ms", within.as_millis());
    let answer = match timeout(within, exchange).await {
        Err(_) => return Err(silent()),
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            return Err(format!("{NOTHING_LISTENS}{server}: is the node running?"));
        }
        Ok(Err(error)) => return Err(format!("{server} cannot be asked: {error}")),
        Ok(Ok(answer)) => answer,
    };
    match answer.header().rcode() {
        Rcode::NOERROR => Ok(answer),
        Rcode::NXDOMAIN => Err(format!("{server} says that {name} does not exist (NXDOMAIN)")),
        Rcode::REFUSED => Err(format!("{server} does not serve {name} (REFUSED)")),
        Rcode::SERVFAIL => Err(format!(
            "{server} does not answer for {name} (SERVFAIL): it has lost the quorum, and resolvers ask another server"
        )),
        other => Err(format!("{server} answers {other} for {name}")),
    }
}

/// Builds a query whose id differs from recent ones. The id is predictable; protection against
/// forgery comes from the random source port that the OS picks.
fn query(name: &str, qtype: Rtype) -> Result<Octets, String> {
    static NEXT_ID: AtomicU16 = AtomicU16::new(1);
    let name: Name<Vec<u8>> =
        Name::from_str(name).map_err(|error| format!("`{name}` is not a domain name: {error}"))?;
    let mut builder = MessageBuilder::new_vec();
    builder.header_mut().set_id(NEXT_ID.fetch_add(0x9E37, Ordering::Relaxed));
    // Set RD, because the server may be a resolver. Authoritative servers ignore it.
    builder.header_mut().set_rd(true);
    let mut question = builder.question();
    let full = |_| "a query of one name is too long".to_owned();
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
