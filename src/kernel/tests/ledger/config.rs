//! Tests of replacing the configuration: its effects, its refusals and its diff.

use std::sync::Arc;

use biplane_kernel::health::Check;
use biplane_kernel::zone::NameServer;
use biplane_model::{CheckName, Endpoint, ProbeKind, ProbeTarget, TlsProbe};

use super::*;

/// Returns a ledger at the newest ruleset, which supports reconfiguration.
fn book() -> TestLedger {
    let mut book = TestLedger::new();
    book.log(vec![Command::Raise { ruleset: RULESET }]);
    book
}

fn refusal(outcome: Outcome) -> RefusalReason {
    match outcome {
        Outcome::Refused(reason) => reason,
        other => panic!("not refused: {other:?}"),
    }
}

fn check(port: u16) -> Check {
    let target = |host: &str| {
        Arc::new(ProbeTarget {
            endpoint: Endpoint { host: host.to_owned(), port },
            kind: ProbeKind::Tcp,
            timeout: secs(1),
        })
    };
    Check {
        targets: BTreeMap::from([
            (plane("east"), target("10.0.0.1")),
            (plane("west"), target("10.0.0.2")),
        ]),
        interval: secs(1),
        fast_interval: secs(1),
        fall: 3,
        rise: 2,
        slow: None,
        keep_alive: false,
    }
}

#[test]
fn newer_probe_kind_raises_the_required_ruleset() {
    let mut cluster = wider();
    assert_eq!(cluster.needs_ruleset(), 1);
    let service = cluster.services.values_mut().next().expect("it has services");
    let mut newer = check(443);
    let tls = TlsProbe { tls_verify: true, days: 14, ..TlsProbe::default() };
    let target = newer.targets.values_mut().last().expect("it has targets");
    Arc::make_mut(target).kind = ProbeKind::Tls(tls);
    service.checks.insert(CheckName::new("certificate").expect("a name"), newer);
    assert_eq!(cluster.needs_ruleset(), 3, "one target is enough");
}

#[test]
fn new_group_starts_on_its_preferred_plane_and_others_stay() {
    let mut book = book();
    let Outcome::Switchover(moved, _) = book.switch(Kind::Forced, "shop", "west") else { panic!() };
    book.advance(moved, Event::Route);
    let shop = book.epoch("shop");
    let mail = book.epoch("mail");
    let mut new = wider();
    for group in new.groups.values_mut() {
        group.home = plane("west");
    }
    // The change removes no service from the group that is moving, so its switchover does not block
    // the change.
    assert_eq!(book.configure(new), Outcome::Configured(2));
    assert_eq!((book.on("shop").as_str(), book.epoch("shop")), ("west", shop));
    assert_eq!((book.on("mail").as_str(), book.epoch("mail")), ("east", mail));
    assert_eq!(book.on("files"), "west");
    assert_eq!(book.epoch("files").counter, book.ledger.index());
    assert_eq!(book.ledger.revision(), book.ledger.index());
    assert_eq!(book.ledger.group_of(&service("dav")), Some(&group("files")));
}

#[test]
fn recreated_group_gets_a_higher_epoch_and_serial() {
    let mut book = book();
    assert_eq!(book.configure(wider()), Outcome::Configured(2));
    let first = book.epoch("files");
    let serial = book.ledger.serials()["files.test"];
    assert_eq!(book.configure(cluster()), Outcome::Configured(3));
    assert!(!book.ledger.routes().contains_key(&group("files")));
    assert!(!book.ledger.groups().contains_key(&group("files")));
    assert_eq!(book.ledger.group_of(&service("dav")), None);
    assert_eq!(book.configure(wider()), Outcome::Configured(4));
    assert!(book.epoch("files") > first);
    assert!(book.ledger.serials()["files.test"] > serial);
}

#[test]
fn serial_increases_only_for_the_changed_zone() {
    let mut book = book();
    let mut new = cluster();
    new.zones.get_mut("shop.test").expect("it is there").ttl = 7;
    let before = book.ledger.serials().clone();
    book.configure(new);
    let after = book.ledger.serials();
    assert_eq!(after["shop.test"], before["shop.test"] + 1);
    assert_eq!(after["mail.test"], before["mail.test"]);
}

