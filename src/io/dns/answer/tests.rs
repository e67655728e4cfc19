//! Byte-level tests of DNS responses.

use std::time::Duration;

use biplane_kernel::zone::{CutOff, render};
use biplane_model::Route;
use domain::base::iana::Class;
use domain::base::{Message, ParsedName, Ttl};
use domain::rdata::{AllRecordData, Soa};

use super::super::sample::{
    A, AAAA, ANY, NS, SOA, TXT, addresses, follows, header, opt, published, query, query_edns,
    question, route, settings, wire,
};
use super::*;

mod beside;
mod hostile;

const NOERROR: u8 = 0;
const FORMERR: u8 = 1;
const SERVFAIL: u8 = 2;
const NXDOMAIN: u8 = 3;
const NOTIMP: u8 = 4;
const REFUSED: u8 = 5;

/// Returns the response to `query`, or `None` if it was dropped.
fn ask_by(transport: Transport, query: &[u8]) -> Option<Vec<u8>> {
    let mut out = vec![0xEE; 7];
    match answer(&published(), Instant::now(), query, &QueryContext::plain(transport), &mut out) {
        Verdict::Answered(_) => Some(out),
        Verdict::Dropped => {
            assert!(out.is_empty());
            None
        }
    }
}

fn ask(query: &[u8]) -> Vec<u8> {
    ask_by(Transport::Udp, query).expect("an answer")
}

fn rcode(answer: &[u8]) -> u8 {
    answer[3] & 0x0F
}

fn is_authoritative(answer: &[u8]) -> bool {
    answer[2] & 0x04 != 0
}

fn is_truncated(answer: &[u8]) -> bool {
    answer[2] & 0x02 != 0
}

/// Returns the counts of the question, answer, authority and additional sections.
fn counts(answer: &[u8]) -> [u16; 4] {
    [4, 6, 8, 10].map(|i| u16::from_be_bytes([answer[i], answer[i + 1]]))
}

/// Returns every record of the message as section (1 answer, 2 authority, 3 additional), owner, TTL
/// and data.
fn records(answer: &[u8]) -> Vec<(u8, String, u32, String)> {
    let message = Message::from_octets(answer).unwrap();
    let (_, an, ns, ar) = message.sections().unwrap();
    let mut all = Vec::new();
    for (number, section) in [(1, an), (2, ns), (3, ar)] {
        for record in section.into_records::<AllRecordData<_, ParsedName<_>>>() {
            let record = record.unwrap();
            let owner = record.owner().to_string();
            let ttl = record.ttl().as_secs();
            all.push((number, owner, ttl, record.data().to_string()));
        }
    }
    all
}

fn data(answer: &[u8]) -> Vec<String> {
    records(answer).into_iter().filter(|r| r.0 == 1).map(|r| r.3).collect()
}

#[test]
fn each_record_type_is_answered_authoritatively() {
    let table: [(&str, u16, &[&str]); 6] = [
        ("shop.biplane.test", A, &["10.1.0.1"]),
        ("shop.biplane.test", AAAA, &["2001:db8::1"]),
        ("_biplane.shop.biplane.test", TXT, &["\"group=shop plane=east epoch=1.7\""]),
        ("ns1.biplane.test", A, &["127.0.0.1"]),
        ("biplane.test", SOA, &["ns1.biplane.test. admin.biplane.test. 42 60 10 3600 2"]),
        ("shop.deep.biplane.test", A, &["10.7.0.0"]),
    ];
    for (name, qtype, expected) in table {
        let answer = ask(&query(name, qtype));
        assert_eq!(answer[..2], [0x12, 0x34], "the id of {name}");
        // QR and AA are set, and RD is copied from the query. RA, AD and CD are clear.
        assert_eq!((answer[2], answer[3]), (0x85, 0x00), "{name}");
        let mut shown = data(&answer);
        for text in &mut shown {
            *text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        }
        let same = |a: &str, b: &str| a.replace('.', "") == b.replace('.', "");
        assert!(
            shown.len() == expected.len() && shown.iter().zip(expected).all(|(a, b)| same(a, b)),
            "{name} {qtype}: {shown:?}, expected {expected:?}"
        );
        let ttl = if qtype == SOA || name.starts_with("ns1.") { 3600 } else { 5 };
        assert!(records(&answer).iter().all(|r| r.2 == ttl), "the TTL of {name}");
    }
}

