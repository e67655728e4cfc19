//! Encodes the result of a zone lookup as a DNS response.

use std::mem;

use biplane_kernel::zone::{DomainName, RecordSet, Zone};
use domain::base::iana::{OptRcode, OptionCode, Rcode};
use domain::base::message_builder::{MessageBuilder, PushError, StaticCompressor};
use domain::base::opt::Cookie;
use domain::base::{Header, Message, ToName};
use domain::dep::octseq::OctetsBuilder as _;
use domain::rdata::Cname;

use super::answer::{QueryContext, Transport};
use super::find::{LookupResult, Records};
use super::limits::{TCP_PAYLOAD, UDP_CLASSIC, UDP_PAYLOAD};
use super::query::{Edns, HEADER_LEN, Query, cookie_only};
use super::records::{
    Additional, AnswerSection, EncodeFailure, push_records, push_server_addresses, servers, soa,
    wire,
};

/// Size of an OPT record without options, in octets.
const OPT_LEN: usize = 11;
/// Size of an EDNS option's header, in octets.
const OPTION_LEN: usize = 4;
/// Size of a client cookie and a server cookie together, in octets (RFC 9018, section 4).
const COOKIE_LEN: usize = 24;

/// Writes a response with only a header, plus OPT if the client uses EDNS, for a query that cannot
/// be parsed further. `query` must contain at least a header.
pub(super) fn compose_header(query: &[u8], rcode: Rcode, edns: bool, out: &mut Vec<u8>) {
    out.clear();
    let Some(header) = query.get(..HEADER_LEN) else { return };
    let asked = *Header::for_message_slice(header);
    out.resize(HEADER_LEN, 0);
    let header = Header::for_message_slice_mut(out);
    header.set_id(asked.id());
    header.set_qr(true);
    header.set_opcode(asked.opcode());
    header.set_rd(asked.rd());
    header.set_rcode(rcode);
    if edns {
        // One additional record: the root, type 41, the server's payload size, code and version 0,
        // no flags, no options.
        out[HEADER_LEN - 1] = 1;
        out.extend([0, 0, 41]);
        out.extend(UDP_PAYLOAD.to_be_bytes());
        out.extend([0; 6]);
    }
}

