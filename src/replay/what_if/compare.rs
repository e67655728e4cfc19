//! Compares the recording with its simulated rerun, and lists the assumptions behind the result.
//!
//! A what-if replay feeds the health checks of a controller's journal (the recording) to a
//! simulated cluster with another configuration (the policy).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::ledger::{Cluster, changes};
use biplane_model::{GroupName, PlaneName, WallTime, spoken_span, whole_ms};

use super::history::Track;
use super::limits;
use super::recording::{Recording, Stretch};
use super::report::{Comparison, Course, Error, GroupComparison, Moved, Outage};
use super::rerun::rerun;
use super::sight::Sight;
use super::spans::Spans;

/// Maximum number of differences between a policy and the recorded cluster that an error lists.
const MISFITS_SHOWN: usize = 10;

/// Maximum number of groups with their own warning that the simulation deviates from the recording.
/// Further groups are only counted.
const UNEXPLAINED_SHOWN: usize = 5;

/// Milliseconds by which a simulated outage may deviate from the recorded one without a warning. A
/// fifth of the outage is allowed if that is more.
const DEVIATION_MS: u64 = 2_000;

/// Runs the recorded health checks through a simulated cluster with `policy`. With `approve_after`,
/// an operator approves each request after that time. Without it, requests are answered as
/// recorded. The result is deterministic.
///
/// # Errors
/// Fails if the policy is for another cluster, the journal has no incident, or the simulated
/// cluster fails.
pub fn compare(
    recording: &Recording,
    policy: &Cluster,
    approve_after: Option<Duration>,
) -> Result<Comparison, Error> {
    let config = recording.cluster();
    check_fit(config, policy)?;
    let mut groups: BTreeMap<&GroupName, GroupComparison> = BTreeMap::new();
    let mut affected = BTreeSet::new();
    for stretch in &recording.stretches {
        let sight = Sight::of(recording, stretch);
        if [config, policy].iter().all(|it| sight.trouble(stretch, it).is_none()) {
            continue;
        }
        let run = |policy, after| rerun(policy, &recording.settings, (stretch, &sight), after);
        let what_if = run(policy, approve_after.map(whole_ms))?;
        let same = policy == config && approve_after.is_none();
        let baseline = if same { what_if.clone() } else { run(config, None)? };
        for group in config.groups.keys() {
            let tracks = [&stretch.history, &baseline, &what_if].map(|it| it.groups.get(group));
            let [Some(recorded), Some(baseline), Some(what_if)] = tracks else { continue };
            let planes = config.planes.each_ref().map(|plane| &plane.name);
            let down = planes.map(|plane| (plane, sight.down(config, group, plane)));
            let by_policy = |moved: &Moved| matches!(moved.kind, "automatic" | "approved");
            let reacts =
                |track: &&Track| track.moves.iter().any(by_policy) || !track.holds.is_empty();
            if down.iter().any(|(_, down)| !down.is_empty())
                || [recorded, what_if].iter().any(reacts)
            {
                affected.insert(group);
            }
            let courses =
                groups.entry(group).or_insert_with(|| GroupComparison::new(group.clone()));
            extend(&mut courses.recorded, recorded, stretch, &down);
            extend(&mut courses.baseline, baseline, stretch, &down);
            extend(&mut courses.what_if, what_if, stretch, &down);
        }
    }
    let from = WallTime(recording.stretches.first().map_or(0, |first| first.from));
    let to = WallTime(recording.stretches.last().map_or(0, |last| last.to));
    if affected.is_empty() {
        return Err(Error::NoIncident { from, to, missing: recording.missing.clone() });
    }
    let groups: Vec<_> = groups.into_values().filter(|it| affected.contains(&it.group)).collect();
    let (changes, all_changes) = changes(config, policy);
    let controller =
        recording.controller.as_ref().map_or_else(|| "?".to_owned(), ToString::to_string);
    let warnings = warnings(recording, &groups);
    let assumptions = assumptions(&controller, policy, approve_after);
    Ok(Comparison { controller, from, to, changes, all_changes, groups, warnings, assumptions })
}

/// Checks that a policy has the recorded planes and groups, and has no service or health check that
/// the recording lacks.
fn check_fit(recorded: &Cluster, policy: &Cluster) -> Result<(), Error> {
    let mut misfits = Vec::new();
    for plane in policy.planes.iter().filter(|plane| recorded.plane_index(&plane.name).is_none()) {
        misfits.push(format!("plane {} is not in the journal", plane.name));
    }
    for group in policy.groups.keys().filter(|name| !recorded.groups.contains_key(*name)) {
        misfits.push(format!("group {group} is not in the journal"));
    }
    for group in recorded.groups.keys().filter(|name| !policy.groups.contains_key(*name)) {
        misfits.push(format!("group {group} is missing from the policy"));
    }
    for (name, service) in &policy.services {
        let Some(known) = recorded.services.get(name) else {
            misfits.push(format!("service {name} is not in the journal"));
            continue;
        };
        for check in service.checks.keys().filter(|check| !known.checks.contains_key(*check)) {
            misfits.push(format!("check {check} of service {name} is not in the journal"));
        }
    }
    if misfits.len() > MISFITS_SHOWN {
        let more = misfits.split_off(MISFITS_SHOWN).len();
        misfits.push(format!("and {more} more"));
    }
    if misfits.is_empty() { Ok(()) } else { Err(Error::OtherCluster(misfits)) }
}

