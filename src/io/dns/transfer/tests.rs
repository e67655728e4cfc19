//! Tests of zone transfers and NOTIFY over real sockets.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::time::Duration;

use biplane_kernel::zone::{CutOff, render};
use biplane_model::Route;
use domain::base::iana::{Opcode, Rcode, TsigRcode};
use domain::base::{Message, MessageBuilder, ParsedName, Rtype};
use domain::rdata::AllRecordData;
use domain::rdata::tsig::{Time48, Tsig};
use domain::tsig::{ClientSequence, ClientTransaction, ServerTransaction};

use super::super::limits::{HISTORY_CHANGES, NOTIFY_PAUSE, TRANSFER_MESSAGE};
use super::super::records::wire;
use super::super::sample::{addresses, follows, published, route, settings};
use super::super::{DnsServer, Identity, Withheld};
use super::*;

const PATIENCE: Duration = Duration::from_secs(20);

fn key(name: &str, secret: char) -> TsigKey {
    TsigKey::parse(&format!("{name}:{}", secret.to_string().repeat(32))).unwrap()
}

fn secondary(key: Option<TsigKey>) -> Secondary {
    let allows = Box::new(|_| true);
    Secondary { name: "one".to_owned(), notify: Vec::new(), allows, key, zones: BTreeSet::new() }
}

/// Returns `shop.test` with one name of `count` addresses. It is on `east` at odd serials and on
/// `west` at even ones.
fn zone(serial: u32, count: u16, share: u8) -> Zones {
    let names = vec![follows("www.shop.test", addresses(1, count), addresses(2, count))];
    let route = Route { share, ..route(["west", "east"][serial as usize % 2], serial.into()) };
    let zone = render(&settings("shop.test", names, CutOff::ServeStale), serial, |_| Some(&route));
    Arc::new([(zone.origin.clone(), Arc::new(zone))].into())
}

struct Primary {
    server: DnsServer,
    published: Arc<ArcSwap<Published>>,
    transfers: Arc<Transfers>,
}

impl Primary {
    fn start(secondary: Secondary, zones: &Zones) -> Self {
        let transfers = Arc::new(Transfers::new(vec![secondary]).unwrap());
        let published = Arc::<ArcSwap<Published>>::default();
        let identity = Identity { name: "a".to_owned(), secret: [7; 16], wall: 0 };
        let listen = (Ipv4Addr::LOCALHOST, 0).into();
        let state = Arc::clone(&published);
        let server =
            DnsServer::start_primary(listen, 1, state, identity, Some(Arc::clone(&transfers)));
        let primary = Self { server: server.unwrap(), published, transfers };
        primary.commit(zones);
        primary
    }

    /// Commits zones and updates the history directly, because the background task may skip
    /// versions that follow each other quickly.
    fn commit(&self, zones: &Zones) {
        let published = Published { zones: Arc::clone(zones), ..Published::default() };
        self.transfers.commit(zones, || self.published.store(Arc::new(published)));
        for (origin, zone) in zones.iter() {
            let mut histories = self.transfers.histories();
            histories.entry(origin.clone()).or_insert_with(|| History::new(zone)).advance(zone);
        }
    }

    /// Requests AXFR, or IXFR from the serial `since`. Returns the response messages and verifies
    /// their signatures.
    fn ask(
        &self,
        origin: &str,
        since: Option<u32>,
        key: Option<&TsigKey>,
    ) -> Vec<Message<Vec<u8>>> {
        let mut request = MessageBuilder::new_vec().question();
        request
            .push((wire(origin).ok().unwrap(), since.map_or(Rtype::AXFR, |_| Rtype::IXFR)))
            .unwrap();
        let mut request = request.authority();
        if let Some(serial) = since {
            request.push(listing::soa(&zone(serial, 1, 0)["shop.test"]).ok().unwrap()).unwrap();
        }
        let mut request = request.additional();
        let sign = |key: &TsigKey| {
            ClientSequence::request(Arc::clone(&key.key), &mut request, Time48::now())
        };
        let mut signer = key.map(sign).transpose().unwrap();
        let mut stream = TcpStream::connect(self.server.local_addr()).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let len = u16::try_from(request.as_slice().len()).unwrap();
        stream.write_all(&[&len.to_be_bytes(), request.as_slice()].concat()).unwrap();
        stream.shutdown(std::net::Shutdown::Write).unwrap();
        let mut messages = Vec::new();
        let mut len = [0; 2];
        while stream.read_exact(&mut len).is_ok() {
            let mut octets = vec![0; u16::from_be_bytes(len).into()];
            stream.read_exact(&mut octets).unwrap();
            let mut message = Message::from_octets(octets).unwrap();
            if let Some(signer) =
                signer.as_mut().filter(|_| message.header().rcode() != Rcode::NOTAUTH)
            {
                signer.answer(&mut message, Time48::now()).unwrap();
            }
            messages.push(message);
        }
        signer.into_iter().for_each(|signer| signer.done().unwrap());
        messages
    }

