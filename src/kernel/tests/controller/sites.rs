//! Tests that the loss of a site causes one notification, and so does its return.

use biplane_kernel::ledger::{AlarmKind, Notify, NotifyKind};
use biplane_model::{NotifyName, ServiceName};
use serde_json::Value;

use super::alarms::alarm_of;
use super::*;

const AT_EAST: MemberId = MemberId(1);
const SETTLED: Duration = Duration::from_secs(20);

/// Returns a trio in which `shop` fails over automatically and `api` needs approval. `east_leads`
/// says whether the controller at east is the leader.
fn two_groups(east_leads: bool) -> Trio {
    let mut cluster = settings::cluster(Mode::Auto);
    let service = cluster.services.values().next().unwrap().clone();
    let mut api = cluster.groups[&group("shop")].clone();
    api.services = vec![ServiceName::new("rest").unwrap()];
    api.policy.mode = Mode::Ask;
    cluster.services.insert(api.services[0].clone(), service);
    settings::add_group(&mut cluster, "api", api);
    let console = Some("https://${controller}.biplane.example/".to_owned());
    let kind = NotifyKind::Program {};
    let timeout = Duration::from_secs(1);
    let pager = Notify {
        kind,
        format: None,
        timeout,
        alive: None,
        console,
        site: None,
        audience: Default::default(),
    };
    cluster.notify.insert(NotifyName::new("pager").unwrap(), pager);
    let mut trio = Trio::steady_of(cluster);
    for _ in 0..20 {
        let leader = trio.leader().unwrap();
        if (leader == AT_EAST) == east_leads {
            break;
        }
        trio.kill(leader);
        trio.run(Duration::from_secs(2));
        trio.restart(leader);
        trio.run(Duration::from_secs(2));
    }
    trio.run(SETTLED);
    assert_eq!(trio.leader() == Some(AT_EAST), east_leads);
    trio.pager.told.take();
    trio
}

fn lose_east(trio: &mut Trio) {
    trio.kill(AT_EAST);
    trio.set_plane("east", false);
    trio.run(SETTLED);
}

/// Returns the messages since the last call, except failover notices and clock alarms. A restart in
/// these tests sets the clock back.
fn pages(trio: &Trio) -> Vec<Value> {
    let reported = trio.pager.told.take();
    let all = reported.iter().map(|body| serde_json::from_str::<Value>(body).unwrap());
    all.filter(|message| message["kind"] != "failover" && message["kind"] != "clock").collect()
}

fn heads(pages: &[Value]) -> Vec<String> {
    pages.iter().map(|it| format!("{} {}", it["phase"], it["kind"]).replace('"', "")).collect()
}

#[test]
fn site_loss_and_return_each_send_one_notification() {
    for east_leads in [false, true] {
        let mut trio = two_groups(east_leads);
        lose_east(&mut trio);
        let lost = pages(&trio);
        assert_eq!(heads(&lost), ["raised site-lost"], "{lost:#?}");
        assert_eq!(
            lost[0]["text"],
            "site east is unreachable: shop has moved, api waits for you (`biplane pending`); no answer from controller a; \
             check tcp of rest on east: connection refused"
        );
        let url = lost[0]["url"].as_str().unwrap();
        assert!(
            ["https://b.biplane.example/#/", "https://c.biplane.example/#/"].contains(&url),
            "{url}"
        );
        let open: Vec<AlarmKind> = trio.view(2).alarms().iter().map(|it| it.kind).collect();
        for kind in [AlarmKind::Ask, AlarmKind::MemberLost, AlarmKind::DnsBehind] {
            assert!(open.contains(&kind), "{kind:?} is still listed: {open:?}");
        }
        // Wait past the delay after which a missing standby plane raises an alarm.
        trio.run(limits::STANDBY_AWAY);
        trio.restart(AT_EAST);
        trio.set_plane("east", true);
        trio.run(SETTLED);
        let back = pages(&trio);
        assert_eq!(heads(&back), ["cleared site-lost"]);
        assert!(
            back[0]["text"].as_str().unwrap().starts_with("site east no longer counts as lost")
        );
        assert!(trio.view(2).alarms().iter().all(|it| it.kind == AlarmKind::Clock));
    }
}

#[test]
fn problem_remaining_after_site_returns_gets_own_notification() {
    let mut trio = two_groups(false);
    lose_east(&mut trio);
    pages(&trio);
    trio.restart(AT_EAST);
    trio.run(SETTLED);
    assert_eq!(heads(&pages(&trio)), ["cleared site-lost", "raised ask"]);
    trio.set_plane("east", true);
    trio.run(SETTLED);
    assert_eq!(heads(&pages(&trio)), ["cleared ask"]);
}

#[test]
fn site_alarm_updates_after_approval_and_hides_no_later_failure() {
    let mut trio = two_groups(false);
    lose_east(&mut trio);
    pages(&trio);
    let ask = trio.view(2).asks()[0].id;
    trio.ask_action(2, Action::Answer { ask, approve: true, reason: String::new() });
    trio.run(SETTLED);
    let alarms = trio.view(2).alarms();
    let site = alarms.iter().find(|it| it.kind == AlarmKind::SiteLost).unwrap();
    assert!(site.text.contains(": api, shop have moved;"), "{}", site.text);
    assert_eq!(heads(&pages(&trio)), [""; 0]);
    trio.set_plane("west", false);
    trio.run(SETTLED);
    assert_eq!(heads(&pages(&trio)), ["raised held", "raised held"]);
}

#[test]
fn losing_only_controller_or_plane_is_not_site_loss() {
    let mut trio = two_groups(false);
    trio.kill(AT_EAST);
    trio.run(SETTLED);
    assert_eq!(heads(&pages(&trio)), ["raised member-lost"]);
    trio.restart(AT_EAST);
    trio.run(SETTLED);
    pages(&trio);
    trio.set_plane("east", false);
    trio.run(SETTLED);
    assert_eq!(heads(&pages(&trio)), ["raised ask"]);
    assert_eq!(alarm_of(&trio, AlarmKind::SiteLost), None);
}
