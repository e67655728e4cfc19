//! Tests of static records, wildcards, aliases and delegations.

use biplane_kernel::zone::MAX_CNAME_CHAIN;

use super::*;

const CNAME: u16 = 5;
const MX: u16 = 15;
const SRV: u16 = 33;
const DS: u16 = 43;
const CAA: u16 = 257;

/// Returns the answer section's records as owner, TTL and data, separated by single spaces.
fn answers(answer: &[u8]) -> Vec<String> {
    let all = records(answer).into_iter().filter(|record| record.0 == 1);
    let words = |text: String| {
        let words = text.split_whitespace().map(|word| word.trim_end_matches('.'));
        words.collect::<Vec<_>>().join(" ")
    };
    all.map(|(_, owner, ttl, data)| words(format!("{owner} {ttl} {data}"))).collect()
}

/// The examples of RFC 4592, section 2.2.1, and further names that no wildcard covers.
#[test]
fn wildcard_matches_only_nonexistent_names() {
    let table = [
        ("host3.example", MX, NOERROR, 1),
        ("host3.example", A, NOERROR, 0),
        ("foo.bar.example", TXT, NOERROR, 1),
        ("*.example", TXT, NOERROR, 1),
        ("host1.example", MX, NOERROR, 0),
        ("sub.*.example", MX, NOERROR, 0),
        ("_telnet._tcp.host1.example", SRV, NXDOMAIN, 0),
        ("ghost.*.example", MX, NXDOMAIN, 0),
        // An empty non-terminal blocks the wildcard above it.
        ("host2.example", TXT, NOERROR, 0),
        ("x.host2.example", TXT, NXDOMAIN, 0),
        ("tenant-7.apps.example", A, NOERROR, 1),
        ("apps.example", TXT, NOERROR, 0),
        ("a.b.apps.example", A, NOERROR, 1),
    ];
    for (name, qtype, code, count) in table {
        let answer = ask(&query(name, qtype));
        let authority = u16::from(count == 0);
        assert_eq!(rcode(&answer), code, "{name} {qtype}");
        assert_eq!(counts(&answer), [1, count, authority, 0], "{name} {qtype}");
        let owners = records(&answer).into_iter().filter(|record| record.0 == 1);
        assert!(
            owners.into_iter().all(|record| record.1 == name),
            "the owner is who was asked for"
        );
    }
}

#[test]
fn each_static_record_type_is_answered_with_its_ttl() {
    let table = [
        ("host3.example", MX, "host3.example 3600 10 host1.example"),
        ("host1.example", A, "host1.example 3600 192.0.2.1"),
        ("_ssh._tcp.host1.example", SRV, "_ssh._tcp.host1.example 3600 0 1 22 host1.example"),
        ("dkim.example", CAA, "dkim.example 3600 0 issue \"ca.test\""),
        ("alias.example", CNAME, "alias.example 60 second.example"),
        ("alias.example", ANY, "alias.example 60 second.example"),
    ];
    for (name, qtype, expected) in table {
        assert_eq!(answers(&ask(&query(name, qtype))), [expected]);
    }
    let dkim = ask(&query_edns("dkim.example", TXT, 1232));
    let message = Message::from_octets(&dkim[..]).unwrap();
    let txt = message.answer().unwrap().limit_to::<domain::rdata::Txt<_>>().next().unwrap();
    let lengths: Vec<usize> = txt.unwrap().data().iter().map(<[u8]>::len).collect();
    assert_eq!(lengths, [255, 45, 255, 45], "a string goes on after 255 octets");
    let short = ask(&query("dkim.example", TXT));
    assert_eq!((is_truncated(&short), counts(&short)), (true, [1, 0, 0, 0]));
}

#[test]
fn cname_chain_is_followed_in_zone_with_rcode_of_last_name() {
    let answer = ask(&query("alias.example", A));
    assert_eq!(
        answers(&answer),
        [
            "alias.example 60 second.example",
            "second.example 3600 host1.example",
            "host1.example 3600 192.0.2.1"
        ]
    );
    let table = [
        ("alias.example", AAAA, NOERROR, [1, 2, 1, 0]),
        ("lost.example", A, NXDOMAIN, [1, 1, 1, 0]),
        ("away.example", A, NOERROR, [1, 1, 0, 0]),
        ("circle.example", A, NOERROR, [1, u16::try_from(MAX_CNAME_CHAIN).unwrap(), 0, 0]),
    ];
    for (name, qtype, code, expected) in table {
        let answer = ask(&query(name, qtype));
        assert_eq!((rcode(&answer), counts(&answer)), (code, expected), "{name}");
        assert!(is_authoritative(&answer), "{name}");
    }
}