/// Answers a message that has a cookie but no question, with a server cookie.
pub(super) fn compose_cookie_only(
    query: &[u8],
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> OptRcode {
    let message = Message::from_slice(query).ok();
    let asked = message.and_then(|message| Some((message, cookie_only(message)?)));
    let written = asked.and_then(|(message, edns)| {
        let rcode = if edns.version > 0 { OptRcode::BADVERS } else { OptRcode::NOERROR };
        let target = StaticCompressor::new(mem::take(out));
        let Ok(builder) = MessageBuilder::from_target(target);
        let mut additional = builder.start_answer(message, rcode.rcode()).ok()?.additional();
        Options::of(&edns, asker).push(rcode, &mut additional).ok()?;
        *out = additional.finish().into_target();
        Some(rcode)
    });
    written.unwrap_or_else(|| {
        compose_header(query, Rcode::SERVFAIL, true, out);
        OptRcode::SERVFAIL
    })
}

/// Writes the response, and returns its response code.
pub(super) fn compose(
    query: &Query<'_>,
    finding: LookupResult<'_>,
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> OptRcode {
    let rcode = finding.rcode();
    if write(query, &finding, rcode, asker, out).is_ok() {
        return rcode;
    }
    let failed = OptRcode::SERVFAIL;
    if write(query, &LookupResult::Fault(failed), failed, asker, out).is_err() {
        compose_header(query.message.as_slice(), Rcode::SERVFAIL, query.edns.is_some(), out);
    }
    failed
}

/// The content of a response's OPT record.
struct Options<'a> {
    dnssec_ok: bool,
    nsid: Option<&'a [u8]>,
    cookie: Option<Cookie>,
}

impl<'a> Options<'a> {
    fn of(edns: &Edns, asker: &QueryContext<'a>) -> Self {
        let cookie = edns.cookie.as_ref().and_then(|cookie| asker.cookie(cookie));
        let nsid = if edns.nsid { asker.nsid() } else { None };
        Self { dnssec_ok: edns.dnssec_ok, nsid, cookie }
    }

    /// Returns the size of the record in octets.
    fn len(&self) -> usize {
        OPT_LEN
            + self.nsid.map_or(0, |name| OPTION_LEN + name.len())
            + if self.cookie.is_some() { OPTION_LEN + COOKIE_LEN } else { 0 }
    }

    fn push(self, rcode: OptRcode, additional: &mut Additional) -> Result<(), PushError> {
        additional.clear_push_limit();
        additional.opt(|opt| {
            opt.set_udp_payload_size(UDP_PAYLOAD);
            opt.set_dnssec_ok(self.dnssec_ok);
            opt.set_rcode(rcode);
            if let Some(name) = self.nsid {
                let len = u16::try_from(name.len()).unwrap_or_default();
                opt.push_raw_option(OptionCode::NSID, len, |to| to.append_slice(name))?;
            }
            self.cookie.map_or(Ok(()), |cookie| opt.cookie(cookie))
        })
    }
}

fn write(
    query: &Query<'_>,
    finding: &LookupResult<'_>,
    rcode: OptRcode,
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> Result<(), EncodeFailure> {
    let target = StaticCompressor::new(mem::take(out));
    let Ok(mut builder) = MessageBuilder::from_target(target);
    let options = query.edns.as_ref().map(|edns| Options::of(edns, asker));
    let reserved = options.as_ref().map_or(0, Options::len);
    // The builder's limit is exclusive, hence the + 1.
    builder.set_push_limit(max_response_len(query, asker.transport) - reserved + 1);
    let answer = builder.start_answer(query.message, rcode.rcode())?;
    let mut additional = sections(&query.name, finding, answer)?;
    if let Some(options) = options {
        options.push(rcode, &mut additional)?;
    }
    *out = additional.finish().into_target();
    Ok(())
}

/// Returns the maximum size of the response in octets.
fn max_response_len(query: &Query<'_>, transport: Transport) -> usize {
    usize::from(match (transport, &query.edns) {
        (Transport::Tcp, _) => TCP_PAYLOAD,
        (Transport::Udp, Some(edns)) => edns.payload.clamp(UDP_CLASSIC, UDP_PAYLOAD),
        (Transport::Udp, None) => UDP_CLASSIC,
    })
}

/// Writes everything after the question, except the OPT record.
fn sections(
    owner: &impl ToName,
    finding: &LookupResult<'_>,
    answer: AnswerSection,
) -> Result<Additional, EncodeFailure> {
    match finding {
        LookupResult::Fault(_) => Ok(answer.additional()),
        LookupResult::Limited => Ok(answer.tc_rewind_into().additional()),
        LookupResult::Records(zone, records, ttl) => positive(owner, zone, records, *ttl, answer),
        LookupResult::Negative(zone, _) => negative(zone, answer),
        LookupResult::Referral(zone, cut, set) => referral(zone, cut, set, answer),
        LookupResult::Aliases(aliases, last) => {
            cname_chain(owner, aliases, last.as_deref(), answer)
        }
    }
}

/// Writes the whole record set. If it does not fit, writes no record and sets the truncation bit.
fn positive(
    owner: &impl ToName,
    zone: &Zone,
    records: &Records<'_>,
    ttl: u32,
    mut answer: AnswerSection,
) -> Result<Additional, EncodeFailure> {
    answer.header_mut().set_aa(true);
    match push_records(owner, zone, records, ttl, &mut answer) {
        Err(EncodeFailure::TooLong) => return Ok(answer.tc_rewind_into().additional()),
        other => other?,
    }
    let mut additional = answer.additional();
    if let Records::Ns(servers) = records
        && push_server_addresses(zone, servers, &mut additional).is_err()
    {
        // These addresses are optional here, so omit them all without setting the truncation bit
        // (RFC 2181, section 9).
        additional.rewind();
    }
    Ok(additional)
}

/// Writes a CNAME chain, and the result for its last target.
fn cname_chain(
    owner: &impl ToName,
    aliases: &[(&DomainName, u32)],
    last: Option<&LookupResult<'_>>,
    mut answer: AnswerSection,
) -> Result<Additional, EncodeFailure> {
    answer.header_mut().set_aa(true);
    let mut from = None;
    for (target, ttl) in aliases {
        let to = wire(target)?;
        let pushed = match &from {
            None => answer.push((owner, *ttl, Cname::new(&to))),
            Some(from) => answer.push((from, *ttl, Cname::new(&to))),
        };
        if pushed.is_err() {
            return Ok(answer.tc_rewind_into().additional());
        }
        from = Some(to);
    }
    match (last, from) {
        (Some(last), Some(owner)) => sections(&owner, last, answer),
        _ => Ok(answer.additional()),
    }
}

/// Writes the SOA in the authority section. Its TTL is the lesser of the TTL of the records that
/// follow a route and the SOA minimum (RFC 2308, section 3).
fn negative(zone: &Zone, mut answer: AnswerSection) -> Result<Additional, EncodeFailure> {
    answer.header_mut().set_aa(true);
    let ttl = zone.ttl.min(zone.soa.negative_ttl);
    let mut authority = answer.authority();
    if authority.push((wire(&zone.origin)?, ttl, soa(zone)?)).is_err() {
        authority.header_mut().set_tc(true);
    }
    Ok(authority.additional())
}

/// Writes the name servers of a delegated name, and their required glue addresses (RFC 9471).
fn referral(
    zone: &Zone,
    cut: &DomainName,
    set: &RecordSet,
    answer: AnswerSection,
) -> Result<Additional, EncodeFailure> {
    let (servers, ttl) = servers(zone, set);
    let mut authority = answer.authority();
    let owner = wire(cut)?;
    for server in servers {
        let server = wire(server)?;
        if authority.push((&owner, ttl, domain::rdata::Ns::new(server))).is_err() {
            authority.rewind();
            authority.header_mut().set_tc(true);
            return Ok(authority.additional());
        }
    }
    let mut additional = authority.additional();
    if push_server_addresses(zone, servers, &mut additional).is_err() {
        additional.rewind();
        additional.header_mut().set_tc(true);
    }
    Ok(additional)
}
