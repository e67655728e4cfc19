//! Tests of groups that are removed, added again or renamed, and of checks that change.

use std::sync::Arc;

use biplane_kernel::health::Check;
use biplane_kernel::lease::Proof;
use biplane_kernel::policy::{Decision, Hold};
use biplane_kernel::switchover::{Hook, HookProgram};
use biplane_model::{CheckName, Endpoint, ProbeKind, ProbeTarget};

use serde_json::json;

use super::leases::exclusive;
use super::*;

fn book_of(ruleset: u32, cluster: Cluster) -> TestLedger {
    let mut book = TestLedger::empty();
    book.log(vec![Command::Raise { ruleset }, Command::Configure(Box::new(cluster))]);
    book
}

/// Returns a ledger in which `shop` has failed over to west, is in its cooldown, and is frozen.
fn failed_over(ruleset: u32, cluster: Cluster) -> TestLedger {
    let mut book = book_of(ruleset, cluster);
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    book.decide(round, "shop", "west");
    let id = book.last("shop").unwrap();
    for event in [Event::Route, Event::Verify, Event::Verified] {
        assert!(refused(&book.advance(id, event)).is_empty());
    }
    let freeze = book.freeze(true);
    book.settle(freeze);
    let now = book.ledger.wall();
    book.edit_snapshot(|state| state["groups"]["shop"]["drilled"] = json!(now));
    book
}

fn state_of(book: &TestLedger, name: &str) -> GroupState {
    book.ledger.groups()[&group(name)].clone()
}

fn assert_protected_as(now: &GroupState, before: &GroupState) {
    assert!(before.frozen.is_some() && before.changed_at.is_some() && before.drilled.is_some());
    assert_eq!((&now.frozen, &now.frozen_by), (&before.frozen, &before.frozen_by));
    assert_eq!((now.changed_at, &now.automatic), (before.changed_at, &before.automatic));
    assert_eq!((now.drilled, now.switchover), (before.drilled, before.switchover));
}

fn without_shop(mut cluster: Cluster) -> Cluster {
    cluster.groups.remove("shop");
    cluster.zones.remove("shop.test");
    cluster.routes.clear();
    cluster
}

/// Gives `shop` another name, with or without `renamed_from`.
pub(super) fn shop_as(name: &str, declared: bool, mut cluster: Cluster) -> Cluster {
    let settings = cluster.groups.remove("shop").unwrap();
    let renamed_from = declared.then(|| group("shop"));
    cluster.groups.insert(group(name), Group { renamed_from, ..settings });
    cluster.zones.get_mut("shop.test").unwrap().names[0].group = group(name);
    cluster.routes.values_mut().for_each(|route| route.group = group(name));
    cluster
}

#[track_caller]
fn apply(book: &mut TestLedger, cluster: Cluster) {
    let outcome = book.configure(cluster);
    assert!(matches!(outcome, Outcome::Configured(_)), "{outcome:?}");
    assert_eq!(Ledger::from_bytes(&book.ledger.pack()).as_ref(), Ok(&book.ledger));
}

#[track_caller]
fn refusal(book: &mut TestLedger, cluster: Cluster) -> RefusalReason {
    match book.configure(cluster) {
        Outcome::Refused(reason) => reason,
        other => panic!("not refused: {other:?}"),
    }
}

fn dissolve(book: &mut TestLedger) {
    let fence = book.ledger.tenures()[&group("shop")].fence_standing().unwrap().index;
    let proof = FenceProof { fence, proof: Proof::Waited };
    assert!(refused(&book.log(vec![Command::Dissolve { group: group("shop"), proof }])).is_empty());
}

#[test]
fn returning_group_resumes_its_plane_and_protection_at_a_higher_epoch() {
    let mut book = failed_over(RULESET, cluster());
    // A gateway can raise an epoch far above the log index.
    book.edit_snapshot(|state| state["routes"]["shop"]["epoch"] = json!("1.5000"));
    let (before, epoch) = (state_of(&book, "shop"), book.epoch("shop"));
    apply(&mut book, without_shop(cluster()));
    apply(&mut book, cluster());
    assert_eq!((book.on("shop").as_str(), book.epoch("shop")), ("west", epoch.next()));
    assert_protected_as(&state_of(&book, "shop"), &before);
    assert!(testing::removed_groups(&book.ledger).is_empty());
    let mut events = book.ledger.events().kept.iter();
    assert!(events.any(|event| event.text.to_string().contains("shop is back")));
}