    /// Transfers `shop.test` and returns its records as text. An SOA record is shown as its serial.
    fn records(&self, since: Option<u32>) -> Vec<String> {
        texts(&self.ask("shop.test", since, None))
    }
}

fn texts(messages: &[Message<Vec<u8>>]) -> Vec<String> {
    let records = messages.iter().flat_map(|message| message.answer().unwrap());
    let text = |record: Result<domain::base::ParsedRecord<'_, Vec<u8>>, _>| {
        let record = record.unwrap().into_any_record::<AllRecordData<_, ParsedName<_>>>().unwrap();
        match record.data() {
            AllRecordData::Soa(soa) => soa.serial().to_string(),
            data => {
                format!("{} {} {} {data}", record.owner(), record.ttl().as_secs(), record.rtype())
            }
        }
    };
    records.map(text).collect()
}

#[test]
fn axfr_has_every_record_type_between_two_soa_records() {
    let primary = Primary::start(secondary(None), &published().zones);
    let records = texts(&primary.ask("Example", None, None));
    assert_eq!([records.first(), records.last()], [Some(&"42".to_owned()); 2]);
    for due in [
        "example 3600 NS ns1.example",
        "ns1.example 3600 AAAA ::1",
        "*.example 3600 MX 10 host1.example",
        "*.apps.example 5 A 10.3.0.0",
        "_biplane.*.apps.example 5 TXT",
        "alias.example 60 CNAME second.example",
        "subdel.example 3600 NS ns.example.com",
        "ns1.subdel.example 3600 A 192.0.2.53",
        "_ssh._tcp.host2.example 3600 SRV 0 1 22",
        "dkim.example 3600 CAA",
    ] {
        assert_eq!(
            records.iter().filter(|it| it.starts_with(due)).count(),
            1,
            "{due}: {records:#?}"
        );
    }
}

#[test]
fn large_axfr_is_split_into_signed_messages_and_ignores_shift() {
    let key = key("transfer", 'A');
    let primary = Primary::start(secondary(Some(key.clone())), &zone(1, 2000, 50));
    let messages = primary.ask("shop.test", None, Some(&key));
    assert!(
        messages.len() > 3
            && messages.iter().all(|it| it.as_slice().len() < TRANSFER_MESSAGE + 200)
    );
    let records = texts(&messages);
    let count = |plane| records.iter().filter(|it| it.contains(&format!(" A 10.{plane}."))).count();
    assert_eq!((count(1), count(2)), (2000, 0));
}

#[test]
fn ixfr_uses_history_falls_back_to_axfr_and_never_regresses() {
    let primary = Primary::start(secondary(None), &zone(1, 1, 0));
    primary.commit(&zone(2, 1, 0));
    let epoch = |text| format!("_biplane.www.shop.test 5 TXT \"group=shop {text}\"");
    let east = "www.shop.test 5 A 10.1.0.0";
    let west = "www.shop.test 5 A 10.2.0.0";
    let old = epoch("plane=east epoch=1.1");
    let new = epoch("plane=west epoch=1.2");
    assert_eq!(primary.records(Some(1)), ["2", "1", &old, east, "2", &new, west, "2"]);
    assert_eq!([primary.records(Some(2)), primary.records(Some(3))], [["2"]; 2]);
    let last = u32::try_from(HISTORY_CHANGES).unwrap() + 2;
    (3..=last).for_each(|serial| primary.commit(&zone(serial, 1, 0)));
    assert_eq!(primary.records(Some(2)).len(), 2 + 6 * HISTORY_CHANGES);
    assert_eq!(primary.records(Some(1)), primary.records(None), "the whole zone");
}

