//! The fast path for what resolvers mostly ask: the addresses of a name, and types or names that
//! the zone does not have, such as HTTPS. A query may have EDNS, a cookie and a client subnet.
//!
//! It reads and writes the few fields at their offsets, and leaves every other message to the
//! general code. A test checks that both paths produce the same octets.

use std::net::Ipv4Addr;
use std::time::Instant;

use biplane_kernel::zone::{FixedData, Soa, Zone, ancestors};
use domain::base::Rtype;
use domain::base::iana::Rcode;
use domain::base::opt::{ComposeOptData as _, Cookie};
use domain::dep::octseq::Parser;

use super::Published;
use super::answer::{QueryContext, enclosing};
use super::find::{LookupResult, Records, find};
use super::limits::{UDP_CLASSIC, UDP_PAYLOAD};
use super::query::{HEADER_LEN, NameText};

/// Maximum size of a name, in octets (RFC 1035, section 2.3.4).
const NAME: usize = 255;
/// Masks for the flags in the third octet of a header (RFC 1035, section 4.1.1).
const RESPONSE: u8 = 0x80;
const OPCODE: u8 = 0x78;
const AUTHORITATIVE: u8 = 0x04;
const RECURSION_DESIRED: u8 = 0x01;
/// A flag in the first octet of an OPT record's flags (RFC 3225).
const DNSSEC_OK: u8 = 0x80;
/// The start of an OPT record: the root name and type 41.
const OPT: [u8; 3] = [0, 0, 41];
/// The code of the cookie option.
const COOKIE: [u8; 2] = [0, 10];
/// The code of the option that asks for the server's name.
const NSID: [u8; 2] = [0, 3];
/// The bits that mark a compression pointer (RFC 1035, section 4.1.4).
const POINTER: u16 = 0xC000;
/// A compression pointer to the name in the question.
const OWNER: [u8; 2] = [0xC0, 0x0C];
/// The offsets of the low octets of the answer and authority counts in a header.
const ANSWERS: usize = 7;
const AUTHORITIES: usize = 9;

/// The content of a query's OPT record.
struct Edns {
    flags: u8,
    cookie: Option<Cookie>,
}

/// Writes the response into the empty `out`, and returns its code. Returns `None` if the fast path
/// does not apply; the content of `out` is then meaningless.
pub(super) fn answer(
    published: &Published,
    now: Instant,
    query: &[u8],
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> Option<Rcode> {
    let (&[high, low, flags, _, 0, 1, 0, 0, 0, 0, 0, additional @ (0 | 1)], question) =
        query.split_first_chunk::<HEADER_LEN>()?
    else {
        return None;
    };
    if flags & (RESPONSE | OPCODE) != 0 || asker.limited {
        return None;
    }
    let mut text = NameText::default();
    let (&[type_high, type_low, 0, 1], rest) =
        read_name(question, &mut text)?.split_first_chunk()?
    else {
        return None;
    };
    let qtype = Rtype::from_int(u16::from_be_bytes([type_high, type_low]));
    // Types 128 to 255 are questions and meta types, and no zone data (RFC 6895, section 3.1).
    if qtype == Rtype::OPT || (128..=255).contains(&qtype.to_int()) {
        return None;
    }
    let edns = match (additional, rest) {
        (0, []) => None,
        (1, opt) => Some(read_opt(opt)?),
        _ => return None,
    };
    let name = text.as_str();
    let zone = enclosing(published, name).filter(|zone| published.serves(zone, now))?;

    let flags = RESPONSE | AUTHORITATIVE | flags & RECURSION_DESIRED;
    out.extend_from_slice(&[high, low, flags, 0, 0, 1, 0, 0, 0, 0, 0, additional]);
    out.extend_from_slice(&question[..question.len() - rest.len()]);
    let rcode = match find(zone, name, qtype, asker, |_| false) {
        LookupResult::Records(_, records, ttl) => {
            out[ANSWERS] = write_addresses(&records, ttl, out)?;
            Rcode::NOERROR
        }
        LookupResult::Negative(_, rcode) => {
            write_soa(zone, name, out)?;
            (out[3], out[AUTHORITIES]) = (rcode.to_int(), 1);
            rcode
        }
        _ => return None,
    };
    if let Some(edns) = edns {
        write_opt(&edns, asker, out)?;
    }
    // Leave longer responses to the general code. Every client accepts 512 octets.
    (out.len() <= usize::from(UDP_CLASSIC)).then_some(rcode)
}

/// Writes the records if they are addresses, and returns their number.
fn write_addresses(records: &Records<'_>, ttl: u32, out: &mut Vec<u8>) -> Option<u8> {
    let [t0, t1, t2, t3] = ttl.to_be_bytes();
    let mut push = |kind: u8, length: u8, address: &[u8]| {
        out.extend_from_slice(&[OWNER[0], OWNER[1], 0, kind, 0, 1, t0, t1, t2, t3, 0, length]);
        out.extend_from_slice(address);
    };
    let mut four = |all: &[Ipv4Addr]| all.iter().map(|it| push(1, 4, &it.octets())).count();
    let count = match records {
        Records::A(all) => four(all),
        Records::Fixed(FixedData::A(all)) => four(all),
        Records::Aaaa(all) => all.iter().map(|it| push(28, 16, &it.octets())).count(),
        Records::Fixed(FixedData::Aaaa(all)) => {
            all.iter().map(|it| push(28, 16, &it.octets())).count()
        }
        _ => return None,
    };
    u8::try_from(count).ok()
}

/// Writes the SOA record of a negative answer about `asked`.
fn write_soa(zone: &Zone, asked: &str, out: &mut Vec<u8>) -> Option<()> {
    let Soa { mname, rname, refresh, retry, expire, negative_ttl } = &zone.soa;
    let question = WrittenName { text: asked, at: HEADER_LEN, in_full: asked.len() };
    write_name(&zone.origin, &[question], out)?;
    out.extend_from_slice(&[0, 6, 0, 1]);
    out.extend_from_slice(&zone.ttl.min(*negative_ttl).to_be_bytes());
    out.extend_from_slice(&[0, 0]);
    let data = out.len();
    let server = write_name(mname, &[question], out)?;
    write_name(rname, &[question, server], out)?;
    for number in [&zone.serial, refresh, retry, expire, negative_ttl] {
        out.extend_from_slice(&number.to_be_bytes());
    }
    out[data - 1] = u8::try_from(out.len() - data).ok()?;
    Some(())
}

/// A name in the response, to which later names may point.
#[derive(Clone, Copy)]
struct WrittenName<'a> {
    text: &'a str,
    /// The offset in the response.
    at: usize,
    /// The length of the start of `text` that was not replaced by a pointer.
    in_full: usize,
}

