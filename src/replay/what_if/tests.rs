//! Tests of what-if replays with synthetic recordings. `tests/it/cluster/what_if.rs` uses a
//! recording of real processes.
//!
//! A what-if replay feeds the health checks of a controller's journal (the recording) to a
//! simulated cluster with another configuration (the policy).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::Action;
use biplane_kernel::ledger::{Cluster, Mode};
use biplane_model::{
    MemberName, Moment, ProbeFault, ProbeId, ProbeResult, ProbeTimings, ServiceName, WallTime,
};
use biplane_sim::cluster::{OptionalPolicies, Shape, cluster, group, plane};
use biplane_sim::queue::SECOND;
use biplane_sim::world::Scripted;

use super::history::ObservationTime;
use super::operators::{ApprovalResponse, switch};
use super::recording::{Settings, Stretch};
use super::reports::Reported;
use super::*;

/// 2026-12-21T12:03:00Z, when each recording begins.
const START: u64 = 1_797_854_580_000;

const fn at(seconds: u64) -> u64 {
    START + seconds * 1_000
}

fn policy(change: impl FnOnce(&mut Shape)) -> Cluster {
    let mut shape = Shape::default();
    change(&mut shape);
    let mut cluster = cluster(&shape);
    // Fewer heartbeats take less processor time.
    cluster.timing.tick = Duration::from_millis(100);
    cluster.timing.heartbeat = Duration::from_millis(200);
    cluster
}

/// Returns a one-minute recording without moves. `result` gives the latency of `web` by plane and
/// second, or `None` for a refused connection.
fn recorded(config: &Cluster, result: impl Fn(&str, u64) -> Option<u64>) -> Recording {
    let mut stretch = Stretch { from: START, to: at(60), ..Stretch::default() };
    let mut world = Scripted::new(Arc::new(config.clone()), WallTime(START));
    while world.step(3 * SECOND, &|_, _, _| probes::at_once(true)).unwrap() {}
    stretch.history.see(ObservationTime::now(START), world.ledger());
    let web = ServiceName::new("web").unwrap();
    for (name, check) in &config.services[&web].checks {
        for plane in check.targets.keys() {
            let series =
                stretch.probes.entry((web.clone(), name.clone(), plane.clone())).or_default();
            for tenth in 0..600 {
                let took = result(plane.as_str(), tenth / 10);
                let total = Duration::from_millis(took.unwrap_or(0));
                let timings = ProbeTimings { total, ..ProbeTimings::default() };
                let outcome = took.map(drop).ok_or(ProbeFault::Refused);
                let result =
                    ProbeResult { id: ProbeId(tenth), began: Moment::ZERO, outcome, timings };
                series.add(START + tenth * 100 + 50, &result);
            }
        }
    }
    let cluster = Arc::new(config.clone());
    let drilled = BTreeMap::new();
    Recording {
        controller: MemberName::new("east").ok(),
        settings: Settings { cluster, version: 1, text: None, at: START, drilled },
        reconfigured: false,
        stretches: vec![stretch],
        missing: Vec::new(),
    }
}

/// Returns a recording in which east is down from second 10 to second 40.
fn outage(config: &Cluster) -> Recording {
    recorded(config, |plane, second| (plane == "west" || !(10..40).contains(&second)).then_some(1))
}

/// Returns what happens to the first group under `policy`. The recording's own configuration is set
/// to `policy` too, so that `compare` simulates once instead of twice.
fn what_if(recording: &Recording, policy: &Cluster) -> Course {
    let mut recording = recording.clone();
    recording.settings.cluster = Arc::new(policy.clone());
    compare(&recording, policy, None).unwrap().groups.remove(0).what_if
}

/// Returns each move as (second, target, kind).
fn moves(course: &Course) -> Vec<(u64, &str, &str)> {
    course.moves.iter().map(|it| ((it.at.0 - START) / 1_000, it.to.as_str(), it.kind)).collect()
}

fn holds(course: &Course) -> Vec<&str> {
    course.holds.iter().map(|held| held.kind.as_str()).collect()
}

/// Adds an observer's report that `web` was down on east during these seconds.
fn report(recording: &mut Recording, observer: &str, from: u64, to: u64) {
    let mut reported = Reported::default();
    let key = (ServiceName::new("web").unwrap(), plane("east"));
    reported.down.insert(key, [(at(from), at(to))].into_iter().collect());
    recording.stretches[0].reports.insert(MemberName::new(observer).unwrap(), reported);
}