#[test]
fn older_ruleset_forgets_a_removed_group_and_refuses_a_rename() {
    let mut book = failed_over(11, cluster());
    let renamed = shop_as("store", true, cluster());
    assert_eq!(refusal(&mut book, renamed), RefusalReason::NeedsRuleset(12));
    let effects = testing::effects_of(&book.ledger, &cluster(), &without_shop(cluster()));
    assert!(effects.notes[0].contains("loses its plane"), "{:?}", effects.notes);
    apply(&mut book, without_shop(cluster()));
    assert!(testing::removed_groups(&book.ledger).is_empty());
    apply(&mut book, cluster());
    assert_eq!(book.on("shop"), "east");
}

#[test]
fn renamed_group_keeps_its_state_and_tokens_and_an_older_file_undoes_the_rename() {
    let mut book = failed_over(RULESET, cluster());
    let create = book.token("bob", token());
    book.settle(create);
    let (before, mut epoch) = (state_of(&book, "shop"), book.epoch("shop"));
    let store = || shop_as("store", true, cluster());
    let steps = [
        ("store", store()),
        ("shop", cluster()),
        ("store", store()),
        ("store", shop_as("store", false, cluster())),
        ("", without_shop(cluster())),
        ("shop", cluster()),
    ];
    for (name, cluster) in steps {
        apply(&mut book, cluster);
        if name.is_empty() {
            continue;
        }
        assert_eq!(book.on(name), "west");
        assert!(book.epoch(name) >= std::mem::replace(&mut epoch, book.epoch(name)));
        assert_protected_as(&state_of(&book, name), &before);
        let tokens = book.ledger.tokens().values();
        assert!(tokens.flat_map(|token| &token.groups).eq([&group(name)]));
    }
    assert_eq!(state_of(&book, "shop").former_names, [group("store")]);
}

#[test]
fn new_group_under_a_former_name_starts_afresh() {
    let mut book = failed_over(RULESET, cluster());
    apply(&mut book, shop_as("store", true, cluster()));
    let mut both = shop_as("store", false, wider());
    both.zones.remove("files.test");
    let files = both.groups.remove("files").unwrap();
    both.groups.insert(group("shop"), Group { home: plane("east"), ..files });
    apply(&mut book, both);
    assert_eq!((book.on("shop").as_str(), state_of(&book, "shop").frozen), ("east", None));
    assert!(state_of(&book, "store").former_names.is_empty());
}

#[test]
fn group_is_not_renamed_during_its_switchover() {
    let mut book = book_of(RULESET, cluster());
    let Outcome::Switchover(id, _) = book.switch(Kind::Planned, "shop", "west") else { panic!() };
    let renamed = || shop_as("store", true, cluster());
    assert!(matches!(refusal(&mut book, renamed()), RefusalReason::RenameHeld(..)));
    book.advance(id, Event::Abandon);
    apply(&mut book, renamed());
}

#[test]
fn group_is_not_renamed_until_its_after_hook_has_ended() {
    let mut hooked = cluster();
    let after = HookProgram { program: vec!["/bin/true".to_owned()], timeout: secs(1) };
    hooked.groups.get_mut("shop").unwrap().hooks.after = Some(after);
    let renamed = || shop_as("store", true, hooked.clone());
    let mut book = failed_over(RULESET, hooked.clone());
    assert!(matches!(refusal(&mut book, renamed()), RefusalReason::RenameHeld(..)));

    let mut unhooked = book.clone();
    apply(&mut unhooked, cluster());
    apply(&mut unhooked, shop_as("store", true, cluster()));

    let text = Reason::default();
    let receipt = HookReceipt { hook: Hook::After, passed: true, text, lag_ms: None, fence: None };
    book.log(vec![Command::HookEnded { switchover: book.last("shop").unwrap(), receipt }]);
    apply(&mut book, renamed());
}