#[test]
fn delegated_name_gets_referral_with_glue() {
    for (name, qtype) in [("host.subdel.example", A), ("subdel.example", NS), ("subdel.example", A)]
    {
        let answer = ask(&query(name, qtype));
        assert_eq!((rcode(&answer), is_authoritative(&answer)), (NOERROR, false), "{name}");
        assert_eq!(counts(&answer), [1, 0, 2, 1], "{name}");
        let glue = records(&answer).pop().unwrap();
        assert_eq!((glue.1.as_str(), glue.3.as_str()), ("ns1.subdel.example", "192.0.2.53"));
    }
    let ds = ask(&query("subdel.example", DS));
    assert_eq!((is_authoritative(&ds), counts(&ds)), (true, [1, 0, 1, 0]), "the parent's own");
}

#[test]
fn plane_with_host_name_is_answered_as_cname_also_during_shift() {
    let mut www = follows("www.biplane.test", addresses(1, 1), vec![]);
    www.aliases = [(crate::dns::sample::plane("west"), "lb.cloud.test".to_owned())].into();
    let settings = settings("biplane.test", vec![www], CutOff::ServeStale);
    let shown = |route: &Route, from: u8| {
        let zone = Arc::new(render(&settings, 1, |_| Some(route)));
        let zones = Arc::new([("biplane.test".to_owned(), zone)].into());
        let published = Published { zones, ..Published::default() };
        let address = IpAddr::from([10, 9, 0, from]);
        let asker = QueryContext { address, ..QueryContext::plain(Transport::Udp) };
        let mut out = Vec::new();
        answer(&published, Instant::now(), &query("www.biplane.test", A), &asker, &mut out);
        answers(&out).join(";")
    };
    let east = "www.biplane.test 5 10.1.0.0";
    let west = "www.biplane.test 5 lb.cloud.test";
    assert_eq!(shown(&route("east", 7), 1), east);
    assert_eq!(shown(&route("west", 8), 1), west);
    let shifted = Route { share: 50, ..route("east", 9) };
    let sent = (0..200).filter(|from| shown(&shifted, *from) == west).count();
    assert!((60..140).contains(&sent), "{sent} of 200");
}

#[test]
fn own_zone_with_records_not_yet_known_gets_servfail_instead_of_refused() {
    let awaited = Arc::from(["shop.test".to_owned()]);
    let starting = Published { awaited, ..Published::default() };
    for (name, code) in
        [("www.shop.test", SERVFAIL), ("shop.test", SERVFAIL), ("workshop.test", REFUSED)]
    {
        let mut out = Vec::new();
        let asker = QueryContext::plain(Transport::Udp);
        answer(&starting, Instant::now(), &query(name, A), &asker, &mut out);
        assert_eq!(rcode(&out), code, "{name}");
    }
}

#[test]
fn cookie_without_question_gets_server_cookie() {
    let cookie = [0, 10, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8];
    let greeting = [header(0, [0, 0, 0, 1]), opt(1232, 0, false, &cookie)].concat();
    let identity = Identity { name: "a".to_owned(), secret: [7; 16], wall: 1 };
    let asker = QueryContext { server: Some(&identity), ..QueryContext::plain(Transport::Udp) };
    let mut out = Vec::new();
    answer(&published(), Instant::now(), &greeting, &asker, &mut out);
    assert_eq!((rcode(&out), counts(&out), out.len()), (NOERROR, [0, 0, 0, 1], 12 + 11 + 4 + 24));
    let none = [header(0, [0, 0, 0, 1]), opt(1232, 0, false, &[])].concat();
    assert_eq!((rcode(&ask(&none)), counts(&ask(&none))), (FORMERR, [0, 0, 0, 1]));
}
