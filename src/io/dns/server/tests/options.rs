//! Tests of EDNS options: NSID, which identifies the server, and cookies, which prove a client's
//! address.

use domain::base::Message;
use domain::base::opt::UnknownOptData;

use super::super::super::limits::NSID_MAX;
use super::super::super::rate::Rate;
use super::*;

const NSID: u16 = 3;
const COOKIE: u16 = 10;

/// Returns an address query with these EDNS options.
fn with_options(options: &[(u16, &[u8])]) -> Vec<u8> {
    let mut octets = query("shop.biplane.test", A);
    octets[11] = 1;
    let data: Vec<u8> = options
        .iter()
        .flat_map(|(code, data)| {
            let len = u16::try_from(data.len()).unwrap();
            [&code.to_be_bytes()[..], &len.to_be_bytes(), data].concat()
        })
        .collect();
    octets.extend([0, 0, 41, 4, 208, 0, 0, 0, 0]);
    octets.extend(u16::try_from(data.len()).unwrap().to_be_bytes());
    octets.extend(data);
    octets
}

/// Returns the data of an EDNS option in a response.
fn option(answer: &[u8], code: u16) -> Option<Vec<u8>> {
    let message = Message::from_octets(answer).unwrap();
    let opt = message.opt()?;
    let mut all = opt.opt().iter::<UnknownOptData<_>>().map(Result::unwrap);
    all.find(|option| option.code().to_int() == code).map(|option| option.data().to_vec())
}

#[test]
fn nsid_is_returned_only_when_requested() {
    let server = start();
    let socket = udp_to(&server);
    let answer = exchange(&socket, &with_options(&[(NSID, &[])]));
    assert_eq!(option(&answer, NSID), Some(b"member-a".to_vec()));
    let answer = exchange(&socket, &with_options(&[]));
    assert_eq!((rcode(&answer), option(&answer, NSID)), (0, None));
}

#[test]
fn nsid_is_truncated_to_limit() {
    for length in [NSID_MAX, NSID_MAX + 1] {
        let identity = Identity { name: "n".repeat(length), ..identity() };
        let state = Arc::new(ArcSwap::from_pointee(published()));
        let server = DnsServer::start(loopback(), 1, state, identity).unwrap();
        let answer = exchange(&udp_to(&server), &with_options(&[(NSID, &[])]));
        assert_eq!(option(&answer, NSID), Some(vec![b'n'; NSID_MAX]), "{length}");
    }
}

#[test]
fn server_cookie_is_valid_only_for_its_address_and_lifetime() {
    let server = start();
    let socket = udp_to(&server);
    let client = [1, 2, 3, 4, 5, 6, 7, 8];
    let first = option(&exchange(&socket, &with_options(&[(COOKIE, &client)])), COOKIE).unwrap();
    assert_eq!((first.len(), &first[..8]), (24, &client[..]));
    let identity = identity();
    let shows = |address: &str, cookie: &[u8], wall: u32| {
        let mut parser = domain::dep::octseq::Parser::from_ref(cookie);
        let cookie = domain::base::opt::Cookie::parse(&mut parser).unwrap();
        let address = address.parse().unwrap();
        let server = Some(&identity);
        QueryContext { address, wall, server, ..QueryContext::plain(Transport::Udp) }
            .is_valid_cookie(&cookie)
    };
    let now = identity.wall;
    assert!(shows("127.0.0.1", &first, now) && shows("127.0.0.1", &first, now + 3_600));
    assert!(!shows("127.0.0.1", &first, now + 3_700), "too old");
    assert!(!shows("127.0.0.1", &first, now - 400), "from the future");
    assert!(!shows("127.0.0.2", &first, now), "another address");
    let mut forged = first;
    forged[23] ^= 1;
    assert!(!shows("127.0.0.1", &forged, now));
    // An invalid server cookie is not an error: the response has a new one (RFC 7873, section
    // 5.2.4).
    let again = exchange(&socket, &with_options(&[(COOKIE, &forged)]));
    assert_eq!(rcode(&again), 0);
    assert!(shows("127.0.0.1", &option(&again, COOKIE).unwrap(), now));
}

#[test]
fn cookie_of_invalid_length_gets_formerr() {
    let server = start();
    let socket = udp_to(&server);
    for (len, code) in [(0, 1), (7, 1), (8, 0), (9, 1), (15, 1), (16, 0), (40, 0), (41, 1)] {
        let answer = exchange(&socket, &with_options(&[(COOKIE, &vec![9; len])]));
        assert_eq!(rcode(&answer), code, "{len} octets");
    }
}

#[test]
fn rate_limited_response_is_truncated_unless_cookie_is_valid() {
    let identity = identity();
    let address = "192.0.2.7".parse().unwrap();
    let limited = QueryContext {
        address,
        wall: identity.wall,
        server: Some(&identity),
        limited: true,
        ..QueryContext::plain(Transport::Udp)
    };
    let ask = |octets: &[u8]| {
        let mut out = Vec::new();
        answer(&published(), Instant::now(), octets, &limited, &mut out);
        let message = Message::from_octets(out.clone()).unwrap();
        (message.header().tc(), message.header_counts().ancount(), out)
    };
    let (truncated, records, out) = ask(&with_options(&[(COOKIE, &[5; 8])]));
    assert_eq!((truncated, records), (true, 0));
    let cookie = option(&out, COOKIE).unwrap();
    let (truncated, records, _) = ask(&with_options(&[(COOKIE, &cookie)]));
    assert_eq!((truncated, records), (false, 1));
}

#[test]
fn query_with_valid_cookie_is_never_dropped_by_rate_limit() {
    let server = start();
    let ask = |rate, address: &str, cookie: &[u8]| {
        let (query, mut out) = (with_options(&[(COOKIE, cookie)]), Vec::new());
        let from = (query.as_slice(), address.parse().unwrap());
        udp::reply(&server.shared, &published(), rate, from, &mut out).then_some(out)
    };
    assert_eq!(ask(Rate::Drop, "192.0.2.7", &[5; 8]), None);
    let cookie = option(&ask(Rate::Truncate, "192.0.2.7", &[5; 8]).unwrap(), COOKIE).unwrap();
    let answer = Message::from_octets(ask(Rate::Drop, "192.0.2.7", &cookie).unwrap()).unwrap();
    assert_eq!((answer.header().tc(), answer.header_counts().ancount()), (false, 1));
    assert_eq!(ask(Rate::Drop, "192.0.2.8", &cookie), None, "the cookie of another address");
}