impl WrittenName<'_> {
    /// Returns a pointer to `end`, if the name ends with these labels.
    fn pointer_to(&self, end: &str) -> Option<u16> {
        let start = self.text.strip_suffix(end)?;
        let is_label = (start.is_empty() || start.ends_with('.')) && start.len() < self.in_full;
        is_label.then_some(POINTER | u16::try_from(self.at + start.len()).ok()?)
    }
}

/// Writes a lower-case name, with a pointer for the longest end that an `earlier` name has too.
fn write_name<'a>(
    text: &'a str,
    earlier: &[WrittenName<'_>],
    out: &mut Vec<u8>,
) -> Option<WrittenName<'a>> {
    let at = out.len();
    for rest in ancestors(text) {
        if let Some(pointer) = earlier.iter().find_map(|name| name.pointer_to(rest)) {
            out.extend_from_slice(&pointer.to_be_bytes());
            return Some(WrittenName { text, at, in_full: text.len() - rest.len() });
        }
        let label = rest.split_once('.').map_or(rest, |(label, _)| label);
        // The general code reads escapes, such as the dot in a mailbox.
        let length = u8::try_from(label.len()).ok().filter(|it| (1..=63).contains(it))?;
        out.push((!label.contains('\\')).then_some(length)?);
        out.extend_from_slice(label.as_bytes());
    }
    out.push(0);
    Some(WrittenName { text, at, in_full: text.len() })
}

/// Reads an uncompressed name other than the root, and returns the octets after it.
fn read_name<'a>(octets: &'a [u8], text: &mut NameText) -> Option<&'a [u8]> {
    let mut rest = octets;
    while let (length @ 1..=63, after) = rest.split_first()? {
        let (label, after) = after.split_at_checked(usize::from(*length))?;
        text.push(label);
        rest = after;
    }
    let fits = (1..NAME).contains(&(octets.len() - rest.len()));
    rest.strip_prefix(&[0]).filter(|_| fits)
}

/// Reads an OPT record of version 0 that ends the message. Other options than a cookie and NSID
/// change no response.
fn read_opt(record: &[u8]) -> Option<Edns> {
    let (&[_, _, _, 0, flags, _, 0, length], mut options) =
        record.strip_prefix(&OPT)?.split_first_chunk()?
    else {
        return None;
    };
    if options.len() != usize::from(length) {
        return None;
    }
    let mut cookie = None;
    while !options.is_empty() {
        let (&[high, low, 0, length], rest) = options.split_first_chunk()? else { return None };
        let data;
        (data, options) = rest.split_at_checked(length.into())?;
        match [high, low] {
            COOKIE if cookie.is_none() => {
                cookie = Some(Cookie::parse(&mut Parser::from_ref(data)).ok()?);
            }
            COOKIE | NSID => return None,
            _ => {}
        }
    }
    Some(Edns { flags: flags & DNSSEC_OK, cookie })
}

