//! Tests of changing answers, and of name servers that stop responding.

use super::super::limits;
use super::*;

#[tokio::test]
async fn last_known_addresses_are_used_while_no_name_server_answers() {
    let (port, [server]) = servers().await;
    server.reply(|_, _| is("192.0.2.1"));
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    assert_eq!(found(&names, "web.test").await, "192.0.2.1");
    for failing in [Reply::Silence, Reply::Error(Rcode::SERVFAIL)] {
        server.reply(move |_, _| failing.clone());
        tokio::time::sleep(limits::TTL_LEAST + Duration::from_millis(100)).await;
        // A health check has little time, so it must not wait for a server that does not respond.
        for _ in 0..5 {
            let output = found_within(&names, "web.test", Duration::from_millis(500)).await;
            assert_eq!(output, "192.0.2.1");
        }
    }
    let other = found_within(&names, "other.test", Duration::from_millis(500)).await;
    assert!(other.starts_with("unknown: "), "{other}");
    server.reply(|_, _| is("192.0.2.2"));
    until_found(&names, "web.test", "192.0.2.2").await;
}

#[tokio::test]
async fn changed_address_and_removed_name_are_detected() {
    let (port, [server]) = servers().await;
    server.reply(|_, record| if record == Rtype::A { is("192.0.2.1") } else { is("2001:db8::1") });
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    assert_eq!(found(&names, "web.test").await, "192.0.2.1 2001:db8::1");
    // A family without an answer keeps its last address.
    server.reply(|_, record| if record == Rtype::A { is("192.0.2.2") } else { Reply::Silence });
    tokio::time::sleep(limits::TTL_LEAST + Duration::from_millis(100)).await;
    // Even after a long pause, the first caller waits for the new answer.
    assert_eq!(found(&names, "web.test").await, "192.0.2.2 2001:db8::1");
    server.reply(|_, _| Reply::Error(Rcode::NXDOMAIN));
    until_found(&names, "web.test", "no: there is no name web.test").await;
    let endpoint = Endpoint { host: "web.test".to_owned(), port: 80 };
    let last = names.last_addresses(&endpoint).expect("they are remembered");
    assert_eq!(last[0], "192.0.2.2:80".parse::<SocketAddr>().unwrap());
    server.reply(|_, _| is("192.0.2.3"));
    assert_eq!(found(&names, "web.test").await, "192.0.2.3");
}

#[tokio::test]
async fn cached_address_outweighs_nxdomain_while_earlier_server_fails() {
    let (port, [first, second]) = servers().await;
    first.reply(|_, _| is("192.0.2.1"));
    let etc = Etc::new("", &nameservers(2));
    let names = etc.names(port);
    assert_eq!(found(&names, "inside.test").await, "192.0.2.1");
    // The second server is a public one, which does not know internal names.
    for failing in [Reply::Error(Rcode::SERVFAIL), Reply::Silence] {
        first.reply(move |_, _| failing.clone());
        tokio::time::sleep(limits::TTL_LEAST + Duration::from_millis(100)).await;
        assert_eq!(found(&names, "inside.test").await, "192.0.2.1");
    }
    assert!(second.asked_for("inside.test") > 0);
    assert_eq!(found(&names, "new.test").await, "no: there is no name new.test");
}

#[tokio::test]
async fn concurrent_lookups_share_one_query() {
    let (port, [server]) = servers().await;
    server.reply(|_, _| is("192.0.2.1"));
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    let askers: BTreeMap<usize, _> = (0..20)
        .map(|number| {
            let names = names.clone();
            (number, tokio::spawn(async move { found(&names, "long.test").await }))
        })
        .collect();
    for (_, asker) in askers {
        assert_eq!(asker.await.unwrap(), "192.0.2.1");
    }
    assert_eq!(found(&names, "long.test").await, "192.0.2.1");
    assert_eq!(server.asked_for("long.test"), 1);
}

#[tokio::test]
async fn absence_is_cached_only_while_the_name_sleeps() {
    let (port, [server]) = servers().await;
    server.reply(|_, _| Reply::AbsentFor(60));
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    names.set_sleeping(["Web.test"]);
    let began = Instant::now();
    for _ in 0..20 {
        assert_eq!(found(&names, "web.test").await, "no: there is no name web.test");
    }
    let lookups = 1 + began.elapsed().as_secs() / limits::ABSENT_MOST.as_secs();
    assert!(server.asked_for("web.test") as u64 <= lookups);
    server.reply(|_, record| if record == Rtype::A { is("192.0.2.1") } else { Reply::Nothing });
    names.set_sleeping([]);
    assert_eq!(found(&names, "web.test").await, "192.0.2.1");
}

#[tokio::test]
async fn sleeping_name_is_found_when_the_negative_answer_has_expired() {
    let (port, [server]) = servers().await;
    server.reply(|_, _| Reply::AbsentFor(1));
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    names.set_sleeping(["web.test"]);
    assert_eq!(found(&names, "web.test").await, "no: there is no name web.test");
    server.reply(|_, record| if record == Rtype::A { is("192.0.2.1") } else { Reply::Nothing });
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    assert_eq!(found(&names, "web.test").await, "192.0.2.1");
}

#[tokio::test]
async fn absent_name_costs_one_query_and_returns_with_only_ipv6() {
    let (port, [server]) = servers().await;
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    for _ in 0..5 {
        assert_eq!(found(&names, "web.test").await, "no: there is no name web.test");
    }
    let asked = server.asked.lock().unwrap().clone();
    assert!(asked.iter().filter(|(_, record, _)| *record == Rtype::AAAA).count() <= 1, "{asked:?}");
    server.reply(|_, record| if record == Rtype::A { Reply::Nothing } else { is("2001:db8::1") });
    assert_eq!(found(&names, "web.test").await, "2001:db8::1");
}