#[test]
fn outage_continues_across_a_rename() {
    let mut book = book_of(RULESET, cluster());
    book.all_report("web=dd");
    book.pass(secs(10));
    apply(&mut book, shop_as("store", true, cluster()));
    book.pass(secs(10));
    book.all_report("web=uu");
    let outages = book.ledger.outages().map(|it| (it.group, it.end.map(|end| end.result)));
    assert_eq!(outages.collect::<Vec<_>>(), [(group("store"), Some(OutageResult::Recovered))]);
    let month = book.ledger.months().values().next().unwrap();
    assert_eq!((month.outages, month.with_failover_ms), (1, Some(20_000)));
}

#[test]
fn critical_service_moves_between_exclusive_groups_only_on_one_plane() {
    // The exclusive group `shop` is on east, and has `web` and `imap`.
    let mut joined = exclusive();
    joined.groups.remove("mail");
    joined.zones.remove("mail.test");
    let mut split = joined.clone();
    joined.groups.get_mut("shop").unwrap().services.push(service("imap"));
    let mut with_mail = |home: &str, services: [&[&str]; 2]| {
        let [of_shop, of_mail] = services.map(|names| settings(names).services);
        let shop = Group { services: of_shop, ..split.groups["shop"].clone() };
        let mail = Group { services: of_mail, home: plane(home), ..shop.clone() };
        split.groups = [(group("shop"), shop), (group("mail"), mail)].into();
        split.clone()
    };
    let (apart, swapped): ([&[&str]; 2], [&[&str]; 2]) =
        ([&["web"], &["imap"]], [&["imap"], &["web"]]);
    let would_move = |book: &mut TestLedger, cluster| {
        assert!(matches!(refusal(book, cluster), RefusalReason::WouldMove { .. }));
    };
    let mut book = book_of(RULESET, joined.clone());
    would_move(&mut book, with_mail("west", apart));
    apply(&mut book, with_mail("east", apart));
    apply(&mut book, with_mail("east", swapped));

    let mut book = book_of(RULESET, with_mail("west", apart));
    would_move(&mut book, with_mail("west", swapped));
    would_move(&mut book, joined);
    apply(&mut book, with_mail("east", apart));
}

#[test]
fn exclusive_group_resumes_its_plane_and_is_renamed_only_after_its_service_has_stopped() {
    let with_home = |home: &str| {
        let mut cluster = exclusive();
        cluster.groups.get_mut("shop").unwrap().home = plane(home);
        cluster
    };
    let mut book = book_of(RULESET, with_home("west"));
    apply(&mut book, with_home("east"));
    let renamed = || shop_as("store", true, with_home("east"));
    assert_eq!(refusal(&mut book, renamed()), RefusalReason::RenameExclusive(group("shop")));
    for (name, cluster) in [("shop", with_home("east")), ("store", renamed())] {
        let epoch = book.epoch("shop");
        apply(&mut book, without_shop(exclusive()));
        assert_eq!(refusal(&mut book, cluster.clone()), RefusalReason::StillFenced(group("shop")));
        dissolve(&mut book);
        // Without `renamed_from`, a group on east would start on the old data.
        let mut unrelated = shop_as("other", false, with_home("east"));
        unrelated.zones.remove("shop.test");
        assert!(matches!(refusal(&mut book, unrelated), RefusalReason::WouldMove { .. }));
        apply(&mut book, cluster);
        let lease = book.ledger.tenure(&group(name)).unwrap();
        assert_eq!(lease.active(), Some((&plane("west"), book.epoch(name))));
        assert!(book.epoch(name) > epoch);
    }
}

#[test]
fn group_becomes_exclusive_with_a_service_that_it_took_from_a_removed_group() {
    let mut on_west = exclusive();
    on_west.groups.get_mut("shop").unwrap().home = plane("west");
    let terms = on_west.groups["shop"].exclusive;
    let mut book = book_of(RULESET, on_west);
    let mut merged = without_shop(cluster());
    merged.groups.get_mut("mail").unwrap().services.push(service("web"));
    apply(&mut book, merged.clone());
    dissolve(&mut book);
    merged.groups.get_mut("mail").unwrap().exclusive = terms;
    apply(&mut book, merged);
    assert_eq!(book.on("mail"), "east");
}

