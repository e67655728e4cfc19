//! Tests of how name servers' responses are interpreted.

use tokio::time::sleep;

use super::super::limits;
use super::*;

#[tokio::test]
async fn search_list_is_tried_in_order() {
    let (port, [server]) = servers().await;
    server.reply(|name, _| match name {
        "web.shop.test" => is("192.0.2.1"),
        "web.test" => is("192.0.2.2"),
        "db.shop.test" => Reply::Nothing,
        "db" => is("192.0.2.3"),
        _ => Reply::Error(Rcode::NXDOMAIN),
    });
    let conf = format!("{}search none.test shop.test test\noptions ndots:2\n", nameservers(1));
    let etc = Etc::new("", &conf);
    let names = etc.names(port);
    assert_eq!(found(&names, "web").await, "192.0.2.1");
    assert_eq!(found(&names, "WEB.test").await, "192.0.2.2");
    assert_eq!(found(&names, "web.test.").await, "192.0.2.2");
    assert_eq!(found(&names, "db").await, "192.0.2.3");
    assert_eq!(found(&names, "web.").await, "no: there is no name web.");
    assert_eq!(found(&names, "mail").await, "no: there is no name mail");
    assert_eq!(server.asked_for("mail.none.test"), 1);
}

#[tokio::test]
async fn both_families_are_found_and_aliases_are_followed() {
    let (port, [server]) = servers().await;
    let both: [IpAddr; 4] = ["192.0.2.1", "192.0.2.2", "2001:db8::1", "192.0.2.3"]
        .map(|address| address.parse().expect("an address"));
    server.reply(move |name, _| match name {
        "web.test" => Reply::Addresses(both.to_vec()),
        "alias.test" => Reply::Alias("web.test", both.to_vec()),
        "six.test" => is("2001:db8::6"),
        _ => Reply::Nothing,
    });
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    for name in ["web.test", "alias.test"] {
        assert_eq!(found(&names, name).await, "192.0.2.1 2001:db8::1 192.0.2.2 192.0.2.3");
    }
    assert_eq!(found(&names, "six.test").await, "2001:db8::6");
    assert_eq!(found(&names, "empty.test").await, "no: empty.test has no address");
}

#[tokio::test]
async fn failed_aaaa_query_does_not_affect_ipv4_result() {
    let (port, [server]) = servers().await;
    server.reply(|name, record| match (name, record) {
        ("refused.test", Rtype::AAAA) => Reply::Error(Rcode::REFUSED),
        ("sick.test", Rtype::AAAA) => Reply::Error(Rcode::SERVFAIL),
        ("none.test", Rtype::AAAA) => Reply::Error(Rcode::NXDOMAIN),
        ("dropped.test", Rtype::AAAA) => Reply::Silence,
        ("gone.test", Rtype::AAAA) => Reply::Silence,
        ("gone.test", _) => Reply::Error(Rcode::NXDOMAIN),
        _ => is("192.0.2.1"),
    });
    let etc = Etc::new("", &nameservers(1));
    let names = etc.names(port);
    for name in ["refused.test", "sick.test", "none.test", "dropped.test"] {
        assert_eq!(found(&names, name).await, "192.0.2.1", "{name}");
    }
    assert_eq!(found(&names, "gone.test").await, "no: there is no name gone.test");
}

#[tokio::test]
async fn next_name_server_is_queried_after_error_or_silence() {
    let (port, [first, second]) = servers().await;
    first.reply(|name, _| match name {
        "refused.test" => Reply::Error(Rcode::REFUSED),
        "sick.test" => Reply::Error(Rcode::SERVFAIL),
        "silent.test" => Reply::Silence,
        _ => Reply::Nothing,
    });
    second.reply(|_, _| is("192.0.2.2"));
    let etc = Etc::new("", &nameservers(2));
    let names = etc.names(port);
    for name in ["refused.test", "sick.test", "silent.test"] {
        assert_eq!(found(&names, name).await, "192.0.2.2", "{name}");
    }
    // Nothing listens at the first of these servers.
    let etc = Etc::new("", "nameserver 127.0.0.9\nnameserver 127.0.0.3\n");
    assert_eq!(found(&etc.names(port), "web.test").await, "192.0.2.2");
}

