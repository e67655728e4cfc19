//! Drill plans, reports and alarm texts for operators. The ledger itself advances the drills.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_model::{
    DrillId, GroupName, PlaneName, Reason, Reasons, SwitchoverId, Verdict, reasons,
};
use serde::{Deserialize, Serialize};

use crate::controller::switchover::plan::waking_warning;
use crate::controller::{Context, DrillRequest, SwitchoverRecord, View};
use crate::drill::{Drill, DrillKind, State};
use crate::ledger::{Group, Ledger, Mode, awaited_row};
use crate::switchover::Switchover;

/// The plan of a drill, if it were started at this moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DrillPlan {
    /// The name of the group.
    pub group: GroupName,
    /// The kind of drill.
    pub kind: DrillKind,
    /// The group's active plane, to which the drill would return it.
    pub home: PlaneName,
    /// The plane to which the drill would move the group.
    pub to: PlaneName,
    /// The steps, in order.
    pub steps: Vec<String>,
    /// The reasons why the drill could not start. Empty if it could.
    pub obstacles: Vec<String>,
    /// Problems that would not prevent the drill, but should be known beforehand.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The structured form of `obstacles`.
    #[serde(default, skip_serializing_if = "Reasons::is_empty")]
    pub reasons: Reasons,
}

/// A drill with the records of its switchovers: `GET /v1/drills/{id}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct DrillReport {
    /// The drill.
    #[serde(flatten)]
    pub drill: Drill,
    /// The action that the drill is waiting for, with instructions. Absent if it only waits for
    /// time to pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// A warning that the other plane may not be able to carry the load. Present only for a running
    /// drill or the newest dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity_warning: Option<String>,
    /// While the group is on the other plane: the milliseconds until it is switched back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_ms: Option<u64>,
    /// The switchover to the other plane, as long as its record is retained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub there: Option<SwitchoverRecord>,
    /// The last switchover back, as long as its record is retained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home_again: Option<SwitchoverRecord>,
    /// The unrelated switchover that interrupted the drill, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instead: Option<SwitchoverRecord>,
}

/// Returns an alarm text for each group whose drill requirement (licence) has expired, that had no
/// successful drill within `goals.drill`, or whose last scheduled drill failed.
pub(crate) fn overdue_drills(cx: &Context) -> Vec<(GroupName, Reason)> {
    let Some(config) = cx.ledger.config() else { return Vec::new() };
    let wall = cx.wall_now();
    let regular = failed_by_schedule(&cx.ledger);
    let words = |(name, group): (&GroupName, &Group)| {
        let requirement = group.policy.license.filter(|_| group.policy.mode == Mode::Auto);
        let text =
            if let Some(requirement) = requirement.filter(|_| !cx.ledger.licensed_at(name, wall)) {
                let within = requirement;
                reasons::drill_license_expired(&name, &within)
            } else if let Some(goal) =
                config.goals.drill.filter(|_| !cx.ledger.drilled_lately(name, wall))
            {
                let within = goal;
                reasons::drill_overdue(&name, &within)
            } else {
                let Drill { id, verdict, why, .. } = regular.get(name)?.as_ref();
                let verdict = verdict.map_or("not over", Verdict::as_str);
                reasons::scheduled_drill_failed(&id, &verdict, &why, &name)
            };
        Some((name.clone(), text))
    };
    config.groups.iter().filter_map(words).collect()
}

/// Returns each group's last failed or refused scheduled drill, unless a drill has succeeded since.
fn failed_by_schedule(ledger: &Ledger) -> BTreeMap<&GroupName, &Arc<Drill>> {
    let mut last = BTreeMap::new();
    for drill in ledger.drills().kept.values() {
        match drill.verdict {
            Some(Verdict::Failed | Verdict::Refused) if drill.scheduled.is_some() => {
                last.insert(&drill.group, drill);
            }
            Some(Verdict::Succeeded) if drill.kind != DrillKind::DryRun => {
                last.remove(&drill.group);
            }
            _ => {}
        }
    }
    last
}