#[test]
fn new_group_cannot_move_dns_name_of_removed_group_to_another_plane() {
    let mut book = failed_over(RULESET, cluster());
    apply(&mut book, without_shop(cluster()));
    let mut other = shop_as("store", false, cluster());
    assert!(matches!(refusal(&mut book, other.clone()), RefusalReason::WouldMove { .. }));
    other.groups.get_mut("store").unwrap().home = plane("west");
    apply(&mut book, other);
}

#[test]
fn oldest_removed_groups_are_forgotten_but_never_those_of_the_last_change() {
    let with = |prefix: &str, count: usize| {
        let mut cluster = cluster();
        let names = (0..count).map(|nth| group(&format!("{prefix}{nth}")));
        cluster.groups.extend(names.map(|name| (name, settings(&[]))));
        cluster
    };
    let mut book = book_of(RULESET, with("a", 2));
    let remembered = |book: &TestLedger| testing::removed_groups(&book.ledger).len();
    book.configure(with("b", limits::REMOVED_GROUPS_KEPT + 1));
    assert_eq!(remembered(&book), 2);
    let events = book.ledger.events().kept.len();
    book.configure(with("c", 1));
    assert_eq!(remembered(&book), limits::REMOVED_GROUPS_KEPT + 1);
    assert!(!testing::removed_groups(&book.ledger).contains("a0"));
    assert_eq!(book.ledger.events().kept.len(), events + limits::GROUP_CHANGES_TOLD + 2);
    book.configure(cluster());
    assert_eq!(remembered(&book), limits::REMOVED_GROUPS_KEPT);
    assert!(testing::removed_groups(&book.ledger).contains("c0"));
}

#[test]
fn effects_list_everything_that_ends() {
    let mut full = asking();
    full.groups.get_mut("shop").unwrap().policy.mode = Mode::Auto;
    let upstream = ["east", "west"].map(|at| (plane(at), endpoint(80))).into();
    let (front_door, door_check, proxy_protocol) = (None, None, None);
    let route = GatewayRoute {
        group: group("shop"),
        upstream,
        more_servers: Default::default(),
        front_door,
        door_check,
        proxy_protocol,
    };
    full.routes.insert(service("web"), route);
    let book = failed_over(RULESET, full.clone());
    let removals = |new: &Cluster| testing::effects_of(&book.ledger, &full, new).removals;
    let wanted = [
        "group shop: on west at epoch 1.2; the group is frozen: release; in its cooldown; drilled",
        "route web: its gateways and drivers stay on west at epoch 1.2",
        "zone shop.test",
        "DNS name www.shop.test",
        "receiver pager: no receiver is left",
    ];
    let found = removals(&without_shop(cluster()));
    assert_eq!(found.len(), wanted.len(), "{found:#?}");
    assert!(found.iter().zip(wanted).all(|(line, start)| line.starts_with(start)), "{found:#?}");
    assert_eq!(removals(&shop_as("store", true, full.clone())), Vec::<String>::new());
    let undeclared =
        testing::effects_of(&book.ledger, &full, &shop_as("store", false, full.clone()));
    assert!(undeclared.removals[1].starts_with("epoch 1.2 of group shop on route web"));
    assert!(undeclared.notes[1].ends_with("write renamed_from = \"shop\""));
}

#[test]
fn two_person_rule_and_drill_requirement_count_as_removals() {
    let mut strict = cluster();
    let shop = strict.groups.get_mut("shop").unwrap();
    (shop.two_persons, shop.policy.license) = (true, Some(secs(86_400)));
    let book = book_of(RULESET, strict.clone());
    let removals = |new: &Cluster| testing::effects_of(&book.ledger, &strict, new).removals;
    let wanted = [
        "the two-person rule of group store (`two_persons`)",
        "the drill requirement of group store",
    ];
    assert_eq!(removals(&shop_as("store", true, cluster())), wanted);
    assert!(removals(&strict).is_empty());
}