#[test]
fn apex_ns_response_includes_in_zone_server_addresses() {
    let answer = ask(&query("biplane.test", NS));
    assert_eq!(counts(&answer), [1, 3, 0, 4]);
    let glue: Vec<_> = records(&answer).into_iter().filter(|r| r.0 == 3).collect();
    assert_eq!((glue[0].1.as_str(), glue[0].3.as_str()), ("ns1.biplane.test", "127.0.0.1"));
}

#[test]
fn response_preserves_case_of_query_name() {
    let asked = query("ShOp.BiPlAnE.tEsT", A);
    let answer = ask(&asked);
    assert_eq!(answer[12..asked.len()], asked[12..]);
    assert_eq!(data(&answer), ["10.1.0.1"]);
    // The owner is a pointer to the question, so it has the same case.
    assert_eq!(answer[asked.len()..asked.len() + 2], [0xC0, 12]);
    assert_eq!(answer.len(), asked.len() + 16);
}

#[test]
fn names_in_answers_are_compressed() {
    let asked = query("nothing.biplane.test", A);
    let answer = ask(&asked);
    // Owner: pointer. RDATA: ns1 + pointer, admin + pointer, five numbers.
    assert_eq!(answer.len(), asked.len() + 2 + 10 + (4 + 2) + (6 + 2) + 20);
}

#[test]
fn negative_answers_include_soa() {
    let table = [
        ("nothing.biplane.test", A, NXDOMAIN),
        ("below.shop.biplane.test", A, NXDOMAIN),
        ("a.nothing.biplane.test", A, NXDOMAIN),
        ("shop.biplane.test", TXT, NOERROR),
        ("shop.biplane.test", SOA, NOERROR),
        ("shop.biplane.test", NS, NOERROR),
        ("biplane.test", A, NOERROR),
        ("shop.biplane.test", 0, NOERROR),
        ("shop.biplane.test", 65_280, NOERROR),
        ("between.biplane.test", A, NOERROR),
        ("between.biplane.test", ANY, NOERROR),
    ];
    for (name, qtype, expected) in table {
        let answer = ask(&query(name, qtype));
        assert_eq!((rcode(&answer), is_authoritative(&answer)), (expected, true), "{name} {qtype}");
        assert_eq!(counts(&answer), [1, 0, 1, 0], "{name} {qtype}");
        let message = Message::from_octets(&answer[..]).unwrap();
        let soa = message.authority().unwrap().limit_to::<Soa<ParsedName<_>>>().next();
        let soa = soa.unwrap().unwrap();
        assert_eq!(soa.owner().to_string(), "biplane.test");
        // The SOA has the lesser of the zone's TTL (5 s) and its negative TTL (2 s).
        assert_eq!((soa.ttl(), soa.data().minimum()), (Ttl::from_secs(2), Ttl::from_secs(2)));
    }
}

#[test]
fn any_query_gets_one_minimal_record() {
    for name in ["shop.biplane.test", "biplane.test", "crowd.biplane.test"] {
        let answer = ask(&query(name, ANY));
        assert_eq!((rcode(&answer), counts(&answer)), (NOERROR, [1, 1, 0, 0]), "{name}");
        assert!(records(&answer)[0].3.contains("RFC8482"), "{name}");
    }
}

#[test]
fn other_zones_classes_and_transfers_are_refused() {
    let chaos = [header(0, [1, 0, 0, 0]), wire("shop.biplane.test"), vec![0, 16, 0, 3]].concat();
    let any_class = [header(0, [1, 0, 0, 0]), wire("biplane.test"), vec![0, 1, 0, 255]].concat();
    let ixfr = [
        header(0, [1, 0, 1, 0]),
        question("biplane.test", 251),
        wire("biplane.test"),
        vec![0, 6, 0, 1, 0, 0, 0, 0, 0, 0],
    ]
    .concat();
    let table = [
        query("example.com", A),
        query("test", A),
        query("", A),
        query("notbiplane.test", A),
        query("biplane.test", 252),
        ixfr,
        chaos,
        any_class,
    ];
    for asked in table {
        let answer = ask(&asked);
        assert_eq!((rcode(&answer), is_authoritative(&answer)), (REFUSED, false), "{asked:?}");
        assert_eq!(counts(&answer), [1, 0, 0, 0], "{asked:?}");
    }
    let mut out = Vec::new();
    let empty = Published::default();
    let verdict = answer(
        &empty,
        Instant::now(),
        &query("a.test", A),
        &QueryContext::plain(Transport::Udp),
        &mut out,
    );
    assert_eq!(verdict, Verdict::Answered(OptRcode::REFUSED));
}