/// Returns an alarm text for each group that a drill moved and did not bring back, until the group
/// is moved again.
pub(crate) fn left_away(ledger: &Ledger) -> Vec<(GroupName, Reason)> {
    let mut newest = BTreeMap::new();
    for drill in ledger.drills().kept.values().filter(|drill| drill.away.is_some()) {
        newest.insert(&drill.group, drill);
    }
    let is_away = |drill: &&Arc<Drill>| {
        let route = ledger.routes().get(&drill.group);
        let there = route.is_some_and(|route| route.plane == drill.to);
        // Find the last switchover that changed the route; later attempts that did not are ignored.
        let made = |s: &&Arc<Switchover>| {
            let until = route.map(|route| route.epoch);
            s.group == drill.group && s.epoch.is_some() && s.epoch <= until
        };
        let by = ledger.switchovers().values().rev().find(made);
        drill.state == State::Ended && there && by.is_none_or(|by| by.drill == Some(drill.id))
    };
    let words = |drill: &Arc<Drill>| {
        let Drill { id, group, home, to, .. } = drill.as_ref();
        let text = reasons::drill_left_group_away(&id, &group, &to, &home);
        (group.clone(), text)
    };
    newest.into_values().filter(is_away).map(words).collect()
}

impl View {
    /// Returns the plan of a drill started at this moment, or `None` for an unknown group.
    pub fn plan_of(&self, request: &DrillRequest) -> Option<DrillPlan> {
        let DrillRequest { ref group, kind, goal_ms, stay_ms, ref overrides, fault, .. } = *request;
        let fault = self.ledger.fault_of(group, kind, fault, goal_ms);
        let home = self.ledger.routes().get(group)?.plane.clone();
        let other = self.ledger.config()?.other_plane(&home)?.clone();
        let to = if kind == DrillKind::Controllers { home.clone() } else { other };
        let mut steps = match kind {
            DrillKind::Switch => vec![
                format!("switch {group} to {to}, with every precheck of a planned switchover"),
                format!(
                    "keep it there for the length of the drill, and switch it back at once if it becomes unhealthy on {to}"
                ),
                format!("switch {group} back to {home}"),
            ],
            DrillKind::Outage => vec![
                format!(
                    "treat {home} as failed for {group}, although it is healthy, and ask the observers to confirm"
                ),
                format!(
                    "apply the group's policy: it fails over to {to} or sends an approval request, as in a real failure"
                ),
                format!(
                    "keep it there for the length of the drill, and switch it back at once if it becomes unhealthy on {to}"
                ),
                format!("switch {group} back to {home}"),
            ],
            DrillKind::Errors | DrillKind::Delay => vec![
                format!("{}; real users notice this", fault.as_ref()?.reason(&home)),
                format!(
                    "wait until Biplane notices, and apply the group's policy: it moves the users to {to} or sends an approval request"
                ),
                format!("end the fault, and keep {group} on {to} for the length of the drill"),
                format!("switch {group} back to {home}"),
            ],
            DrillKind::Controllers => vec![
                "make the leading controller hand over to another one".to_owned(),
                format!(
                    "check that {group} stays healthy on {home} for the length of the drill; users are not moved"
                ),
            ],
            DrillKind::DryRun => {
                vec![format!(
                    "check what would prevent a switchover of {group} to {to}; nothing is moved"
                )]
            }
        };
        if let Some((database, _)) = self.ledger.database(group)
            && matches!(kind, DrillKind::Switch | DrillKind::Outage)
        {
            let name = &database.name;
            steps.insert(
                0,
                format!("write a test row to {name} on {home}, and one after each move"),
            );
            steps.push(format!("check that {name} on {home} has every test row"));
        }
        let wakes = self.ledger.wake_hook(group).is_some();
        if wakes && kind.moves_users() {
            let step = format!("run the hook `wake`, and wait until {to} is healthy");
            steps.insert(usize::from(kind.tests_policy()), step);
        }
        let mut obstacles = self.ledger.against_drill((group, kind), overrides, stay_ms);
        obstacles.extend(fault.and_then(|fault| self.ledger.too_small(group, &fault)));
        if kind.injects() {
            let of_gateways = self.survey(self.made)?.against_fault(group, kind);
            obstacles.extend(of_gateways.or_else(|| self.learned.against_fault(group, kind)));
        }
        let unreachable = self.unreachable(group, &to).filter(|_| to != home && !kind.injects());
        let waking = waking_warning(&self.ledger, group, &to);
        let warnings = self.capacity_warning(group, &to).into_iter().chain(waking);
        let warnings = warnings.chain(self.ledger.database_warnings(group)).collect();
        Some(DrillPlan {
            reasons: Reasons::of("obstacles", &obstacles),
            warnings,
            group: group.clone(),
            kind,
            home,
            to,
            steps,
            obstacles: obstacles.iter().map(ToString::to_string).chain(unreachable).collect(),
        })
    }

    /// Returns the retained drills, newest first.
    pub fn drills(&self) -> Vec<Drill> {
        self.ledger.drills().kept.values().rev().map(|drill| drill.shown()).collect()
    }