#[tokio::test]
async fn silent_name_server_is_queried_last_until_it_recovers() {
    let (port, [first, second]) = servers().await;
    first.reply(|_, _| Reply::Silence);
    second.reply(|_, _| is("192.0.2.2"));
    let etc = Etc::new("", &nameservers(2));
    let names = etc.names(port);
    assert_eq!(found(&names, "a.test").await, "192.0.2.2");
    sleep(limits::SERVER_TIMEOUT + Duration::from_millis(500)).await;
    let mut spared = 0;
    for name in ["b1.test", "b2.test", "b3.test", "b4.test"] {
        assert_eq!(found(&names, name).await, "192.0.2.2");
        spared += usize::from(first.asked_for(name) == 0);
    }
    assert!(spared > 0, "it was silent, and is asked only when the other one hesitates");
    // The first server may know a name that the second does not.
    second.reply(|_, _| Reply::Error(Rcode::NXDOMAIN));
    first.reply(|_, _| is("192.0.2.1"));
    assert_eq!(found(&names, "c.test").await, "192.0.2.1");
    second.reply(|_, _| is("192.0.2.2"));
    found(&names, "d.test").await;
    assert_eq!(first.asked_for("d.test"), 1, "it answers, and comes first again");
}

#[tokio::test]
async fn only_negative_answer_means_name_does_not_exist() {
    let (port, [first, second]) = servers().await;
    let etc = Etc::new("", &nameservers(2));
    let names = etc.names(port);
    first.reply(|_, _| Reply::Error(Rcode::SERVFAIL));
    second.reply(|_, _| Reply::Error(Rcode::REFUSED));
    let output = found(&names, "a.test").await;
    assert_eq!(output, "unknown: 127.0.0.2 says SERVFAIL, 127.0.0.3 says REFUSED");
    second.reply(|_, _| Reply::Error(Rcode::NXDOMAIN));
    assert_eq!(found(&names, "b.test").await, "no: there is no name b.test");
    first.reply(|_, _| Reply::Silence);
    second.reply(|_, _| Reply::Silence);
    let output = found_within(&names, "c.test", Duration::from_millis(300)).await;
    assert_eq!(output, "unknown: none answered in time");
    let output = found(&names, "c.test").await;
    assert!(output.contains("127.0.0.2 does not answer"), "{output}");
    let output = found(&names, "a..b").await;
    assert_eq!(output, "unknown: it cannot be a name");
    let output = found(&Names::of_servers(&[]), "a.test").await;
    assert_eq!(output, "unknown: there is none");
}

#[tokio::test]
async fn localhost_resolves_without_name_server() {
    let names = Names::of_servers(&[]);
    for name in ["localhost", "LocalHost.", "shop.localhost"] {
        assert_eq!(found(&names, name).await, "127.0.0.1 ::1", "{name}");
    }
    assert_eq!(found(&names, "2001:db8::7").await, "2001:db8::7");
}

#[tokio::test]
async fn stored_addresses_are_used_after_restart_without_name_server() {
    let (port, [server]) = servers().await;
    server.reply(|_, _| is("192.0.2.7"));
    let etc = Etc::new("", &nameservers(1));
    let dir = tempfile::tempdir().unwrap();
    let first = etc.names(port);
    let keeps = tokio::spawn(first.clone().keep_in(dir.path().to_owned()));
    assert_eq!(found(&first, "web.test").await, "192.0.2.7");
    let file = dir.path().join("names");
    while !file.exists() {
        sleep(Duration::from_millis(20)).await;
    }
    keeps.abort();
    server.reply(|_, _| Reply::Silence);
    let next = etc.names(port);
    let keeps = tokio::spawn(next.clone().keep_in(dir.path().to_owned()));
    while next.known().is_empty() {
        sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(found(&next, "web.test").await, "192.0.2.7");
    keeps.abort();
}

#[tokio::test]
async fn rotate_and_no_aaaa_options_are_honoured() {
    let (port, [first, second]) = servers().await;
    for server in [&first, &second] {
        server.reply(
            |_, record| if record == Rtype::A { is("192.0.2.1") } else { is("2001:db8::1") },
        );
    }
    let etc = Etc::new("", &(nameservers(2) + "options rotate no-aaaa timeout:1 attempts:1\n"));
    let names = etc.names(port);
    for name in ["a.test", "b.test", "c.test"] {
        assert_eq!(found(&names, name).await, "192.0.2.1", "no IPv6 address was asked for");
    }
    let asked = |server: &Server| !server.asked.lock().unwrap().is_empty();
    assert!(asked(&first) && asked(&second), "each has its turn");
}
