//! Tests of DNS responses while a node may be behind, and of the alarm for a server that has not
//! followed a switchover.
//!
//! `Following` is the state machine that decides what a DNS server serves while its controller may
//! be stale. A *name table* holds the routes behind all DNS names.

use biplane_kernel::ledger::AlarmKind;
use biplane_kernel::zone::{Zone, ZoneSettings};

use super::*;

/// Returns a trio, with its leader and another controller.
fn trio() -> (Trio, MemberId, MemberId) {
    let mut trio = Trio::steady(Mode::Auto);
    trio.run_until("the configuration", Trio::configured);
    let leader = trio.leader().expect("a steady trio has one");
    let other = (1..=3).map(MemberId).find(|id| *id != leader).expect("two others");
    (trio, leader, other)
}

fn serials(view: &View) -> Vec<(String, u32)> {
    view.zones.iter().map(|(origin, zone)| (origin.clone(), zone.serial)).collect()
}

/// Returns the controller's `Following` state after it has learned that no other server has newer
/// zones.
fn settled(trio: &Trio, of: MemberId) -> Following {
    let view = trio.view(of.0);
    let mut following = Following::new(of);
    following.shown(trio.now, &view);
    assert_eq!(following.served().withheld.len(), view.zones.len(), "it may have been away");
    following.answered(trio.now, trio.now, serials(&view));
    assert!(!following.doubts() && following.questions().is_empty());
    assert_eq!(following.served().zones, view.zones);
    following
}

/// Returns a trio whose users have moved to west while the other controller's disk is stuck, with
/// that controller's `Following` state.
fn behind() -> (Trio, MemberId, MemberId, Following) {
    let (mut trio, leader, other) = trio();
    let mut following = settled(&trio, other);
    trio.stalled = Some(other);
    trio.set_plane("east", false);
    trio.run_until("west at the leader", |t| {
        t.view(leader.0).routes[&group("shop")].plane == plane("west") && !t.view(other.0).in_quorum
    });
    following.shown(trio.now, &trio.view(other.0));
    assert!(following.doubts());
    (trio, leader, other, following)
}

#[test]
fn stale_dns_server_follows_or_defers_to_newer_else_serves() {
    let (mut trio, leader, other, mut following) = behind();
    let old = trio.view(other.0);
    let new = trio.view(leader.0);
    assert_eq!(following.questions().len(), 2 * old.zones.len());
    assert_eq!(following.followees().len(), 2);
    // If no other server responds, stale data is better than none.
    following.answered(trio.now, trio.now, []);
    assert_eq!(
        following.served(),
        ServedZones { zones: old.zones.clone(), withheld: Arc::default() }
    );
    assert!(!following.is_current(trio.now));
    following.answered(trio.now, trio.now, serials(&new));
    assert_eq!(following.served().withheld.len(), new.zones.len());
    following.told(leader, &new.names());
    assert_eq!(
        following.served(),
        ServedZones { zones: new.zones.clone(), withheld: Arc::default() }
    );
    assert!(following.is_current(trio.now));
    // An older table changes nothing, and a gateway is not asked for a revision that is already
    // known.
    following.told(leader, &old.names());
    assert_eq!(following.served().zones, new.zones);
    assert_eq!(following.offered(trio.now, new.names().revision), Offer::Known);
    trio.release_disk();
    trio.run_until("it caught up", |t| t.all_on("west") && t.view(other.0).in_quorum);
    following.shown(trio.now, &trio.view(other.0));
    assert!(following.doubts(), "until the others were asked once more");
    following.answered(trio.now, trio.now, serials(&trio.view(leader.0)));
    assert!(!following.doubts());
    assert_eq!(following.served().zones, trio.view(other.0).zones);
}

#[test]
fn restored_server_ignores_routes_from_before_restore() {
    let (trio, leader, other, mut following) = behind();
    let mut restored = trio.view(other.0);
    let old = trio.view(leader.0).names();
    let mut ledger: serde_json::Value =
        serde_json::from_slice(&restored.ledger.to_bytes()).unwrap();
    ledger["ledger"]["revision"] = biplane_model::first_index_of(2).into();
    restored.ledger = Arc::new(Ledger::from_bytes(ledger.to_string().as_bytes()).unwrap());
    following.shown(trio.now, &restored);
    following.told(leader, &old);
    following.relayed(trio.now, &old);
    assert_eq!(following.offered(trio.now, old.revision), Offer::Known);
    assert_eq!(following.served().zones, restored.zones);
    assert!(!following.is_current(trio.now));
}

#[test]
fn server_follows_gateway_relay_when_no_controller_is_reachable() {
    let (trio, leader, _, mut following) = behind();
    let names = trio.view(leader.0).names();
    assert_eq!(following.offered(trio.now, names.revision), Offer::Wanted);
    following.relayed(trio.now, &names);
    assert_eq!(following.served().zones, trio.view(leader.0).zones);
    assert!(following.is_current(trio.now));
    assert!(!following.is_current(trio.now + limits::RELAYED + Duration::from_millis(1)));
    // A server that does not yet know that it is behind tells the gateway to offer again later.
    let mut unaware = settled(&trio, leader);
    assert_eq!(unaware.offered(trio.now, names.revision), Offer::Known);
    assert_eq!(unaware.offered(trio.now, names.revision + 1), Offer::Later);
}