    /// Returns the full report of one drill.
    pub fn drill(&self, id: DrillId) -> Option<DrillReport> {
        let drill = self.ledger.drills().kept.get(&id)?.shown();
        let record = |id| self.ledger.switchovers().get(&id).map(|s| self.record(s));
        let there = drill.away.and_then(record);
        let home_again = drill.back.and_then(record);
        let away = drill.until.filter(|_| drill.state == State::Away);
        let left_ms = away.map(|until| until.0.saturating_sub(self.ledger.time().0));
        let waits_for = self.drill_waits_for(&drill);
        let instead = self.interrupted_by(&drill);
        let mut same_group =
            self.ledger.drills().kept.values().filter(|it| it.group == drill.group);
        // A dry run ends at once.
        let just_run =
            drill.kind == DrillKind::DryRun && same_group.next_back().is_some_and(|it| it.id == id);
        let moves = just_run || (drill.state != State::Ended && drill.to != drill.home);
        let capacity_warning = self.capacity_warning(&drill.group, &drill.to).filter(|_| moves);
        Some(DrillReport {
            drill,
            waits_for,
            capacity_warning,
            left_ms,
            there,
            home_again,
            instead,
        })
    }

    /// Returns the switchover that interrupted a drill: the group's first one since the drill began
    /// that is not the drill's own.
    fn interrupted_by(&self, drill: &Drill) -> Option<SwitchoverRecord> {
        let ended = drill.ended.filter(|_| drill.verdict == Some(Verdict::Interrupted))?;
        let since = SwitchoverId { index: drill.id.index, nth: 0 };
        let mut others = self.ledger.switchovers().range(since..).map(|(_, s)| s);
        let other = others.find(|s| s.group == drill.group && s.drill != Some(drill.id))?;
        let began = other.steps.first().map(|step| step.at);
        began.is_some_and(|at| at <= ended.at).then(|| self.record(other))
    }

    fn drill_waits_for(&self, drill: &Drill) -> Option<String> {
        let Drill { group, home, .. } = drill;
        let state = self.ledger.groups().get(group)?;
        let overdue = drill.until.is_some_and(|until| until <= self.ledger.time());
        match drill.state {
            _ if let Some(waking) = self.ledger.waking(group)
                && matches!(drill.state, State::Leaving | State::Returning) =>
            {
                Some(format!("{} to wake", waking.plane))
            }
            State::Leaving if drill.is_preparing() => Some(format!("the test row on {home}")),
            State::Leaving if drill.live_fault().is_some_and(|it| it.noticed_ms.is_none()) => Some(
                format!("the gateways' evidence against {home}, which needs requests of users"),
            ),
            State::Leaving if drill.kind == DrillKind::Delay => {
                let fault = drill.fault.as_ref()?;
                let shift = fault.shift.map(|id| format!("its shift: `biplane shift status {id}`"));
                shift.or_else(|| Some(format!("your approval: `biplane approve {}`", fault.ask?)))
            }
            State::Leaving if drill.away.is_none() => {
                let asked = self.ask(state.ask?)?.left_ms.is_some();
                asked.then(|| format!("your approval: `biplane approve {group}`, or deny"))
            }
            State::Away if state.frozen.is_some() => Some(format!(
                "{group} is frozen, so it does not switch back: `biplane thaw {group}`"
            )),
            State::Away if self.ledger.drained().contains_key(home) => Some(format!(
                "{home} is excluded as a target, so {group} does not switch back: `biplane include {home}`"
            )),
            State::Away if overdue && drill.data.is_some() => {
                match awaited_row(&self.ledger, drill) {
                    Some(plane) => Some(format!("the test row on {plane}")),
                    None => self.ledger.against_handover(group, home).map(|_| {
                        format!("a standby on {home} that has the data: `biplane ready {group}`")
                    }),
                }
            }
            _ => None,
        }
    }

    /// Returns a description of each running drill.
    pub(crate) fn drilling(&self) -> impl Iterator<Item = String> {
        self.ledger.drills().running().map(|drill| {
            let Drill { id, kind, group, state, home, to, .. } = drill.as_ref();
            if let Some(fault) = drill.live_fault() {
                return format!(
                    "{id} is a drill of {group}: {}; `biplane drill abort` ends it",
                    fault.reason(home)
                );
            }
            match (kind, state) {
                (DrillKind::Outage, State::Leaving) => {
                    format!(
                        "{id} rehearses an outage of {home} for {group}: nothing has really failed"
                    )
                }
                (DrillKind::Controllers, _) => {
                    format!("{id} makes the leading controller hand over: users are not moved")
                }
                _ => format!(
                    "{id} practises a switchover of {group} from {home} to {to} and back: {state}"
                ),
            }
        })
    }
}