fn write_opt(edns: &Edns, asker: &QueryContext<'_>, out: &mut Vec<u8>) -> Option<()> {
    let [high, low] = UDP_PAYLOAD.to_be_bytes();
    out.extend_from_slice(&[OPT[0], OPT[1], OPT[2], high, low, 0, 0, edns.flags, 0, 0]);
    let Some(cookie) = edns.cookie.as_ref().and_then(|cookie| asker.cookie(cookie)) else {
        out.push(0);
        return Some(());
    };
    let length = u8::try_from(cookie.compose_len()).ok()?;
    out.extend_from_slice(&[length + 4, COOKIE[0], COOKIE[1], 0, length]);
    cookie.compose_option(out).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::super::answer::{Identity, Transport, Verdict, answer_any};
    use super::super::sample::{A, AAAA, TXT, header, opt, published, query, question};
    use super::*;

    fn usual() -> Vec<Vec<u8>> {
        let cookie = |length: u8| [vec![0, 10, 0, length], vec![7; length.into()]].concat();
        let forms = |qtype| {
            let plain = query(NAME_ASKED, qtype);
            let asked = [header(0x0100, [1, 0, 0, 1]), question(NAME_ASKED, qtype)].concat();
            let subnet = vec![0, 8, 0, 7, 0, 1, 24, 0, 192, 0, 2];
            let with = [vec![], cookie(8), cookie(24), [subnet, cookie(8)].concat()]
                .map(|it| [asked.clone(), opt(4096, 0, true, &it)].concat());
            with.into_iter().chain([plain])
        };
        [A, AAAA, HTTPS].into_iter().flat_map(forms).collect()
    }

    const NAME_ASKED: &str = "Shop.biplane.test";
    const HTTPS: u16 = 65;

    /// Returns whether the fast path answers. If it does, asserts that the general code writes the
    /// same octets.
    fn is_answered(published: &Published, query: &[u8]) -> bool {
        let server = Identity { name: "a".to_owned(), secret: [3; 16], wall: 9 };
        let asker = QueryContext { server: Some(&server), ..QueryContext::plain(Transport::Udp) };
        let mut short = Vec::new();
        let mut general = Vec::new();
        let now = Instant::now();
        let answered = answer(published, now, query, &asker, &mut short);
        if let Some(rcode) = answered {
            let verdict = answer_any(published, now, query, &asker, &mut general);
            assert_eq!((Verdict::Answered(rcode.into()), short), (verdict, general), "{query:?}");
        }
        answered.is_some()
    }

    #[test]
    fn fast_path_matches_general_code_after_any_single_octet_change() {
        let published = published();
        assert!(!is_answered(&published, &query("dkim.example", TXT)));
        for (name, short) in [
            ("a.apps.example", true),
            ("host1.example", true),
            ("alias.example", false),
            ("forty.biplane.test", false),
        ] {
            assert_eq!(is_answered(&published, &query(name, A)), short, "{name}");
        }
        for usual in usual() {
            assert!(is_answered(&published, &usual), "{usual:?}");
            for at in 0..usual.len() {
                assert!(!is_answered(&published, &usual[..at]));
                for octet in 0..=u8::MAX {
                    let mut changed = usual.clone();
                    changed[at] = octet;
                    is_answered(&published, &changed);
                }
            }
        }
    }

    #[test]
    fn negative_answers_match_general_code_wherever_the_soa_points() {
        let asked = ["biplane.test", "ns1.biplane.test", "a.NS1.biplane.test", "xns1.biplane.test"];
        for (server, mailbox, is_fast) in [
            ("ns1.biplane.test", "admin.biplane.test", true),
            ("biplane.test", "a.ns1.biplane.test", true),
            ("ns.other.test", "admin.other.test", true),
            ("ns.other.example", "admin.ns.other.example", true),
            ("ns.other.example", "admin.another.example", true),
            ("ns1.biplane.test", "first\\.last.biplane.test", false),
        ] {
            let mut published = published();
            let mut zones = BTreeMap::clone(&published.zones);
            let soa = &mut Arc::make_mut(zones.get_mut("biplane.test").unwrap()).soa;
            (soa.mname, soa.rname) = (server.to_owned(), mailbox.to_owned());
            published.zones = zones.into();
            for name in asked {
                assert_eq!(
                    is_answered(&published, &query(name, HTTPS)),
                    is_fast,
                    "{name} {mailbox}"
                );
            }
        }
    }

    #[test]
    fn name_is_read_up_to_maximum_length() {
        let name = |last: u8| {
            let label = |length: u8| [vec![length], vec![b'x'; length.into()]].concat();
            [label(63), label(63), label(63), label(last), vec![0]].concat()
        };
        let read = |octets: &[u8]| read_name(octets, &mut NameText::default()).is_some();
        assert_eq!([read(&name(61)), read(&name(62)), read(&[0])], [true, false, false]);
    }

    proptest! {
        #[test]
        fn fast_path_matches_general_code_on_spliced_queries(
            mut query in prop::sample::select(usual()),
            at: prop::sample::Index,
            removed in 0..4_usize,
            inserted in prop::collection::vec(any::<u8>(), 0..6),
        ) {
            let at = at.index(query.len());
            query.splice(at..query.len().min(at + removed), inserted);
            is_answered(&published(), &query);
        }
    }
}