/// The node lacks the new configuration, so it cannot reproduce the other servers' zones.
#[test]
fn after_config_change_server_defers_or_else_serves_newest_routes() {
    let (trio, leader, _, mut following) = behind();
    let new = trio.view(leader.0);
    let mut names = new.names();
    names.config += 1;
    following.told(leader, &names);
    following.answered(trio.now, trio.now, serials(&new));
    assert_eq!(following.served().withheld.len(), new.zones.len());
    following.answered(trio.now, trio.now, []);
    let served = following.served();
    assert!(served.withheld.is_empty());
    let names = |zones: &BTreeMap<String, Arc<Zone>>| {
        zones.values().map(|zone| zone.names.clone()).collect::<Vec<_>>()
    };
    assert_eq!(names(&served.zones), names(&new.zones));
}

/// If both servers have lost the quorum, the one with newer zones keeps serving, regardless of the
/// order of their queries.
#[test]
fn newer_of_two_stale_servers_keeps_serving() {
    let (trio, leader, other, mut older) = behind();
    let mut newer = settled(&trio, leader);
    newer.stuck(trio.now, true);
    for _ in 0..3 {
        let say = |one: &Following| {
            let ServedZones { zones, withheld } = one.served();
            let answers = zones.iter().filter(|(origin, _)| !withheld.contains(*origin));
            answers.map(|(origin, zone)| (origin.clone(), zone.serial)).collect::<Vec<_>>()
        };
        let one = say(&older);
        let two = say(&newer);
        older.answered(trio.now, trio.now, two);
        newer.answered(trio.now, trio.now, one);
        assert!(newer.served().withheld.is_empty());
    }
    assert!(!older.served().withheld.is_empty(), "{other} is behind");
}

#[test]
fn paused_server_checks_peers_first_but_stuck_kernel_keeps_serving() {
    let (trio, leader, _) = trio();
    let mut following = settled(&trio, leader);
    // Simulate a long pause of a server that had a quorum, during which a group was switched.
    let later = trio.now + 2 * limits::IN_TOUCH_WINS;
    following.woke(later);
    assert!(!following.served().withheld.is_empty());
    let newer = serials(&trio.view(leader.0)).into_iter().map(|(origin, it)| (origin, it + 1));
    following.answered(later, later, newer);
    assert!(following.doubts() && !following.served().withheld.is_empty());
    following.woke(trio.now);
    following.answered(trio.now, trio.now, serials(&trio.view(leader.0)));
    assert!(!following.doubts());
    following.stuck(trio.now, true);
    assert!(following.doubts() && following.served().withheld.is_empty());
}

#[test]
fn number_of_zones_queried_is_bounded() {
    for (count, asked) in [(limits::ZONES_ASKED, 64), (limits::ZONES_ASKED + 1, 64)] {
        let mut cluster = settings::cluster(Mode::Ask);
        let zone = cluster.zones.values().next().expect("it has one").clone();
        cluster.zones = (0..count)
            .map(|number| {
                let origin = format!("z{number}.test");
                let zone =
                    ZoneSettings { origin: origin.clone(), names: Vec::new(), ..zone.clone() };
                (origin, zone)
            })
            .collect();
        let mut trio = Trio::of(cluster);
        trio.run_until("the configuration", Trio::configured);
        let mut following = Following::new(MemberId(1));
        following.shown(trio.now, &trio.view(1));
        assert_eq!(following.questions().len(), 2 * asked);
    }
}

#[test]
fn name_table_delta_reproduces_full_table() {
    let (mut trio, leader, _) = trio();
    let first = trio.view(leader.0).names();
    trio.set_plane("east", false);
    trio.run_until("west", |t| t.all_on("west"));
    let second = trio.view(leader.0).names();
    let change = second.since(&first);
    assert!(change.change && change.groups.len() == 1 && !second.change);
    let mut taken = first.clone();
    assert!(taken.take(&change) && !taken.take(&change));
    assert_eq!(taken, second);
    assert!(!taken.take(&first), "never back");
    let other = NameTable { config: second.config + 1, revision: second.revision + 1, ..first };
    assert_eq!(other.since(&second), other, "whole after a change of the settings");
}

/// A switchover is verified once enough servers follow it. A late server is named in the record and
/// in an alarm until it follows.
#[test]
fn late_dns_server_is_recorded_and_alarms_until_it_follows() {
    let (mut trio, leader, other) = trio();
    trio.stalled = Some(other);
    trio.ask(leader.0, switch("shop", Some("west"), SwitchKind::Planned));
    let last = |trio: &Trio| trio.view(leader.0).switchovers().next().expect("there is one");
    trio.run_until("done", |t| last(t).state == "done");
    let name = trio.cluster.name_of(other).expect("a member").to_string();
    assert_eq!(last(&trio).converging, [format!("member {name}")]);
    let alarm = |trio: &Trio| {
        let alarms = trio.view(leader.0).alarms();
        alarms.into_iter().find(|alarm| alarm.kind == AlarmKind::DnsBehind)
    };
    trio.run_until("an alarm", |t| alarm(t).is_some());
    let raised = alarm(&trio).expect("it is there");
    assert_eq!((raised.subject.as_str(), raised.group), (name.as_str(), Some(group("shop"))));
    assert!(raised.text.contains("still sends users of shop to east"), "{}", raised.text);
    trio.run(Duration::from_secs(20));
    assert!(alarm(&trio).is_some(), "it stands as long as its cause");
    trio.release_disk();
    trio.run_until("it has followed", |t| alarm(t).is_none());
}

/// All servers follow within moments, so none is recorded as late.
#[test]
fn server_following_moments_later_is_not_recorded_as_late() {
    let (mut trio, leader, _) = trio();
    trio.ask(leader.0, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run_until("done", |t| t.last_state() == "done");
    let record = trio.view(leader.0).switchovers().next().expect("there is one");
    assert_eq!(record.converging, Vec::<String>::new());
}