#[test]
fn other_opcodes_and_obsolete_types_are_not_implemented() {
    for opcode in 1..16_u8 {
        let mut asked = query("shop.biplane.test", A);
        asked[2] |= opcode << 3;
        let answer = ask(&asked);
        assert_eq!((rcode(&answer), answer[2] >> 3 & 15, answer.len()), (NOTIMP, opcode, 12));
        let mut asked = query_edns("shop.biplane.test", A, 1232);
        asked[2] |= opcode << 3;
        let answer = ask(&asked);
        assert_eq!((rcode(&answer), counts(&answer)), (NOTIMP, [0, 0, 0, 1]), "with OPT");
    }
    for qtype in [253, 254] {
        assert_eq!(rcode(&ask(&query("shop.biplane.test", qtype))), NOTIMP);
    }
}

#[test]
fn edns_is_answered_with_edns() {
    let name = "shop.biplane.test";
    let asked = [
        header(0, [1, 0, 0, 1]),
        question(name, A),
        // The DNSSEC OK bit, and two options that a server without an identity ignores: NSID and a
        // cookie.
        opt(4096, 0, true, &[0, 3, 0, 0, 0, 10, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8]),
    ]
    .concat();
    let answer = ask(&asked);
    assert_eq!(counts(&answer), [1, 1, 0, 1]);
    let tail = &answer[answer.len() - 11..];
    assert_eq!(
        tail,
        [0, 0, 41, 0x04, 0xD0, 0, 0, 0x80, 0, 0, 0],
        "1232, version 0, DO, no options"
    );
    for (asked, expected) in [
        (query_edns("example.com", A, 1232), REFUSED),
        (query_edns("nothing.biplane.test", A, 1232), NXDOMAIN),
    ] {
        let answer = ask(&asked);
        assert_eq!((rcode(&answer), counts(&answer)[3]), (expected, 1));
    }
    assert_eq!(counts(&ask(&query(name, A)))[3], 0, "no EDNS unasked");
}

#[test]
fn unknown_edns_version_gets_badvers() {
    let asked =
        [header(0, [1, 0, 0, 1]), question("shop.biplane.test", A), opt(1232, 1, false, &[])]
            .concat();
    let answer = ask(&asked);
    assert_eq!((rcode(&answer), counts(&answer)), (0, [1, 0, 0, 1]));
    let tail = &answer[answer.len() - 11..];
    assert_eq!(tail[5..7], [1, 0], "extended code 1 (BADVERS = 16), version 0");
}

#[test]
fn oversized_response_is_truncated_to_empty_but_keeps_opt() {
    // (name, EDNS payload size, maximum response size, fits)
    let table = [
        ("forty.biplane.test", None, 512, false),
        ("forty.biplane.test", Some(0), 512, false),
        ("forty.biplane.test", Some(512), 512, false),
        ("forty.biplane.test", Some(800), 800, true),
        ("forty.biplane.test", Some(65_535), 1232, true),
        ("crowd.biplane.test", Some(65_535), 1232, false),
    ];
    for (name, payload, room, fits) in table {
        let asked = payload.map_or_else(|| query(name, A), |size| query_edns(name, A, size));
        let answer = ask(&asked);
        let additional = u16::from(payload.is_some());
        let records = if fits { 40 } else { 0 };
        assert_eq!(counts(&answer), [1, records, 0, additional], "{name} {payload:?}");
        assert_eq!((is_truncated(&answer), is_authoritative(&answer)), (!fits, true));
        assert!(answer.len() <= room, "{name} {payload:?}: {}", answer.len());
    }
    let whole = ask_by(Transport::Tcp, &query("crowd.biplane.test", A)).unwrap();
    assert_eq!((counts(&whole), is_truncated(&whole)), ([1, 500, 0, 0], false));
}

