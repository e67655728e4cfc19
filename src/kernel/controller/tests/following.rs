//! What DNS answers while a node may be behind, and who is told that a server has not followed.

use super::*;
use crate::ledger::{AlarmKind, WATCHED_SINCE};
use crate::zone::{Zone, ZoneSettings};

/// A trio that knows the newest rules; its leader, and another member.
fn trio() -> (Trio, MemberId, MemberId) {
    let mut trio = Trio::steady(Mode::Auto);
    trio.run_until("the newest rules", |t| t.view(1).ledger.ruleset() >= WATCHED_SINCE);
    let leader = trio.leader().expect("a steady trio has one");
    let other = (1..=3).map(MemberId).find(|id| *id != leader).expect("two others");
    (trio, leader, other)
}

fn serials(view: &View) -> Vec<(String, u32)> {
    view.zones.iter().map(|(origin, zone)| (origin.clone(), zone.serial)).collect()
}

/// What the machine beside this member's kernel makes of what it shows, once it is known that nobody knows better.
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

/// The other member's disk is stuck, and users are on west; what it knows of that.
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
fn a_server_that_is_out_of_touch_follows_defers_to_who_knows_better_and_else_answers() {
    let (mut trio, leader, other, mut following) = behind();
    let (old, new) = (trio.view(other.0), trio.view(leader.0));
    assert_eq!(following.questions().len(), 2 * old.zones.len());
    assert_eq!(following.followees().len(), 2);
    // Nobody answers: what it knows is better than nothing.
    following.answered(trio.now, trio.now, []);
    assert_eq!(following.served(), Served { zones: old.zones.clone(), withheld: Arc::default() });
    assert!(!following.is_current(trio.now));
    following.answered(trio.now, trio.now, serials(&new));
    assert_eq!(following.served().withheld.len(), new.zones.len());
    following.told(leader, &new.names());
    assert_eq!(following.served(), Served { zones: new.zones.clone(), withheld: Arc::default() });
    assert!(following.is_current(trio.now));
    // An older word changes nothing, and a gateway that knows no more is not asked for it.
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
fn a_restored_server_follows_no_controller_and_no_gateway_from_before_the_restore() {
    let (trio, leader, other, mut following) = behind();
    let (mut restored, old) = (trio.view(other.0), trio.view(leader.0).names());
    let mut ledger: serde_json::Value =
        serde_json::from_slice(&restored.ledger.to_bytes()).unwrap();
    ledger["ledger"]["revision"] = crate::domain::first_index_of(2).into();
    restored.ledger = Arc::new(Ledger::from_bytes(ledger.to_string().as_bytes()).unwrap());
    following.shown(trio.now, &restored);
    following.told(leader, &old);
    following.relayed(trio.now, &old);
    assert_eq!(following.offered(trio.now, old.revision), Offer::Known);
    assert_eq!(following.served().zones, restored.zones);
    assert!(!following.is_current(trio.now));
}

#[test]
fn what_a_gateway_tells_is_followed_where_no_controller_is_reached() {
    let (trio, leader, _, mut following) = behind();
    let names = trio.view(leader.0).names();
    assert_eq!(following.offered(trio.now, names.revision), Offer::Wanted);
    following.relayed(trio.now, &names);
    assert_eq!(following.served().zones, trio.view(leader.0).zones);
    assert!(following.is_current(trio.now));
    assert!(!following.is_current(trio.now + limits::RELAYED + Duration::from_millis(1)));
    // Whoever does not know yet that it is out of touch is asked again soon.
    let mut unaware = settled(&trio, leader);
    assert_eq!(unaware.offered(trio.now, names.revision), Offer::Known);
    assert_eq!(unaware.offered(trio.now, names.revision + 1), Offer::Later);
}

/// The other settings are not here, so neither is what the others answer.
#[test]
fn after_a_change_of_the_settings_another_server_goes_first_and_without_one_the_newest_route_counts()
 {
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

/// Two that are both out of touch: the newer one answers, whoever asks whom.
#[test]
fn of_two_servers_that_are_out_of_touch_one_answers() {
    let (trio, leader, other, mut older) = behind();
    let mut newer = settled(&trio, leader);
    newer.stuck(trio.now, true);
    for _ in 0..3 {
        let say = |one: &Following| {
            let Served { zones, withheld } = one.served();
            let answers = zones.iter().filter(|(origin, _)| !withheld.contains(*origin));
            answers.map(|(origin, zone)| (origin.clone(), zone.serial)).collect::<Vec<_>>()
        };
        let (one, two) = (say(&older), say(&newer));
        older.answered(trio.now, trio.now, two);
        newer.answered(trio.now, trio.now, one);
        assert!(newer.served().withheld.is_empty());
    }
    assert!(!older.served().withheld.is_empty(), "{other} is behind");
}

#[test]
fn who_stood_still_looks_at_the_others_first_and_whose_kernel_is_stuck_answers_on() {
    let (trio, leader, _) = trio();
    let mut following = settled(&trio, leader);
    // It was in touch for long, and a group was switched meanwhile.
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
fn so_many_zones_are_asked_about_and_no_further_one() {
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
fn a_change_of_names_leads_to_the_same_table_from_wherever_it_is_taken() {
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

/// Verified is a switch when enough servers show it. Whoever does not is named, and people hear of it until it does.
#[test]
fn a_dns_server_that_has_not_followed_is_in_the_record_and_an_alarm_until_it_does() {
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

/// Everybody shows the route a moment later: nobody is called late.
#[test]
fn who_follows_a_moment_after_the_others_is_not_late() {
    let (mut trio, leader, _) = trio();
    trio.ask(leader.0, switch("shop", Some("west"), SwitchKind::Planned));
    trio.run_until("done", |t| t.last_state() == "done");
    let record = trio.view(leader.0).switchovers().next().expect("there is one");
    assert_eq!(record.converging, Vec::<String>::new());
}