#[test]
fn reconfiguration_invalidates_earlier_health_votes() {
    let mut book = book();
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.configure(wider());
    let applied = book.decide(round, "shop", "west");
    assert_eq!(refused(&applied), [&RefusalReason::QuestionClosed(round)]);
    let old =
        Command::Question { groups: [group("shop")].into(), config: 1, why: Reason::default() };
    assert_eq!(refused(&book.log(vec![old])), [&RefusalReason::OtherConfiguration(1)]);
}

#[test]
fn reports_are_dropped_only_for_services_whose_checks_changed() {
    let mut book = book();
    book.all_report("web=du imap=dd");
    let mut new = cluster();
    let web = new.services.get_mut(&service("web")).expect("it is there");
    web.checks.insert(CheckName::new("port").expect("a good name"), check(80));
    book.configure(new);
    let output = |name: &str| book.ledger.voice(MemberId(1), &service(name), 0, Evidence::Reports);
    assert_eq!(output("web").to_string(), "unknown");
    assert_eq!(output("imap").to_string(), "down");
}

#[test]
fn services_cannot_be_removed_during_their_switchover() {
    let mut book = book();
    let Outcome::Switchover(moving, _) = book.switch(Kind::Planned, "shop", "west") else {
        panic!("it is taken");
    };
    let mut fewer = cluster();
    fewer.services.remove(&service("stats"));
    fewer.groups.get_mut(&group("shop")).expect("it is there").services.truncate(1);
    let busy = RefusalReason::Busy(group("shop"), moving);
    assert_eq!(refusal(book.configure(fewer.clone())), busy);
    book.advance(moving, Event::Abandon);
    assert_eq!(book.configure(fewer), Outcome::Configured(2));
}

/// A renamed group is a new group, which starts on its preferred plane. The users of its DNS names
/// must not move there by accident.
#[test]
fn configuration_that_would_move_users_is_refused() {
    let mut book = book();
    let Outcome::Switchover(moved, _) = book.switch(Kind::Forced, "shop", "west") else { panic!() };
    book.advance(moved, Event::Route);
    let renamed = |home: &str| {
        let mut cluster = cluster();
        let settings = cluster.groups.remove(&group("shop")).expect("it is there");
        cluster.groups.insert(group("store"), Group { home: plane(home), ..settings });
        for name in cluster.zones.values_mut().flat_map(|zone| &mut zone.names) {
            if name.group == group("shop") {
                name.group = group("store");
            }
        }
        cluster
    };
    book.advance(moved, Event::Verify);
    book.advance(moved, Event::Verified);
    let refused = refusal(book.configure(renamed("east")));
    let RefusalReason::WouldMove { from, to, group: by, .. } = &refused else {
        panic!("{refused}")
    };
    assert_eq!((from.as_str(), to.as_str(), by), ("west", "east", &group("store")));
    // Reassigning a DNS name to a group on the other plane is refused.
    let mut given = cluster();
    for name in given.zones.values_mut().flat_map(|zone| &mut zone.names) {
        name.group = group("mail");
    }
    assert!(matches!(refusal(book.configure(given)), RefusalReason::WouldMove { .. }));
    // The change is also refused if it adds the name to a more specific zone, which takes
    // precedence over the parent zone.
    let mut deeper = cluster();
    let mut own = deeper.zones["shop.test"].clone();
    own.names.retain(|name| name.group == group("shop"));
    let name = own.names[0].name.to_string();
    own.origin.clone_from(&name);
    own.names[0].group = group("mail");
    deeper.zones.insert(name, own);
    assert!(matches!(refusal(book.configure(deeper)), RefusalReason::WouldMove { .. }));
    let routed = |to: &str| {
        let upstream = [("east", "10.0.0.1"), ("west", "10.0.0.2")]
            .map(|(name, host)| (plane(name), Endpoint { host: host.to_owned(), port: 80 }));
        let upstream = upstream.into_iter().collect();
        let mut cluster = cluster();
        let route = GatewayRoute {
            group: group(to),
            upstream,
            front_door: None,
            door_check: None,
            more_servers: BTreeMap::new(),
            proxy_protocol: None,
        };
        cluster.routes.insert(service("web"), route);
        cluster
    };
    assert_eq!(book.configure(routed("shop")), Outcome::Configured(2));
    assert!(matches!(refusal(book.configure(routed("mail"))), RefusalReason::WouldMove { .. }));
    // The rename is accepted if the new group starts on the plane that has the users.
    assert_eq!(book.configure(renamed("west")), Outcome::Configured(3));
    assert_eq!(book.on("store"), "west");
}