#[test]
fn ixfr_includes_changed_ttl_and_removed_name() {
    let first = zone(1, 1, 0);
    let primary = Primary::start(secondary(None), &first);
    let mut second = Zone { serial: 2, ttl: 9, ..first["shop.test"].as_ref().clone() };
    second.names.remove("_biplane.www.shop.test");
    primary.commit(&Arc::new([(second.origin.clone(), Arc::new(second))].into()));
    let epoch = "_biplane.www.shop.test 5 TXT \"group=shop plane=east epoch=1.1\"";
    let due =
        ["2", "1", "www.shop.test 5 A 10.1.0.0", epoch, "2", "www.shop.test 9 A 10.1.0.0", "2"];
    assert_eq!(primary.records(Some(1)), due);
}

#[test]
fn serial_always_identifies_same_records() {
    let primary = Primary::start(secondary(None), &zone(1, 1, 0));
    let committed = primary.records(None);
    let serve = |zones, withheld| {
        primary.published.store(Arc::new(Published { zones, withheld, ..Published::default() }))
    };
    // Simulate newer routes from another controller, served under the old serial.
    let followed = Zone { serial: 1, ..zone(2, 1, 0)["shop.test"].as_ref().clone() };
    serve(Arc::new([(followed.origin.clone(), Arc::new(followed))].into()), Withheld::default());
    assert_eq!(primary.records(None), committed);
    serve(zone(2, 1, 0), Withheld::default());
    assert_eq!(primary.records(None)[0], "2");
    serve(
        zone(1, 1, 0),
        Withheld { zones: Arc::new(["shop.test".to_owned()].into()), pulse: None },
    );
    assert_eq!(primary.ask("shop.test", None, None)[0].header().rcode(), Rcode::SERVFAIL);
}

#[test]
fn transfer_requires_matching_key_address_and_zone() {
    let good = key("transfer", 'A');
    let answer = |secondary, key: Option<&TsigKey>| {
        let message =
            Primary::start(secondary, &zone(1, 1, 0)).ask("shop.test", None, key).remove(0);
        assert_eq!(message.header_counts().ancount(), 0);
        let tsig = message.additional().unwrap().limit_to::<Tsig<_, _>>().next();
        (message.header().rcode(), tsig.map(|tsig| tsig.unwrap().data().error()))
    };
    let keyed = || secondary(Some(good.clone()));
    assert_eq!(answer(keyed(), None), (Rcode::REFUSED, None));
    assert_eq!(
        answer(keyed(), Some(&key("transfer", 'B'))),
        (Rcode::NOTAUTH, Some(TsigRcode::BADSIG))
    );
    assert_eq!(
        answer(keyed(), Some(&key("other", 'A'))),
        (Rcode::NOTAUTH, Some(TsigRcode::BADKEY))
    );
    let elsewhere = Secondary { allows: Box::new(|_| false), ..keyed() };
    assert_eq!(answer(elsewhere, Some(&good)).0, Rcode::REFUSED);
    let other_zone = Secondary { zones: ["other.test".to_owned()].into(), ..keyed() };
    assert_eq!(answer(other_zone, Some(&good)).0, Rcode::REFUSED);
    let same_name = Transfers::new(vec![keyed(), secondary(Some(key("Transfer.", 'B')))]);
    assert!(same_name.unwrap_err().to_string().contains("different keys"));
}

#[test]
fn notify_is_signed_and_repeated_until_it_is_confirmed() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let key = key("transfer", 'A');
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let notify = vec![socket.local_addr().unwrap()];
    let primary =
        Primary::start(Secondary { notify, ..secondary(Some(key.clone())) }, &zone(1, 1, 0));
    let answer = |rcode| {
        let mut octets = vec![0; 512];
        let (len, from) = socket.recv_from(&mut octets).unwrap();
        let mut message = Message::from_octets(octets[..len].to_vec()).unwrap();
        assert_eq!(message.header().opcode(), Opcode::NOTIFY);
        assert!(
            ServerTransaction::request(&key.key, &mut message, Time48::now()).unwrap().is_some()
        );
        let answer = MessageBuilder::new_vec().start_answer(&message, rcode).unwrap();
        socket.send_to(answer.as_slice(), from).unwrap();
        texts(&[message]).concat()
    };
    assert_eq!([answer(Rcode::REFUSED), answer(Rcode::NOERROR)], ["1"; 2]);
    primary.commit(&zone(2, 1, 0));
    // On a loaded machine, the confirmation of the first serial can come too late.
    assert!((0..3).any(|_| answer(Rcode::NOERROR) == "2"));
}