#[test]
fn change_of_a_team_and_end_of_pages_count_as_removals() {
    let with = |team: &str, severity| {
        let mut config = cluster();
        config.groups.get_mut("shop").unwrap().team = biplane_model::TeamName::new(team).ok();
        let receiver = Notify {
            kind: NotifyKind::Webhook { url: "http://192.0.2.9/".to_owned() },
            format: None,
            timeout: secs(1),
            alive: None,
            console: None,
            site: None,
            audience: Audience { severity, ..Default::default() },
        };
        config.notify.insert(NotifyName::new("pager").unwrap(), receiver);
        config
    };
    let (old, new) = (with("pay", None), with("pya", Some(Severity::Ticket)));
    let mut removals =
        testing::effects_of(&book_of(RULESET, old.clone()).ledger, &old, &new).removals;
    removals.sort();
    let wanted = [
        "the ownership of group shop by team pay (`team`)",
        "the pages of receiver pager (`severity`)",
    ];
    assert_eq!(removals, wanted);
}

#[test]
fn end_of_automatic_failover_counts_as_a_removal() {
    let book = book_of(RULESET, cluster());
    let mut lax = cluster();
    lax.groups.get_mut("shop").unwrap().policy.mode = Mode::Ask;
    lax.services.get_mut("imap").unwrap().critical = false;
    let wanted = [
        "the automatic failover of group shop (`mode`)",
        "the failover when service imap fails (`critical`)",
    ];
    assert_eq!(testing::effects_of(&book.ledger, &cluster(), &lax).removals, wanted);
}

#[test]
fn failover_that_the_change_causes_counts_as_a_removal() {
    let with = |edit: fn(&mut Group)| {
        let mut cluster = checking(80);
        edit(cluster.groups.get_mut("shop").unwrap());
        cluster
    };
    let plain = checking(80);
    let strict = with(|shop| shop.policy.degraded_is_out = true);
    let tolerant = with(|shop| shop.out_when = OutWhen::AtLeast(2));
    let asks = with(|shop| shop.policy.mode = Mode::Ask);
    let strict_with_typo = Cluster { services: checking(8).services, ..strict.clone() };
    for (old, output, new, fails_over) in [
        (&plain, "web=gu", &strict, true),
        (&tolerant, "web=du", &plain, true),
        (&asks, "web=du", &plain, true),
        (&asks, "web=ud", &strict, false),
        (&plain, "web=gu", &strict_with_typo, false),
    ] {
        let mut book = book_of(RULESET, old.clone());
        book.all_report(output);
        let listed = |book: &TestLedger| {
            let removals =
                testing::effects_of(&book.ledger, book.ledger.config().unwrap(), new).removals;
            removals.iter().any(|line| line.starts_with("the use of east by group shop"))
        };
        assert_eq!(listed(&book), fails_over, "{output}");
        apply(&mut book, new.clone());
        assert_eq!(decision_after(&mut book, output) == Decision::Switch, fails_over, "{output}");
        assert!(!listed(&book), "{output}: the same file causes nothing a second time");
    }
}

#[test]
fn effects_announce_a_failback_that_the_change_causes() {
    let with_home = |home: &str| {
        let mut cluster = cluster();
        let shop = cluster.groups.get_mut("shop").unwrap();
        (shop.home, shop.policy.failback) = (plane(home), Some(secs(60)));
        cluster
    };
    let announced = |book: &TestLedger, new: Cluster| {
        let notes = testing::effects_of(&book.ledger, book.ledger.config().unwrap(), &new).notes;
        notes.iter().any(|note| note.starts_with("group shop will fail back to"))
    };
    let unmoved = book_of(RULESET, with_home("east"));
    assert!(!announced(&unmoved, with_home("west")));
    let mut book = failed_over(RULESET, cluster());
    assert!(announced(&book, with_home("east")) && !announced(&book, with_home("west")));
    apply(&mut book, with_home("west"));
    assert!(announced(&book, with_home("east")));
    apply(&mut book, with_home("east"));
    assert!(!announced(&book, with_home("east")));
    apply(&mut book, without_shop(cluster()));
    assert!(announced(&book, with_home("east")));
}

#[test]
fn rename_is_listed_as_a_change_of_name() {
    let book = book_of(RULESET, cluster());
    let (changes, _) =
        testing::changes_to(&book.ledger, &cluster(), &shop_as("store", true, cluster()));
    let of_groups = changes.iter().filter(|it| it.path.starts_with("groups."));
    let found: Vec<_> = of_groups.map(|it| (it.path.as_str(), it.is.clone())).collect();
    let wanted =
        [("groups.shop", Some("store".into())), ("groups.store.renamed_from", Some("shop".into()))];
    assert_eq!(found, wanted);
}

