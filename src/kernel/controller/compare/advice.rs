//! Describes the findings of the plane comparison (evidence that a plane is worse than usual) and
//! advises whether a switchover would help, for `status`, approval requests, dry runs, reports and
//! the alarm.

use biplane_model::{GroupName, PlaneName, Reason, Reasons, ServiceName, reasons};

use super::group::{Gap, GapKind, GroupComparisonState, SourcedFinding, compared_services};
use super::learned::Learned;
use super::shown::{Advice, MeasuredBy};
use crate::controller::alarm::conditions::Conditions;
use crate::insight::{Finding, Signal};
use crate::ledger::{AlarmKind, ApprovalRequest, Cluster, Evidence, Ledger};
use crate::switchover::Switchover;

/// Whether a switchover would help (`None` if unknown), and the explanation.
pub(crate) struct SwitchAdvice(Option<bool>, Reason);

impl SwitchAdvice {
    fn new(helps: Option<bool>, to: &PlaneName, why: &Reason) -> Self {
        let words = match helps {
            Some(true) => reasons::switch_helps,
            Some(false) => reasons::switch_no_help,
            None => reasons::switch_may_help,
        };
        Self(helps, words(to, why))
    }
}

impl From<SwitchAdvice> for Advice {
    fn from(SwitchAdvice(helps, text): SwitchAdvice) -> Self {
        Self { helps, text: text.to_string(), reasons: Reasons::of("text", &text) }
    }
}

/// Returns whether moving the group to its standby plane would help at present. The quorum's
/// verdicts take precedence over the comparison.
pub(crate) fn now(ledger: &Ledger, learned: &Learned, group: &GroupName) -> Option<SwitchAdvice> {
    let config = ledger.config()?;
    let facts = ledger.facts(group, Evidence::Reports)?;
    let to = &facts.target_name;
    let from = config.other_plane(to)?;
    let compared = learned.group(group);
    let found = compared.and_then(|it| it.found());
    // Until a window has passed, the results may be those from before a switchover.
    let mirror = compared.and_then(|it| it.mirror()).filter(|it| it.plane == *to);
    let failing = mirror.filter(|it| !it.failing.is_empty()).map(|it| it.reason(from));
    let setback = ledger.trial(group).filter(|it| it.to == *to && !facts.source.no_way_in);
    let setback = setback.and_then(|_| ledger.unhelpful_trial(group));
    let (helps, why) = match found.map(|it| it.plane.map(|plane| &config.planes[plane].name)) {
        _ if let Some(service) = facts.shared_down => {
            (Some(false), reasons::why_dependency_down(service))
        }
        _ if ledger.sleep(group, to).is_some() => (None, ledger.why_asleep(group, to)?),
        _ if !facts.target.good() => (Some(false), reasons::why_unhealthy(to)),
        _ if facts.source.rehearsed
            || (facts.source.good() && ledger.injecting(group).is_some()) =>
        {
            (Some(false), reasons::why_rehearsed(from))
        }
        _ if let Some(why) = setback.filter(|_| facts.source.down == 0) => (Some(false), why),
        _ if facts.source.out(facts.out_when, facts.policy.degraded_is_out) => {
            (Some(true), reasons::why_only_down(from, to).with_detail(failing.unwrap_or_default()))
        }
        Some(Some(plane)) if plane == from && failing.is_some() => {
            (None, reasons::why_worse_but(plane, &failing))
        }
        _ if let Some(failing) = failing.filter(|_| facts.source.good()) => (Some(false), failing),
        Some(Some(plane)) => (Some(plane == from), reasons::why_only_worse(plane)),
        Some(None) => (Some(false), reasons::why_both_worse()),
        None if !facts.source.good() => {
            (None, reasons::why_uncertain(from, &facts.source.reason()))
        }
        None => {
            let active = config.plane_index(from)?;
            compared.map_or_else(
                || (None, reasons::why_not_compared()),
                |it| without_finding(config, it, active),
            )
        }
    };
    Some(SwitchAdvice::new(helps, to, &why))
}

/// Returns the advice when both planes are healthy and nothing is unusual. Large differences
/// between the planes still count, because their usual difference may have been learned while a
/// plane was degraded.
fn without_finding(
    config: &Cluster,
    compared: &GroupComparisonState,
    active: usize,
) -> (Option<bool>, Reason) {
    let words = |plane| describe_gap(config, &compared.name, compared.gap(plane)?);
    match (words(active), words(1 - active)) {
        (Some(gap), _) => (None, gap),
        (None, Some(gap)) => (Some(false), gap),
        (None, None) if compared.is_learning() => (None, reasons::why_learning()),
        (None, None) => (Some(false), reasons::why_usual()),
    }
}