#[test]
fn notimp_ends_the_retries_and_is_a_fault_until_notify_works() {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let notify = vec![socket.local_addr().unwrap()];
    let primary = Primary::start(Secondary { notify, ..secondary(None) }, &zone(1, 1, 0));
    let fault = || primary.transfers.notify_fault(&primary.transfers.addresses()[0]);
    socket.set_read_timeout(Some(4 * NOTIFY_PAUSE)).unwrap();
    // Answers messages until none arrives for longer than the first retries would take.
    let answer_all = |rcode, done: &dyn Fn() -> bool| {
        let (began, mut octets) = (Instant::now(), [0; 512]);
        loop {
            assert!(began.elapsed() < PATIENCE, "{:?}", fault());
            let Ok((len, from)) = socket.recv_from(&mut octets) else {
                if done() { return } else { continue }
            };
            let message = Message::from_slice(&octets[..len]).unwrap();
            let answer = MessageBuilder::new_vec().start_answer(message, rcode).unwrap();
            socket.send_to(answer.as_slice(), from).unwrap();
        }
    };
    answer_all(Rcode::NOTIMP, &|| fault().is_some_and(|why| why.contains("does not implement")));
    assert!(socket.recv(&mut [0; 512]).is_err(), "the message was repeated");
    primary.commit(&zone(2, 1, 0));
    answer_all(Rcode::NOERROR, &|| fault().is_none());
}

#[test]
fn signed_soa_query_below_apex_gets_the_ordinary_answer_with_a_signature() {
    let key = key("transfer", 'A');
    let primary = Primary::start(secondary(Some(key.clone())), &published().zones);
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(primary.server.local_addr()).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let ask = |name: &str, key: Option<&TsigKey>| {
        let mut request = MessageBuilder::new_vec().question();
        request.push((wire(name).ok().unwrap(), Rtype::SOA)).unwrap();
        let mut request = request.additional();
        request.opt(|_| Ok(())).unwrap();
        let signer = key.map(|key| {
            ClientTransaction::request(Arc::clone(&key.key), &mut request, Time48::now()).unwrap()
        });
        socket.send(request.as_slice()).unwrap();
        let mut octets = vec![0; 512];
        let len = socket.recv(&mut octets).unwrap();
        let mut answer = Message::from_octets(octets[..len].to_vec()).unwrap();
        if let Some(signer) = signer {
            // This also removes the signature from the count of records.
            signer.answer(&mut answer, Time48::now()).unwrap();
        }
        answer
    };
    // An existing name, a missing one, an alias and a delegated name.
    for name in ["ns1.example", "none.ns1.example", "alias.example", "a.subdel.example"] {
        let (plain, signed) = (ask(name, None), ask(name, Some(&key)));
        assert!(plain.header_counts().ancount() + plain.header_counts().nscount() > 0, "{name}");
        assert!(signed.as_slice().starts_with(plain.as_slice()), "{name}: {signed:?}");
    }
}

#[test]
fn only_soa_axfr_and_ixfr_queries_reach_transfer_code() {
    use super::super::sample::{A, SOA, query};
    for (qtype, due) in [(A, false), (SOA, true), (251, true), (252, true), (255, false)] {
        let query = query("shop.test", qtype);
        assert_eq!(is_for_secondaries(&query), due, "{qtype}");
        assert!((0..query.len() - 2).all(|len| !is_for_secondaries(&query[..len])));
    }
}

#[test]
fn reloaded_key_replaces_the_old_one() {
    let (old, new) = (key("old", 'A'), key("new", 'B'));
    let primary = Primary::start(secondary(Some(old.clone())), &zone(1, 1, 0));
    let reread = Transfers::new(vec![secondary(Some(new.clone()))]).unwrap();
    assert!(primary.transfers.adopt_keys(&reread));
    assert!(!primary.transfers.adopt_keys(&reread));
    let rcode = |key| primary.ask("shop.test", None, Some(key))[0].header().rcode();
    assert_eq!([rcode(&old), rcode(&new)], [Rcode::NOTAUTH, Rcode::NOERROR]);
}
