//! The fast path for the most common query: the addresses of a name, with or without EDNS and a
//! cookie.
//!
//! It reads and writes the few fields at their offsets, and leaves every other message to the
//! general code. A test checks that both paths produce the same octets.

use std::time::Instant;

use domain::base::Rtype;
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
/// A compression pointer to the name in the question.
const OWNER: [u8; 2] = [0xC0, 0x0C];

/// The content of a query's OPT record.
struct Edns {
    flags: u8,
    cookie: Option<Cookie>,
}

/// Writes the response into the empty `out`. Returns `None` if the fast path does not apply; the
/// content of `out` is then meaningless.
pub(super) fn answer(
    published: &Published,
    now: Instant,
    query: &[u8],
    asker: &QueryContext<'_>,
    out: &mut Vec<u8>,
) -> Option<()> {
    let (&[high, low, flags, _, 0, 1, 0, 0, 0, 0, 0, additional @ (0 | 1)], question) =
        query.split_first_chunk::<HEADER_LEN>()?
    else {
        return None;
    };
    if flags & (RESPONSE | OPCODE) != 0 || asker.limited {
        return None;
    }
    let mut text = NameText::default();
    let (kind, rest) = read_name(question, &mut text)?.split_first_chunk()?;
    let qtype = match kind {
        [0, 1, 0, 1] => Rtype::A,
        [0, 28, 0, 1] => Rtype::AAAA,
        _ => return None,
    };
    let edns = match (additional, rest) {
        (0, []) => None,
        (1, opt) => Some(read_opt(opt)?),
        _ => return None,
    };
    let name = text.as_str();
    let zone = enclosing(published, name).filter(|zone| published.serves(zone, now))?;
    let LookupResult::Records(_, records, ttl) = find(zone, name, qtype, asker, |_| false) else {
        return None;
    };

    let flags = RESPONSE | AUTHORITATIVE | flags & RECURSION_DESIRED;
    out.extend_from_slice(&[high, low, flags, 0, 0, 1, 0, 0, 0, 0, 0, additional]);
    out.extend_from_slice(&question[..question.len() - rest.len()]);
    let [t0, t1, t2, t3] = ttl.to_be_bytes();
    let head = |length| [OWNER[0], OWNER[1], 0, kind[1], 0, 1, t0, t1, t2, t3, 0, length];
    let mut push = |length, address: &[u8]| {
        out.extend_from_slice(&head(length));
        out.extend_from_slice(address);
    };
    let count = match records {
        Records::A(all) => all.iter().map(|address| push(4, &address.octets())).count(),
        Records::Aaaa(all) => all.iter().map(|address| push(16, &address.octets())).count(),
        _ => return None,
    };
    out[7] = u8::try_from(count).ok()?;
    if let Some(edns) = edns {
        write_opt(&edns, asker, out)?;
    }
    // Leave longer responses to the general code. Every client accepts 512 octets.
    (out.len() <= usize::from(UDP_CLASSIC)).then_some(())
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

/// Reads an OPT record of version 0 that ends the message, and has no option but a cookie.
fn read_opt(record: &[u8]) -> Option<Edns> {
    let (&[_, _, _, 0, flags, _, 0, length], options) =
        record.strip_prefix(&OPT)?.split_first_chunk()?
    else {
        return None;
    };
    if options.len() != usize::from(length) {
        return None;
    }
    let cookie = match options.strip_prefix(&COOKIE) {
        None if options.is_empty() => None,
        Some([0, length, cookie @ ..]) if cookie.len() == usize::from(*length) => {
            Some(Cookie::parse(&mut Parser::from_ref(cookie)).ok()?)
        }
        _ => return None,
    };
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
    use proptest::prelude::*;

    use super::super::answer::{Identity, Transport, answer_any};
    use super::super::sample::{A, AAAA, TXT, header, opt, published, query, question};
    use super::*;

    fn usual() -> Vec<Vec<u8>> {
        let cookie = |length: u8| [vec![0, 10, 0, length], vec![7; length.into()]].concat();
        let forms = |qtype| {
            let plain = query(NAME_ASKED, qtype);
            let asked = [header(0x0100, [1, 0, 0, 1]), question(NAME_ASKED, qtype)].concat();
            let with = [vec![], cookie(8), cookie(24)]
                .map(|it| [asked.clone(), opt(4096, 0, true, &it)].concat());
            with.into_iter().chain([plain])
        };
        [A, AAAA].into_iter().flat_map(forms).collect()
    }

    const NAME_ASKED: &str = "Shop.biplane.test";

    /// Returns whether the fast path answers. If it does, asserts that the general code writes the
    /// same octets.
    fn is_answered(published: &Published, query: &[u8]) -> bool {
        let server = Identity { name: "a".to_owned(), secret: [3; 16], wall: 9 };
        let asker = QueryContext { server: Some(&server), ..QueryContext::plain(Transport::Udp) };
        let mut short = Vec::new();
        let mut general = Vec::new();
        let now = Instant::now();
        let answered = answer(published, now, query, &asker, &mut short).is_some();
        if answered {
            answer_any(published, now, query, &asker, &mut general);
            assert_eq!(short, general, "{query:?}");
        }
        answered
    }

    #[test]
    fn fast_path_matches_general_code_after_any_single_octet_change() {
        let published = published();
        assert!(!is_answered(&published, &query(NAME_ASKED, TXT)));
        for (name, short) in
            [("a.apps.example", true), ("alias.example", false), ("forty.biplane.test", false)]
        {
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