#[test]
fn stale_reconfiguration_is_refused_and_a_retry_is_idempotent() {
    let mut book = book();
    let old = book.config_command(1, cluster());
    let first = book.config_command(1, wider());
    let again = ConfigCommand { request: key(1, 99), ..first.clone() };
    assert_eq!(book.settle(Command::Reconfigure(first.clone())), Outcome::Configured(2));
    assert_eq!(book.settle(Command::Reconfigure(first)), Outcome::Configured(2), "the same entry");
    assert_eq!(book.settle(Command::Reconfigure(again)), Outcome::Configured(2), "sent again");
    let stale = RefusalReason::StaleConfiguration { base: 1, current: 2 };
    assert_eq!(refusal(book.settle(Command::Reconfigure(old))), stale);
    assert_eq!(book.ledger.config_version(), 2);
}

#[test]
fn change_of_a_fixed_setting_is_refused_and_names_it() {
    type Change = fn(&mut Cluster);
    let change: [(&str, Change); 5] = [
        ("name", |c| c.name = MemberName::new("other").expect("a good name")),
        ("planes", |c| c.planes.swap(0, 1)),
        ("members", |c| c.members.retain(|id, _| id.0 != 3)),
        ("consensus", |c| c.timing.tick = Duration::from_millis(7)),
        ("consensus", |c| c.timing.election_max = secs(9)),
    ];
    let mut book = book();
    for (word, change) in change {
        let mut new = wider();
        change(&mut new);
        let RefusalReason::Fixed(what) = refusal(book.configure(new)) else { panic!("{word}") };
        assert!(what.legacy().contains(word), "{what}");
    }
}

#[test]
fn reconfiguration_ignores_controller_addresses() {
    let mut book = book();
    let mut new = wider();
    for controller in new.members.values_mut() {
        controller.dns_address = Some("other.example:5353".to_owned().try_into().expect("a name"));
    }
    assert_eq!(changes(&cluster(), &new).0, changes(&cluster(), &wider()).0);
    book.configure(new);
    let config = book.ledger.config().expect("configured");
    assert_eq!(config.members, cluster().members);
}

#[test]
fn oldest_configuration_texts_are_dropped_beyond_the_limits() {
    let mut book = book();
    let text = |text: &str| Command::ConfigText { version: 1, text: text.to_owned() };
    book.log(vec![text("first")]);
    assert_eq!(refused(&book.log(vec![text("again")])), [&RefusalReason::OtherConfiguration(1)]);
    assert_eq!(book.ledger.configs()[&1].text, "first");
    let kept = u64::try_from(limits::CONFIGS_KEPT).expect("a small number");
    for version in 2..=kept {
        assert_eq!(book.configure(cluster()), Outcome::Configured(version));
    }
    assert!(book.ledger.configs().contains_key(&1), "exactly as many as are kept");
    book.configure(cluster());
    assert_eq!(
        book.ledger.configs().keys().copied().collect::<Vec<_>>(),
        (2..=kept + 1).collect::<Vec<_>>()
    );
    let large = ConfigCommand {
        text: "#".repeat(limits::CONFIGS_BYTES + 1),
        ..book.config_command(kept + 1, cluster())
    };
    book.settle(Command::Reconfigure(large));
    assert_eq!(book.ledger.configs().keys().copied().collect::<Vec<_>>(), [kept + 2]);
}

#[test]
fn reconfigure_command_is_unknown_below_its_ruleset() {
    let mut book = TestLedger::new();
    let before = book.ledger.configs().len();
    let command = book.config_command(1, wider());
    let applied = book.log(vec![Command::Reconfigure(command)]);
    assert!(matches!(
        applied.as_slice(),
        [Applied::Refused(Refused::Command, RefusalReason::Unknown(_))]
    ));
    book.log(vec![Command::ConfigText { version: 1, text: "x".to_owned() }]);
    assert_eq!((book.ledger.config_version(), book.ledger.configs().len()), (1, before));
}

