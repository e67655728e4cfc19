//! Parses and validates a DNS query.

use domain::base::iana::{Class, Opcode, Rcode};
use domain::base::name::ToLabelIter;
use domain::base::opt::{Cookie, Nsid, Opt, OptRecord};
use domain::base::{Message, ParsedName, Rtype};

/// A well-formed query: opcode QUERY, one question, no answer records, and no authority records
/// except for IXFR.
#[derive(Debug)]
pub(super) struct Query<'a> {
    /// The whole message.
    pub(super) message: &'a Message<[u8]>,
    /// The queried name, in the client's letter case.
    pub(super) name: ParsedName<&'a [u8]>,
    pub(super) qtype: Rtype,
    pub(super) qclass: Class,
    /// The EDNS parameters, if the client uses EDNS.
    pub(super) edns: Option<Edns>,
}

/// The content of a client's OPT record (RFC 6891).
#[derive(Clone, Debug)]
pub(super) struct Edns {
    /// The largest UDP response that the client accepts, in octets, before clamping.
    pub(super) payload: u16,
    /// The EDNS version. Only 0 is defined.
    pub(super) version: u8,
    /// The DO bit, which the response must copy (RFC 3225).
    pub(super) dnssec_ok: bool,
    /// Whether the client requests the server's name (RFC 5001).
    pub(super) nsid: bool,
    /// The client's cookie, with or without a server cookie (RFC 7873).
    pub(super) cookie: Option<Cookie>,
}

/// The reason why a message is not a normal query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NotAQuery {
    /// The message is a response, or is shorter than a header. It must never get a reply.
    Drop,
    /// Reply with this error and without the question. The flag says whether to include an OPT
    /// record.
    Refuse(Rcode, bool),
    /// A message with no question, which only requests a server cookie (RFC 7873, section 5.4).
    CookieOnly,
}

/// Size of a message's header, in octets.
pub(super) const HEADER_LEN: usize = 12;

impl<'a> Query<'a> {
    pub(super) fn parse(octets: &'a [u8]) -> Result<Self, NotAQuery> {
        let message = Message::from_slice(octets).map_err(|_| NotAQuery::Drop)?;
        if message.header().qr() {
            return Err(NotAQuery::Drop);
        }
        // An error without OPT would signal that this server does not support EDNS (RFC 6891,
        // sections 6.1.1 and 7).
        let unfit = |rcode| NotAQuery::Refuse(rcode, speaks_edns(message));
        if message.header().opcode() != Opcode::QUERY {
            return Err(unfit(Rcode::NOTIMP));
        }
        if cookie_only(message).is_some() {
            return Err(NotAQuery::CookieOnly);
        }
        let question = message.sole_question().map_err(|_| unfit(Rcode::FORMERR))?;
        let mut section = message.question();
        section.next();
        // Reject a compressed question name, which could only point into the header.
        let flat = section.pos() == HEADER_LEN + usize::from(question.qname().compose_len()) + 4;
        let name = *question.qname();
        let qtype = question.qtype();
        let qclass = question.qclass();
        let counts = message.header_counts();
        // Only IXFR carries an authority record: the client's current SOA (RFC 1995).
        let authority = u16::from(qtype == Rtype::IXFR);
        if !flat || counts.ancount() != 0 || counts.nscount() > authority {
            return Err(unfit(Rcode::FORMERR));
        }
        let edns = additional(message).map_err(|_| unfit(Rcode::FORMERR))?;
        Ok(Self { message, name, qtype, qclass, edns })
    }
}

/// Returns the EDNS parameters of a message that has only an OPT record with a cookie.
pub(super) fn cookie_only(message: &Message<[u8]>) -> Option<Edns> {
    let counts = message.header_counts();
    let alone = counts.qdcount() == 0 && counts.ancount() == 0 && counts.nscount() == 0;
    let edns = if alone { additional(message).ok()?? } else { return None };
    edns.cookie.is_some().then_some(edns)
}

/// Returns whether the readable part of the message has an OPT record, valid or not.
fn speaks_edns(message: &Message<[u8]>) -> bool {
    let records = message.additional();
    records.is_ok_and(|records| records.flatten().any(|record| record.rtype() == Rtype::OPT))
}

/// Parses the rest of the message up to its last octet. The additional section may have one OPT
/// record, owned by the root.
fn additional(message: &Message<[u8]>) -> Result<Option<Edns>, ()> {
    let mut authority = message.authority().map_err(|_| ())?;
    for record in authority.by_ref() {
        record.map_err(|_| ())?;
    }
    let mut records = authority.next_section().map_err(|_| ())?.ok_or(())?;
    let mut edns = None;
    for record in records.by_ref() {
        let record = record.map_err(|_| ())?;
        if record.rtype() != Rtype::OPT {
            continue;
        }
        if edns.is_some() || !record.owner().is_root() {
            return Err(());
        }
        let opt = record.into_record::<Opt<_>>().map_err(|_| ())?.ok_or(())?;
        let opt = OptRecord::from_record(opt);
        edns = Some(Edns {
            payload: opt.udp_payload_size(),
            version: opt.version(),
            dnssec_ok: opt.dnssec_ok(),
            nsid: opt.opt().iter::<Nsid<_>>().next().is_some(),
            // A cookie of invalid length is FORMERR (RFC 7873, section 5.2.2).
            cookie: opt.opt().iter::<Cookie>().next().transpose().map_err(|_| ())?,
        });
    }
    if records.pos() == message.as_slice().len() { Ok(edns) } else { Err(()) }
}

/// Maximum length of a name as text, in characters, without the trailing dot (RFC 1035, section
/// 2.3.4).
const MAX_NAME: usize = 254;

/// The replacement for octets that no name in a zone contains, such as a dot inside a label. The
/// single label `a\.b` thus never matches the two labels `a.b`.
const FOREIGN: u8 = 0;

/// A name in the form that zones use: lower case, no trailing dot.
#[derive(Debug)]
pub(super) struct NameText {
    octets: [u8; MAX_NAME],
    len: usize,
}

impl Default for NameText {
    fn default() -> Self {
        Self { octets: [FOREIGN; MAX_NAME], len: 0 }
    }
}

impl NameText {
    pub(super) fn of(name: &ParsedName<&[u8]>) -> Self {
        let mut text = Self::default();
        name.iter_labels()
            .filter(|label| !label.is_root())
            .for_each(|label| text.push(label.as_slice()));
        text
    }

    /// Appends a label.
    pub(super) fn push(&mut self, label: &[u8]) {
        if self.len > 0 {
            self.put(b'.');
        }
        for octet in label {
            let known = octet.is_ascii_graphic() && *octet != b'.';
            self.put(if known { octet.to_ascii_lowercase() } else { FOREIGN });
        }
    }

    fn put(&mut self, octet: u8) {
        if let Some(place) = self.octets.get_mut(self.len) {
            *place = octet;
            self.len += 1;
        }
    }

    /// Returns the name, which is always ASCII.
    pub(super) fn as_str(&self) -> &str {
        let octets = self.octets.get(..self.len).unwrap_or_default();
        std::str::from_utf8(octets).unwrap_or_default()
    }
}