pub(super) fn describe_gap(config: &Cluster, group: &GroupName, gap: Gap) -> Option<Reason> {
    let subject = subject(config, group, gap.by, gap.service)?;
    let [plane, other] = [gap.plane, 1 - gap.plane].map(|place| &config.planes[place].name);
    Some(match gap.what {
        GapKind::Latency(own, others) => {
            reasons::gap_in_latency(&subject, &own, plane, &others, other)
        }
        GapKind::Failures(failed, all) => reasons::gap_in_failures(&subject, &failed, &all, plane),
    })
}

fn service_at(config: &Cluster, group: &GroupName, place: usize) -> Option<ServiceName> {
    compared_services(config.groups.get(group)?).nth(place).cloned()
}

/// Names what the source `by` measures at service index `place`.
fn subject(config: &Cluster, group: &GroupName, by: MeasuredBy, place: usize) -> Option<Reason> {
    Some(match by {
        MeasuredBy::Gateways => reasons::gateway_traffic(group),
        MeasuredBy::Mirror => reasons::mirror_traffic(group),
        MeasuredBy::Checks | MeasuredBy::Queries => {
            service_at(config, group, place)?.to_string().into()
        }
    })
}

/// Returns the advice for a recorded switchover, based on the facts stored when it began.
pub(crate) fn in_retrospect(switchover: &Switchover) -> Option<Advice> {
    let Switchover { from, to, guards, drill, impact, .. } = switchover;
    let guards = guards.as_ref()?;
    let (helps, why) = match &impact.worse {
        _ if !guards.target_good => (false, reasons::why_unhealthy(to)),
        _ if guards.source_out && drill.is_none() => (true, reasons::why_only_down(from, to)),
        Some(worse) => (worse.plane == *from, worse.finding.clone()),
        // A shift ends the comparison's finding, and its own record compares the planes.
        None if switchover.shift.is_some() => return None,
        None => return Some(SwitchAdvice(None, reasons::switch_no_known_fault(to)).into()),
    };
    Some(SwitchAdvice::new(Some(helps), to, &why).into())
}

/// Returns the additions to an approval request's alarm: the advice and a capacity warning.
pub(crate) fn for_request(
    ledger: &Ledger,
    learned: &Learned,
    ask: &ApprovalRequest,
) -> Vec<Reason> {
    if ask.certifies.is_some() {
        return Vec::new();
    }
    let advice = now(ledger, learned, &ask.group).map(|SwitchAdvice(_, text)| text);
    advice.into_iter().chain(learned.capacity_warning(ledger, &ask.group, &ask.to)).collect()
}

/// Adds an alarm condition for each plane of a group that has a problem of its own. A problem on
/// both planes raises no alarm, since a failover cannot fix it.
pub(crate) fn conditions(ledger: &Ledger, learned: &Learned, all: &mut Conditions) {
    let Some(config) = ledger.config() else { return };
    for (compared, found) in
        learned.groups.iter().flat_map(|it| it.findings().into_iter().map(move |found| (it, found)))
    {
        let Some(plane) = found.plane else { continue };
        let group = &compared.name;
        let plane = &config.planes[plane].name;
        let Some((finding, culprits)) = described(config, group, found) else { continue };
        let advice = now(ledger, learned, group).map(|SwitchAdvice(_, text)| text);
        let text = reasons::plane_worse(group, &finding, &culprits, &advice);
        // A drill gets its own subject, so that acknowledging its alarm hides no real one.
        let (subject, text) = match ledger.injecting(group) {
            Some(drill) => {
                (format!("{group} on {plane} for {drill}"), reasons::during_drill(&drill, &text))
            }
            None => (format!("{group} on {plane}"), text),
        };
        let condition = all.add(AlarmKind::Comparison, &subject, text);
        (condition.group, condition.plane) = (Some(group.clone()), Some(plane.clone()));
    }
}

/// Returns a description of the finding and the services that are its likely cause.
pub(super) fn described(
    config: &Cluster,
    group: &GroupName,
    found: SourcedFinding<'_>,
) -> Option<(Reason, Vec<ServiceName>)> {
    let Finding { service, signal, values, usual, culprits, .. } = found.finding;
    let subject = subject(config, group, found.by, *service)?;
    let culprits = culprits.iter().filter(|_| !found.by.is_of_group());
    let culprits = culprits.filter_map(|it| service_at(config, group, it.service)).collect();
    let words = match (signal, found.plane) {
        (Signal::Latency, Some(_)) => reasons::plane_slow,
        (Signal::Latency, None) => reasons::both_slow,
        (Signal::Failures, Some(_)) => reasons::plane_fails,
        (Signal::Failures, None) => reasons::both_fail,
    };
    let one = found.plane.unwrap_or_default();
    let [plane, other] = [one, 1 - one].map(|place| &config.planes[place].name);
    Some((
        words(&subject, plane, &values[one], other, &values[1 - one], &usual[one], &usual[1 - one]),
        culprits,
    ))
}
