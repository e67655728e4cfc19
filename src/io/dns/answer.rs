//! Computes the response to a DNS query, as a pure function of the published zones and the query.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Instant;

use biplane_kernel::zone::{Zone, is_under};
use domain::base::iana::{Class, OptRcode, Rcode};
use domain::base::opt::Cookie;
use domain::base::{Rtype, Serial};

use super::Published;
use super::compose::{compose, compose_cookie_only, compose_header};
use super::find::LookupResult;
use super::limits::{COOKIE_AHEAD, COOKIE_LIFE, NSID_MAX};
use super::query::{Edns, NameText, NotAQuery, Query};

/// The transport of a query, which limits the size of the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// A response has at most 512 octets, or with EDNS the size that the client accepts, up to
    /// [`super::UDP_PAYLOAD`].
    Udp,
    /// A response has at most 65,535 octets.
    Tcp,
}

/// The server's identity, which is fixed at its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The name returned in the EDNS option NSID (name server identifier). At most 63 octets of it
    /// are sent.
    pub name: String,
    /// The secret for server cookies.
    pub secret: [u8; 16],
    /// The start time in seconds since 1970, wrapped to 32 bits. Used for the age of cookies.
    pub wall: u32,
}

/// The context of a query: its transport, its client and the server that received it.
#[derive(Clone, Copy, Debug)]
pub struct QueryContext<'a> {
    pub transport: Transport,
    /// The client's address.
    pub address: IpAddr,
    /// The current time in seconds since 1970, wrapped to 32 bits as in cookies.
    pub wall: u32,
    /// The server's identity. If `None`, responses have neither NSID nor cookies.
    pub server: Option<&'a Identity>,
    /// Whether the client is over its rate limit, and gets an empty, truncated response unless it
    /// has a valid cookie.
    pub limited: bool,
}

impl<'a> QueryContext<'a> {
    /// Returns a context without a client address or a server identity.
    pub const fn plain(transport: Transport) -> Self {
        let address = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        Self { transport, address, wall: 0, server: None, limited: false }
    }

    /// Returns whether this server issued `cookie` to this address recently enough (RFC 9018,
    /// section 4.3).
    pub(super) fn is_valid_cookie(&self, cookie: &Cookie) -> bool {
        self.server.is_some_and(|server| {
            cookie.check_server_hash(self.address, &server.secret, |given| {
                let age = self.wall.wrapping_sub(given.into_int());
                age <= COOKIE_LIFE || age.wrapping_neg() <= COOKIE_AHEAD
            })
        })
    }

    /// Returns the cookie to send in response to the client's.
    pub(super) fn cookie(&self, asked: &Cookie) -> Option<Cookie> {
        let server = self.server?;
        Some(asked.create_response(Serial(self.wall), self.address, &server.secret))
    }

    /// Returns the server's name for NSID.
    pub(super) fn nsid(&self) -> Option<&'a [u8]> {
        let name = self.server?.name.as_bytes();
        Some(&name[..name.len().min(NSID_MAX)])
    }
}

/// The outcome of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The response is in `out`, with this (extended) response code.
    Answered(OptRcode),
    /// The message must not be answered.
    Dropped,
}

/// Answers one message. `now` is only used to decide whether this node's data is too old to serve.
/// `out` is replaced, and is empty if the query was dropped.
///
/// Standards: RFC 1035; RFC 2308 (negative answers); RFC 4592 (wildcards); RFC 6891 (EDNS); RFC
/// 8020 (empty non-terminals); RFC 7873 and 9018 (cookies); RFC 5001 (NSID); RFC 8482 (ANY); RFC
/// 2181, section 9 (no partial record sets).
pub fn answer(
    published: &Published,
    now: Instant,
    query: &[u8],
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> Verdict {
    out.clear();
    match super::direct::answer(published, now, query, asker, out) {
        Some(rcode) => Verdict::Answered(rcode.into()),
        None => answer_any(published, now, query, asker, out),
    }
}

/// Like `answer`, without the fast path.
pub(super) fn answer_any(
    published: &Published,
    now: Instant,
    query: &[u8],
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> Verdict {
    out.clear();
    match Query::parse(query) {
        Err(NotAQuery::Drop) => Verdict::Dropped,
        Err(NotAQuery::Refuse(rcode, edns)) => {
            compose_header(query, rcode, edns, out);
            Verdict::Answered(rcode.into())
        }
        Err(NotAQuery::CookieOnly) => Verdict::Answered(compose_cookie_only(query, asker, out)),
        Ok(query) => {
            let known = |edns: &Edns| {
                edns.cookie.as_ref().is_some_and(|cookie| asker.is_valid_cookie(cookie))
            };
            let finding = if asker.limited && !query.edns.as_ref().is_some_and(known) {
                LookupResult::Limited
            } else {
                find(published, now, &query, asker)
            };
            Verdict::Answered(compose(&query, finding, asker, out))
        }
    }
}

/// Writes a SERVFAIL response, which includes the question if it can be parsed.
pub(super) fn servfail(query: &[u8], asker: &QueryContext<'_>, out: &mut Vec<u8>) -> Verdict {
    out.clear();
    match Query::parse(query) {
        Err(NotAQuery::Drop) => return Verdict::Dropped,
        Err(NotAQuery::Refuse(_, edns)) => compose_header(query, Rcode::SERVFAIL, edns, out),
        Err(NotAQuery::CookieOnly) => compose_header(query, Rcode::SERVFAIL, true, out),
        Ok(query) => {
            compose(&query, LookupResult::Fault(OptRcode::SERVFAIL), asker, out);
        }
    }
    Verdict::Answered(OptRcode::SERVFAIL)
}

fn find<'z>(
    published: &'z Published,
    now: Instant,
    query: &Query<'_>,
    asker: &QueryContext<'_>,
) -> LookupResult<'z> {
    if query.edns.as_ref().is_some_and(|edns| edns.version > 0) {
        return LookupResult::Fault(OptRcode::BADVERS);
    }
    match query.qtype {
        // Meta types (RFC 6895, section 3.1) and obsolete mail types, which are not zone data.
        Rtype::OPT | Rtype::TSIG | Rtype::TKEY => return LookupResult::Fault(OptRcode::FORMERR),
        Rtype::MAILA | Rtype::MAILB => return LookupResult::Fault(OptRcode::NOTIMP),
        Rtype::AXFR | Rtype::IXFR => return LookupResult::Fault(OptRcode::REFUSED),
        _ => {}
    }
    let text = NameText::of(&query.name);
    let name = text.as_str();
    let zone = match enclosing(published, name) {
        Some(zone) if query.qclass == Class::IN => zone,
        None if published.awaited.iter().any(|origin| is_under(name, origin)) => {
            return LookupResult::Fault(OptRcode::SERVFAIL);
        }
        _ => return LookupResult::Fault(OptRcode::REFUSED),
    };
    if !published.serves(zone, now) {
        return LookupResult::Fault(OptRcode::SERVFAIL);
    }
    let is_own =
        |target: &str| enclosing(published, target).is_some_and(|it| Arc::ptr_eq(it, zone));
    super::find::find(zone, name, query.qtype, asker, is_own)
}

/// Returns the most specific zone that contains `name`.
pub(super) fn enclosing<'z>(published: &'z Published, name: &str) -> Option<&'z Arc<Zone>> {
    let mut origin = name;
    loop {
        if let Some(zone) = published.zones.get(origin) {
            return Some(zone);
        }
        origin = match origin.split_once('.') {
            Some((_, rest)) => rest,
            None if origin.is_empty() => return None,
            None => "",
        };
    }
}

#[cfg(test)]
mod tests;