fn endpoint(port: u16) -> Endpoint {
    Endpoint { host: "10.0.0.1".to_owned(), port }
}

/// Returns [`cluster`] with a check of `web` that has this port on east.
pub(super) fn checking(port: u16) -> Cluster {
    let target = |port| {
        Arc::new(ProbeTarget { endpoint: endpoint(port), kind: ProbeKind::Tcp, timeout: secs(1) })
    };
    let check = Check {
        targets: [(plane("east"), target(port)), (plane("west"), target(81))].into(),
        interval: secs(1),
        fast_interval: secs(1),
        fall: 3,
        rise: 2,
        slow: None,
        keep_alive: false,
    };
    let mut cluster = cluster();
    cluster.services.get_mut("web").unwrap().checks.insert(CheckName::new("port").unwrap(), check);
    cluster
}

fn decision_after(book: &mut TestLedger, output: &str) -> Decision {
    book.all_report(output);
    book.ledger.decision(&group("shop"), Evidence::Reports).unwrap()
}

#[test]
fn changed_check_causes_no_failover_until_it_has_passed() {
    let mut book = book_of(RULESET, checking(80));
    book.all_report("web=uu");
    let held = vec![Hold::Unproven(service("web"))];
    // The service is already down at the second typo, but only because of the first.
    for typo in [8, 9] {
        apply(&mut book, checking(typo));
        assert_eq!(decision_after(&mut book, "web=du"), Decision::Hold(held.clone()));
    }
    let round = book.ask("shop");
    book.all_vote(round, "web=du");
    assert_eq!(refused(&book.decide(round, "shop", "west")), [&RefusalReason::Held(held)]);
    apply(&mut book, checking(8080));
    assert_eq!(decision_after(&mut book, "web=uu"), Decision::Stay);
    assert!(!testing::has_unproven_checks(&book.ledger));
    assert_eq!(decision_after(&mut book, "web=du"), Decision::Switch);
}

#[test]
fn failure_counts_if_the_change_cannot_have_caused_it() {
    let mut slower = checking(80);
    slower.services.get_mut("web").unwrap().checks.values_mut().for_each(|check| check.fall = 5);
    let mut second = checking(80);
    second.services.get_mut("stats").unwrap().critical = true;
    for (ruleset, before, new) in [
        (RULESET, "web=du", checking(8)),
        (RULESET, "web=uu", slower),
        (RULESET, "web=uu stats=du", second),
        (11, "web=uu", checking(8)),
    ] {
        let mut book = book_of(ruleset, checking(80));
        book.all_report(before);
        apply(&mut book, new);
        assert_eq!(decision_after(&mut book, "web=du stats=du"), Decision::Switch, "{before}");
    }
}

#[test]
fn failing_service_that_becomes_critical_causes_no_failover() {
    let mut book = book_of(RULESET, cluster());
    book.all_report("web=uu stats=du");
    let mut new = cluster();
    new.services.get_mut("stats").unwrap().critical = true;
    apply(&mut book, new);
    let held = Decision::Hold(vec![Hold::Unproven(service("stats"))]);
    assert_eq!(decision_after(&mut book, "web=uu stats=du"), held);
}

#[test]
fn file_has_former_members_only_if_it_names_controllers_that_have_left() {
    let with_ids = |ids: [u64; 3]| {
        let mut cluster = cluster();
        let controllers = cluster.members.values().zip(ids);
        let controllers =
            controllers.map(|(it, id)| (MemberId(id), Member { id: MemberId(id), ..it.clone() }));
        cluster.members = controllers.collect();
        cluster
    };
    let mut book = book_of(RULESET, with_ids([1, 2, 5]));
    assert!(!book.ledger.has_former_members(&with_ids([1, 2, 3])), "nobody was replaced");
    book.edit_snapshot(|state| state["generation"] = json!(2));
    assert!(book.ledger.has_former_members(&with_ids([1, 2, 3])));
    for ids in [[1, 2, 5], [1, 2, 6], [2, 1, 3]] {
        assert!(!book.ledger.has_former_members(&with_ids(ids)), "{ids:?}");
    }
}