/// Returns whether the simulation of the recorded policy is too far from the recording to be
/// trusted.
fn deviates(GroupComparison { recorded, baseline, .. }: &GroupComparison) -> bool {
    // Each outage has its own tolerance, so that a long one does not hide the error in another.
    let outages = recorded.outages.iter().chain(&baseline.outages);
    let outages: Spans = outages.map(|it| (it.at.0, it.at.0 + it.ms)).collect();
    let differs = |(from, to): (u64, u64)| {
        let [real, simulated] = [recorded, baseline].map(|course| {
            let rest = &course.outages[course.outages.partition_point(|it| it.at.0 < from)..];
            rest.iter().take_while(|it| it.at.0 < to).map(|it| it.ms).sum::<u64>()
        });
        real.abs_diff(simulated) > DEVIATION_MS.max(real / 5)
    };
    let outages = outages.widened(DEVIATION_MS);
    outages.iter().any(differs)
        || !recorded.moves.iter().map(|it| &it.to).eq(baseline.moves.iter().map(|it| &it.to))
}

/// Appends a group's outages, moves and holds during `stretch`, a part of the journal without a
/// long gap, to `course`. An outage is a time at which the group was routed to a plane that was
/// `down`. The same `down` is used for every policy, so that their results are comparable.
fn extend(course: &mut Course, track: &Track, stretch: &Stretch, down: &[(&PlaneName, Spans); 2]) {
    for (plane, down) in down {
        for (from, to) in track.time_on(plane, stretch.from, stretch.to).and(down).iter() {
            let plane = (*plane).clone();
            let ongoing = to == stretch.to;
            course.without_service_ms += to - from;
            course.outages.push(Outage { at: WallTime(from), ms: to - from, plane, ongoing });
        }
    }
    course.outages.sort_by_key(|outage| outage.at);
    course.moves.extend(track.moves.iter().cloned());
    course.holds.extend(track.holds.iter().cloned());
}

fn warnings(recording: &Recording, groups: &[GroupComparison]) -> Vec<String> {
    let sentence = |text: &String| format!("The journal has a defect: {text}.");
    let mut warnings: Vec<String> = recording.missing.iter().map(sentence).collect();
    for pair in recording.stretches.windows(2) {
        let from = WallTime(pair[0].to);
        let to = WallTime(pair[1].from);
        warnings.push(format!(
            "The journal has no usable inputs from {from} to {to}. That time does not count, and the replay starts again from the recorded state."
        ));
    }
    // A controller also has no quorum during an ordinary leader election. Such interruptions are
    // too short to need a warning.
    let election = whole_ms(2 * recording.cluster().timing.election_max + limits::SHORTEST_HOLD);
    let cut_off = recording.stretches.iter().flat_map(|stretch| stretch.cut_off.iter());
    let cut_off: u64 = cut_off.map(|(from, to)| to - from).filter(|ms| *ms > election).sum();
    if cut_off > 0 {
        warnings.push(format!(
            "This controller was stopped or had no quorum for {}. The journal does not show what the others saw then: replay the journal of another controller too.",
            spoken_span(Duration::from_millis(cut_off))
        ));
    }
    let mut tracks = recording.stretches.iter().flat_map(|stretch| &stretch.history.groups);
    if let Some((group, _)) = tracks.find(|(_, track)| track.stuck) {
        warnings.push(format!(
            "A recorded switchover of {group} got stuck. Its users may have been without service after the route had changed."
        ));
    }
    let unexplained: Vec<_> = groups.iter().filter(|it| deviates(it)).map(|it| &it.group).collect();
    for group in unexplained.iter().take(UNEXPLAINED_SHOWN) {
        warnings.push(format!(
            "The recorded policy gives {group} another result in the simulator than it did. Something else affected the real cluster, such as a slow disk: see --tell. Compare the what-if result with the baseline."
        ));
    }
    if unexplained.len() > UNEXPLAINED_SHOWN {
        warnings.push(format!(
            "The simulator gives another result for {} groups in all: compare `recorded` with `baseline` in the output of --json.",
            unexplained.len()
        ));
    }
    if recording.reconfigured {
        warnings.push(format!(
            "The configuration changed during the journal. The policy is compared with configuration {}, and applies from start to end.",
            recording.settings.version
        ));
    }
    if groups.iter().any(|it| it.recorded.is_cut_short() || it.what_if.is_cut_short()) {
        warnings.push(
            "The journal ends during an outage, so the time without service is a lower bound."
                .to_owned(),
        );
    }
    warnings
}

fn assumptions(controller: &str, policy: &Cluster, approve_after: Option<Duration>) -> Vec<String> {
    let approvals = approve_after.map_or_else(
        || "Approval requests get the recorded answer after the recorded delay. Without one, they stay open: see --approve-after.".to_owned(),
        |after| format!("An operator approves each request after {}.", spoken_span(after)),
    );
    let mut assumptions = vec![
        format!(
            "All observers get the probe results of controller {controller}, except while their own recorded reports contradict them."
        ),
        "The planes fail as recorded, wherever the traffic goes.".to_owned(),
        "A group is without service while its route leads to a plane where a critical service fails its recorded checks. DNS caches add to that.".to_owned(),
        approvals,
        "Manual switches, drills, freezes and drains happen at their recorded times. Cooldowns and budgets start unused.".to_owned(),
        "Network and disks are fast, and every switchover succeeds.".to_owned(),
    ];
    if policy.groups.values().any(|group| group.exclusive.is_some() || !group.hooks.is_empty()) {
        assumptions.push(
            "Hooks and fencing devices succeed at once. Agents stop when asked, except in a failure in which a recorded switchover had to fence without them.".to_owned(),
        );
    }
    assumptions
}