#[test]
fn response_that_fits_exactly_is_not_truncated() {
    // 687 octets: header (12), question (24), 40 A records (16 each) and OPT (11).
    for (size, fits) in [(687, true), (686, false)] {
        let answer = ask(&query_edns("forty.biplane.test", A, size));
        assert_eq!(is_truncated(&answer), !fits, "{size}");
        assert_eq!(answer.len() == 687, fits, "{size}");
    }
}

#[test]
fn longest_name_is_answered_and_longer_gets_formerr() {
    let long = format!("{0}.{0}.{0}.{1}.biplane.test", "x".repeat(60), "y".repeat(53));
    assert_eq!(wire(&long).len(), 251);
    let longest = format!("{}.{}", "z".repeat(3), long);
    assert_eq!(wire(&longest).len(), 255);
    assert_eq!(rcode(&ask(&query(&longest, A))), NXDOMAIN);
    let over = format!("{}.{}", "z".repeat(4), long);
    assert_eq!(rcode(&ask(&query(&over, A))), FORMERR);
}

#[test]
fn cut_off_node_follows_each_zones_staleness_policy() {
    let since = Instant::now();
    let cut_off = Published { cut_off_since: Some(since), ..published() };
    let table = [
        ("shop.biplane.test", 10, NOERROR),
        ("shop.biplane.test", 11, SERVFAIL),
        ("nothing.biplane.test", 11, SERVFAIL),
        ("shop.stale.test", 1_000_000, NOERROR),
        ("example.com", 1_000_000, REFUSED),
    ];
    for (name, seconds, expected) in table {
        let mut out = Vec::new();
        let now = since + Duration::from_secs(seconds);
        answer(
            &cut_off,
            now,
            &query_edns(name, A, 1232),
            &QueryContext::plain(Transport::Udp),
            &mut out,
        );
        assert_eq!(rcode(&out), expected, "{name} after {seconds} s");
        assert_eq!(counts(&out)[3], 1, "the OPT of {name}");
        assert_eq!(is_authoritative(&out), expected == NOERROR);
    }
}

#[test]
fn invalid_name_in_zone_fails_only_responses_that_use_it() {
    let mut published = published();
    let zones = Arc::make_mut(&mut published.zones);
    let zone = Arc::make_mut(zones.get_mut("biplane.test").unwrap());
    zone.soa.mname = "x".repeat(64);
    let mut out = Vec::new();
    for (name, expected) in [("nothing.biplane.test", SERVFAIL), ("shop.biplane.test", NOERROR)] {
        answer(
            &published,
            Instant::now(),
            &query(name, A),
            &QueryContext::plain(Transport::Udp),
            &mut out,
        );
        assert_eq!((rcode(&out), counts(&out)[0]), (expected, 1), "{name}");
    }
}

#[test]
fn shift_sends_deterministic_share_of_clients_to_other_plane() {
    let names = vec![follows("www.biplane.test", addresses(1, 1), addresses(2, 1))];
    let settings = settings("biplane.test", names, CutOff::ServeStale);
    let route = Route { share: 25, ..route("east", 7) };
    let zone = Arc::new(render(&settings, 1, |_| Some(&route)));
    let zones = Arc::new([("biplane.test".to_owned(), zone)].into());
    let published = Published { zones, ..Published::default() };
    let west = |from: u32, wall: u32| {
        let address = IpAddr::V4(Ipv4Addr::from(0x0a09_0000 + from));
        let asker = QueryContext { address, wall, ..QueryContext::plain(Transport::Udp) };
        let mut out = Vec::new();
        answer(&published, Instant::now(), &query("www.biplane.test", A), &asker, &mut out);
        data(&out) == ["10.2.0.0"]
    };
    let sent = (0..10_000).filter(|from| west(*from, 1_000)).count();
    assert!((2_300..2_700).contains(&sent), "{sent} of 10,000");
    // The choice is stable for the TTL of five seconds. It is then made again, so that the many
    // users behind one resolver are also split between the planes over time.
    let same = |wall: u32| (0..1_000).all(|from| west(from, 1_000) == west(from, wall));
    assert!(same(1_004) && !same(1_005));
    let turns = (0..10_000).filter(|turn| west(7, turn * 5)).count();
    assert!((2_300..2_700).contains(&turns), "{turns} of 10,000 turns of one resolver");
}
