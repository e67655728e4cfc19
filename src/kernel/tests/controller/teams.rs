//! Tests that each receiver gets the alarms of its own groups, and counts only for them.

use biplane_kernel::controller::{GroupPage, ReadinessResult, ReadinessTopic};
use biplane_kernel::ledger::{AlarmKind, Audience, Format, Notify, NotifyKind, Severity};
use biplane_model::{NotifyName, ServiceName, TeamName};
use serde_json::Value;

use super::*;

const SETTLED: Duration = Duration::from_secs(20);
const PAY: [&str; 3] = ["bill", "card", "cash"];
const DOCS: [&str; 2] = ["help", "wiki"];

fn of_team(name: &str) -> Audience {
    Audience { teams: [TeamName::new(name).unwrap()].into(), ..Audience::default() }
}

/// Returns a trio with the teams `pay` and `docs`, and the group `shop` without a team.
fn company(mode: Mode, receivers: &[(&str, Audience)]) -> Trio {
    let mut cluster = settings::cluster(mode);
    let service = cluster.services.values().next().unwrap().clone();
    for (team, name) in PAY.map(|it| ("pay", it)).into_iter().chain(DOCS.map(|it| ("docs", it))) {
        let mut own = cluster.groups[&group("shop")].clone();
        (own.services, own.team) =
            (vec![ServiceName::new(name).unwrap()], TeamName::new(team).ok());
        cluster.services.insert(own.services[0].clone(), service.clone());
        settings::add_group(&mut cluster, name, own);
    }
    for (name, audience) in receivers {
        let receiver = Notify {
            kind: NotifyKind::Webhook { url: "http://192.0.2.9/".to_owned() },
            format: name.starts_with("am").then_some(Format::Alertmanager),
            timeout: Duration::from_secs(1),
            alive: None,
            console: None,
            site: None,
            audience: audience.clone(),
        };
        cluster.notify.insert(NotifyName::new(name).unwrap(), receiver);
    }
    let mut trio = Trio::steady_of(cluster);
    trio.run(SETTLED);
    trio
}

fn lose_east(trio: &mut Trio) {
    trio.kill(MemberId(1));
    trio.set_plane("east", false);
    trio.run(SETTLED);
}

/// Returns the changes of alarms that a receiver has got, without reminders.
fn messages(trio: &Trio, receiver: &str) -> Vec<Value> {
    let told = trio.pager.told_whom.borrow();
    let bodies = told
        .iter()
        .filter(|(to, _)| to == receiver)
        .map(|(_, body)| serde_json::from_str::<Value>(body).unwrap());
    let each =
        bodies.flat_map(|body| body["messages"].as_array().cloned().unwrap_or_else(|| vec![body]));
    each.filter(|it| it["id"].is_string() && it["kind"] != "clock").collect()
}

/// Returns `kind subject team` of each alarm that was raised at a receiver.
fn raised(trio: &Trio, receiver: &str) -> Vec<String> {
    let line = |it: Value| {
        ["kind", "subject", "team"].map(|key| it[key].as_str().unwrap_or("-")).join(" ")
    };
    let mut lines: Vec<String> = messages(trio, receiver)
        .into_iter()
        .filter(|it| it["phase"] == "raised")
        .map(line)
        .collect();
    lines.sort();
    lines
}

#[test]
fn lost_site_pages_each_team_once_with_its_own_groups() {
    let wiki = Audience { groups: [group("wiki")].into(), ..Audience::default() };
    let all = Audience::default;
    let receivers = [
        ("pay", of_team("pay")),
        ("wiki", wiki),
        ("platform", all()),
        ("am", all()),
        ("am-docs", of_team("docs")),
    ];
    let mut trio = company(Mode::Ask, &receivers);
    lose_east(&mut trio);
    let texts = |receiver| {
        Vec::from_iter(messages(&trio, receiver).iter().map(|it| it["text"].to_string()))
    };
    assert_eq!(
        texts("pay"),
        ["\"site east is lost: bill, card, cash wait for you (`biplane pending`)\""]
    );
    assert_eq!(texts("wiki"), ["\"site east is lost: wiki waits for you (`biplane pending`)\""]);
    assert_eq!(raised(&trio, "platform"), ["site-lost east -"]);
    assert_eq!(raised(&trio, "am-docs"), ["ask help docs", "ask wiki docs"]);
    let each = ["bill pay", "card pay", "cash pay", "help docs", "shop -", "wiki docs"]
        .map(|it| format!("ask {it}"));
    assert_eq!(
        raised(&trio, "am"),
        [&each[..], &["member-lost a -", "site-lost east -"].map(String::from)].concat()
    );
    assert!(
        trio.view(2).ledger.alarms_kept().notices.is_empty(),
        "notices of other teams do not pile up"
    );

    let page = GroupPage { team: TeamName::new("docs").ok(), ..GroupPage::default() };
    let overview = trio.view(2).overview(trio.now, &page);
    assert_eq!(Vec::from_iter(overview.asks.iter().map(|it| it.ask.group.as_str())), DOCS);
    assert_eq!((overview.counts.groups, overview.teams.len()), (2, 2));
}

#[test]
fn many_failovers_are_merged_only_for_pagers_of_all_groups() {
    let pages = Audience { severity: Some(Severity::Page), ..of_team("pay") };
    let receivers = [
        ("pay", of_team("pay")),
        ("pay-pages", pages),
        ("platform", Audience::default()),
        ("am", Audience::default()),
    ];
    let mut trio = company(Mode::Auto, &receivers);
    trio.set_plane("east", false);
    trio.run(SETTLED);
    assert_eq!(raised(&trio, "pay"), PAY.map(|it| format!("failover {it} pay")));
    assert_eq!(messages(&trio, "pay").len(), 2 * PAY.len(), "each one also ends");
    assert_eq!(raised(&trio, "pay-pages"), [""; 0]);
    assert_eq!(raised(&trio, "platform"), ["failover east to west -"]);
    assert_eq!(raised(&trio, "am").len(), 7);
}

#[test]
fn broken_receiver_counts_only_for_its_groups_and_only_if_no_other_pages() {
    let lacks_receiver = |trio: &Trio, name| {
        let checks = trio.view(2).group_readiness(trio.now, &group(name)).unwrap().checks;
        checks
            .iter()
            .any(|it| it.topic == ReadinessTopic::Alarms && it.result == ReadinessResult::No)
    };
    for (severity, is_alone) in [(Severity::Ticket, true), (Severity::Page, false)] {
        let second = Audience { severity: Some(severity), ..of_team("pay") };
        let mut trio = company(
            Mode::Ask,
            &[("chat", of_team("pay")), ("second", second), ("docs", of_team("docs"))],
        );
        trio.pager.deleted = "chat";
        trio.set_plane("east", false);
        trio.run(SETTLED);
        let alarms = trio.view(2).alarms();
        let broken = alarms.iter().find(|it| it.kind == AlarmKind::Notify).unwrap();
        assert_eq!(broken.team, TeamName::new("pay").ok());
        assert_eq!(["bill", "wiki"].map(|it| lacks_receiver(&trio, it)), [is_alone, false]);
        let is_told = |receiver| raised(&trio, receiver).contains(&"notify chat pay".to_owned());
        assert_eq!(["second", "docs"].map(is_told), [!is_alone, false]);
    }
}