#[test]
fn mode_and_approvals_determine_outage_duration() {
    let recording = outage(&policy(|shape| shape.mode = Mode::Observe));
    let auto = compare(&recording, &policy(|_| {}), None).unwrap();
    let GroupComparison { recorded, what_if: auto, .. } = &auto.groups[0];
    assert_eq!(recorded.without_service_ms, 30_000);
    assert_eq!(*auto, what_if(&recording, &policy(|_| {})), "a second run gives the same");
    assert!(matches!(moves(auto)[..], [(10 | 11, "west", "automatic")]), "{auto:?}");
    assert_eq!(auto.without_service_ms, auto.moves[0].at.0 - at(10));
    let ask = policy(|shape| shape.mode = Mode::Ask);
    let unanswered = what_if(&recording, &ask);
    assert_eq!((unanswered.without_service_ms, holds(&unanswered)), (30_000, vec!["hold_asks"]));
    let approved = compare(&recording, &ask, Some(Duration::from_secs(12))).unwrap();
    let approved = &approved.groups[0].what_if;
    assert!(matches!(moves(approved)[..], [(22 | 23, "west", "approved")]), "{approved:?}");
}

#[test]
fn warns_if_baseline_deviates_from_recording() {
    // Nothing moves in these recordings. That matches the simulation in `observe` mode, but not in
    // `auto` mode, where it fails over.
    for (mode, warnings) in [(Mode::Observe, 0), (Mode::Auto, 1)] {
        let recording = outage(&policy(|shape| shape.mode = mode));
        let comparison =
            compare(&recording, &policy(|shape| shape.mode = Mode::Ask), None).unwrap();
        assert_eq!(comparison.groups[0].baseline.moves.len(), warnings);
        assert_eq!(comparison.warnings.len(), warnings, "{:?}", comparison.warnings);
    }
}

/// The recording is a year long, and simulating all of it would take hours.
#[test]
fn quiet_times_before_and_after_an_incident_are_not_simulated() {
    let failback = policy(|shape| shape.failback = Some(Duration::from_secs(60)));
    let mut recording = outage(&failback);
    let half_a_year = 183 * 24 * 3_600_000;
    (recording.stretches[0].from, recording.stretches[0].to) =
        (START - half_a_year, START + half_a_year);
    let course = what_if(&recording, &failback);
    let wanted =
        matches!(moves(&course)[..], [(10 | 11, "west", _), (100..=102, "east", "failback")]);
    assert!(wanted, "{course:?}");
}

#[test]
fn approval_request_gets_nearest_recorded_response() {
    let ask = policy(|shape| shape.mode = Mode::Ask);
    for (approve, wanted) in [(true, vec![(17, "west", "approved")]), (false, vec![])] {
        let mut recording = outage(&ask);
        let operators = &mut recording.stretches[0].operators;
        operators.answered(&group("shop"), at(11), ApprovalResponse { after: 7_000, approve });
        operators.answered(
            &group("shop"),
            at(50),
            ApprovalResponse { after: 1_000, approve: true },
        );
        assert_eq!(moves(&what_if(&recording, &ask)), wanted);
    }
}

#[test]
fn recorded_freezes_and_manual_switchovers_are_repeated() {
    let freeze = |on| {
        let groups = vec![group("shop")];
        let reason = "release".to_owned();
        Action::Freeze { groups, on, reason, for_ms: None, abort: false }
    };
    let mut recording = outage(&policy(|_| {}));
    let to = |name| switch(&group("shop"), &plane(name), false, None);
    recording.stretches[0].operators.actions = vec![
        (at(2), freeze(true)),
        (at(20), freeze(false)),
        (at(35), to("west")),
        (at(50), to("east")),
    ];
    let course = what_if(&recording, &policy(|_| {}));
    let wanted =
        matches!(moves(&course)[..], [(20..=22, "west", "automatic"), (50, "east", "planned")]);
    assert!(wanted && course.holds[0].why.contains("release"), "{course:?}");
}

#[test]
fn freeze_windows_use_the_recorded_time_of_day() {
    let freezes = Some(Duration::from_secs(25));
    let windows = policy(|shape| {
        shape.arranged = OptionalPolicies { freezes, ..OptionalPolicies::default() }
    });
    let course = what_if(&outage(&policy(|_| {})), &windows);
    assert!(matches!(moves(&course)[..], [(25..=29, "west", "automatic")]), "{course:?}");
    assert_eq!(holds(&course), ["hold_frozen"]);
}