#[test]
fn diff_lists_file_keys_with_old_and_new_values() {
    let mut new = wider();
    new.groups.remove(&group("mail"));
    new.timing.verify_timeout = secs(9);
    let (found, all) = changes(&cluster(), &new);
    let paths: Vec<&str> = found.iter().map(|change| change.path.as_str()).collect();
    let expected = [
        "groups.files",
        "groups.mail",
        "services.dav",
        "timing.verify_timeout",
        "zones.\"files.test\"",
    ];
    assert_eq!((paths.as_slice(), all), (&expected[..], 5));
    assert!(found[1].is.is_none() && found[0].was.is_none());
    assert_eq!((&found[3].was, &found[3].is), (&Some("5s".into()), &Some("9s".into())));
    assert_eq!(changes(&new, &new), (Vec::new(), 0));
}

#[test]
fn diff_names_the_endpoints_of_a_service_only_if_all_its_checks_move() {
    let moved = |check: &Check| {
        let mut check = check.clone();
        check.targets.values_mut().for_each(|it| Arc::make_mut(it).endpoint.port += 1);
        check
    };
    let usual = check(80);
    let with = |checks: &[(&str, &Check)]| {
        let mut cluster = cluster();
        let named =
            |(name, check): &(&str, &Check)| (CheckName::new(name).unwrap(), (*check).clone());
        cluster.services.get_mut("web").unwrap().checks = checks.iter().map(named).collect();
        cluster
    };
    let (edge, farther) = (moved(&usual), moved(&moved(&usual)));
    let both = with(&[("edge", &edge), ("page", &usual)]);
    for (old, new, path) in [
        (with(&[("page", &usual)]), both.clone(), "checks.edge"),
        (both.clone(), with(&[("page", &usual)]), "checks.edge"),
        (both, with(&[("edge", &farther), ("page", &usual)]), "checks.edge.endpoints"),
        (with(&[("page", &usual)]), with(&[("page", &edge)]), "endpoints"),
    ] {
        let found = changes(&old, &new).0;
        let is_expected = |it: &Change| it.path.starts_with(&format!("services.web.{path}"));
        assert!(!found.is_empty() && found.iter().all(is_expected), "{found:?}");
    }
}

#[test]
fn diff_of_a_list_shows_added_and_removed_elements() {
    type Lists = (&'static [&'static str], &'static [&'static str]);
    let one = |(was, is): Lists| {
        let with = |services: &[&str]| {
            let mut cluster = cluster();
            let services = services.iter().map(|name| service(name)).collect();
            cluster.groups.get_mut("shop").expect("it is there").services = services;
            cluster
        };
        let (mut found, all) = changes(&with(was), &with(is));
        assert_eq!(all, 1, "{was:?} {is:?}");
        let change = found.remove(0);
        assert_eq!(change.path, "groups.shop.services");
        assert_eq!(change.is, Some(is.into()));
        let words = |list: Vec<serde_json::Value>| -> Vec<String> {
            list.iter().filter_map(|one| one.as_str().map(str::to_owned)).collect()
        };
        (words(change.added), words(change.removed))
    };
    assert_eq!(one((&["web"], &["web", "stats"])), (vec!["stats".to_owned()], Vec::new()));
    let swapped = one((&["web", "stats"], &["imap", "stats"]));
    assert_eq!(swapped, (vec!["imap".to_owned()], vec!["web".to_owned()]));
    assert_eq!(one((&["web", "stats"], &["stats", "web"])), (Vec::new(), Vec::new()));
}

#[test]
fn reordering_name_servers_counts_as_a_change() {
    let old = wider();
    let mut new = wider();
    let origin = new.zones.keys().next().expect("there is one").clone();
    let servers = |cluster: &mut Cluster, change: fn(&mut Vec<NameServer>)| {
        change(&mut cluster.zones.get_mut(&origin).expect("it is there").name_servers);
    };
    servers(&mut new, |servers| {
        let server = |name: &str| NameServer { name: name.to_owned(), addresses: Vec::new() };
        servers.extend([server("ns8.test"), server("ns9.test")]);
    });
    assert_eq!(changes(&old, &new).1, 2);
    let mut turned = new.clone();
    servers(&mut turned, |servers| servers.reverse());
    let path = format!("zones.{}", key_as_written(&origin));
    assert_eq!(changes(&new, &turned), (vec![Change { path, ..Change::default() }], 1));
}