#[test]
fn drill_requirement_uses_recorded_drills() {
    let license = Some(Duration::from_secs(3_600));
    let strict = policy(|shape| {
        shape.arranged = OptionalPolicies { license, ..OptionalPolicies::default() }
    });
    for (minutes_ago, moved) in [(59, 1), (61, 0)] {
        let mut recording = outage(&strict);
        recording.settings.drilled.insert(group("shop"), WallTime(START - minutes_ago * 60_000));
        assert_eq!(what_if(&recording, &strict).moves.len(), moved);
    }
}

#[test]
fn group_starts_on_recorded_plane_and_fails_back_home() {
    let failback = policy(|shape| shape.failback = Some(Duration::from_secs(5)));
    let mut recording = outage(&failback);
    let course = what_if(&recording, &failback);
    assert!(matches!(moves(&course)[..], [_, (45..=47, "east", "failback")]), "{course:?}");
    recording.stretches[0].history.groups.get_mut(&group("shop")).unwrap().start = plane("west");
    assert_eq!(what_if(&recording, &failback), Course::default());
}

#[test]
fn failure_seen_only_by_recording_controller_causes_no_failover() {
    let mut recording = outage(&policy(|_| {}));
    report(&mut recording, "east", 10, 40);
    let alone = compare(&recording, &policy(|_| {}), None);
    assert!(matches!(alone, Err(Error::NoIncident { .. })), "{alone:?}");
    report(&mut recording, "third", 11, 40);
    let confirmed = what_if(&recording, &policy(|_| {}));
    assert!(matches!(moves(&confirmed)[..], [(10 | 11, "west", "automatic")]), "{confirmed:?}");
}

#[test]
fn failure_seen_only_by_other_observers_causes_failover() {
    let mut recording = recorded(&policy(|_| {}), |_, _| Some(1));
    let calm = compare(&recording, &policy(|_| {}), None);
    assert!(matches!(calm, Err(Error::NoIncident { .. })), "{calm:?}");
    report(&mut recording, "west", 10, 40);
    report(&mut recording, "third", 10, 40);
    let course = what_if(&recording, &policy(|_| {}));
    assert!(matches!(moves(&course)[..], [(10 | 11, "west", "automatic")]), "{course:?}");
}

#[test]
fn shorter_timeout_turns_recorded_latency_into_failures() {
    let slow = |plane: &str, second| Some(if plane == "east" && second >= 10 { 150 } else { 1 });
    let recording = recorded(&policy(|_| {}), slow);
    let mut impatient = policy(|_| {});
    assert!(matches!(compare(&recording, &impatient, None), Err(Error::NoIncident { .. })));
    for check in impatient.services.values_mut().flat_map(|service| service.checks.values_mut()) {
        for target in check.targets.values_mut() {
            Arc::make_mut(target).timeout = Duration::from_millis(100);
        }
    }
    let course = what_if(&recording, &impatient);
    assert_eq!((course.without_service_ms, course.moves.len()), (0, 1));
}

#[test]
fn outage_of_both_planes_holds_failover_until_journal_ends() {
    let recording = recorded(&policy(|_| {}), |_, second| (second < 10).then_some(1));
    let comparison = compare(&recording, &policy(|_| {}), None).unwrap();
    let course = &comparison.groups[0].what_if;
    assert!(course.is_cut_short() && comparison.warnings[0].contains("lower bound"));
    assert_eq!((course.without_service_ms, holds(course)), (50_000, vec!["hold_both_down"]));
}

#[test]
fn exclusive_group_waits_for_lease_if_recorded_agents_were_silent() {
    let lease = |seconds| policy(|shape| shape.exclusive = Some(Duration::from_secs(seconds)));
    let mut recording = outage(&lease(10));
    let down =
        |recording: &Recording, seconds| what_if(recording, &lease(seconds)).without_service_ms;
    assert!(down(&recording, 10) < 3_000);
    let track = recording.stretches[0].history.groups.get_mut(&group("shop")).unwrap();
    track.lost_agents.push((plane("east"), at(11)));
    let times = [5, 10].map(|seconds| down(&recording, seconds));
    assert!(matches!(times, [5_000..8_000, 10_000..13_000]), "{times:?}");
}

#[test]
fn rejects_policy_with_other_groups() {
    let error = compare(&outage(&policy(|_| {})), &policy(|shape| shape.two_groups = true), None);
    let wanted = ["group mail is not in the journal", "service web-mail is not in the journal"];
    assert_eq!(error, Err(Error::OtherCluster(wanted.map(str::to_owned).into())));
}
