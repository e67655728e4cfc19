//! The leader compares the two planes of a gradual shift, using the gateways' counters since the
//! current step began.
//!
//! Gateways restart their counters with each epoch of a route and always report totals. So every
//! controller has the same data, and a new leader continues where the old one stopped.

use std::collections::BTreeMap;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{
    Collect as _, Epoch, GatewayName, GroupName, LedgerTime, Moment, Reason, Reasons, Route,
    ShiftId, reasons,
};
use serde::{Deserialize, Serialize};

use crate::controller::peer::PeerMessage;
use crate::controller::users::records::UserRecords;
use crate::controller::{Context, GatewayReport, Sink, SoFar, limits};
use crate::ledger::{Command, Ledger, is_automatic_return};
use crate::served::Share;
use crate::shift::{
    Compared, ComparisonStage, PlaneTrafficSummary, Shift, State, StepComparisonResult, Tally,
    Traffic, Windows, judge_relief, judge_trial, limits as of_shifts, much_worse, required_answers,
    worse,
};

/// Each gateway's latest counters for the groups in a shift or drill.
type TrafficByGateway = BTreeMap<GatewayName, BTreeMap<GroupName, Traffic>>;

/// The sampling windows of one step.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct StepSamples {
    epoch: Epoch,
    /// When the last window ended.
    at: Moment,
    /// The (total, failed) connections at that time, on the source plane and on the target plane.
    seen: [(u64, u64); 2],
    windows: Windows,
}

impl StepSamples {
    fn new(epoch: Epoch, at: Moment) -> Self {
        Self { epoch, at, seen: <[(u64, u64); 2]>::default(), windows: Windows::default() }
    }

    fn take(&mut self, now: Moment, home: &Tally, to: &Tally) {
        if now.since(self.at) < of_shifts::WINDOW {
            return;
        }
        let seen = [home, to].map(|tally| (tally.all(), tally.failed));
        // A restarted gateway counts from zero, so the totals may shrink.
        let more = |plane: usize| {
            let ((all, failed), before) = (seen[plane], self.seen[plane]);
            (all.saturating_sub(before.0), failed.saturating_sub(before.1))
        };
        self.windows.add(more(0), more(1));
        (self.at, self.seen) = (now, seen);
    }
}

/// The traffic counters of groups in a shift or drill.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Shifting {
    #[serde(rename = "heard")]
    traffic: TrafficByGateway,
    /// The step (by epoch) for which this leader last proposed a comparison, and when.
    #[serde(rename = "told")]
    proposed: BTreeMap<ShiftId, (Epoch, Moment)>,
    /// The sampling windows of each shift's current step.
    sampled: BTreeMap<ShiftId, StepSamples>,
}

impl Shifting {
    /// Returns the number of gateways with counters.
    pub(crate) fn size(&self) -> usize {
        self.traffic.len()
    }

    /// Forgets this leader's proposals when it steps down.
    pub(crate) fn forget_proposals(&mut self) {
        self.proposed.clear();
    }

    /// Returns the sum of all gateways' counters for the group's active plane in the route's epoch.
    pub(crate) fn tally_of(&self, group: &GroupName, route: &Route) -> Tally {
        let mut all = Tally::default();
        let reports = self.traffic.values().filter_map(|groups| groups.get(group));
        let counted = reports.filter(|traffic| traffic.epoch == route.epoch);
        counted.filter_map(|it| it.planes.get(&route.plane)).for_each(|tally| all.add(tally));
        all
    }

    /// Returns the sums of all gateways' counters in `epoch`, for the source and the target plane.
    fn of(&self, shift: &Shift, epoch: Epoch) -> (Tally, Tally) {
        let mut home = Tally::default();
        let mut to = Tally::default();
        let reports = self.traffic.values().filter_map(|groups| groups.get(&shift.group));
        for traffic in reports.filter(|traffic| traffic.epoch == epoch) {
            traffic.planes.get(&shift.home).into_iter().for_each(|tally| home.add(tally));
            traffic.planes.get(&shift.to).into_iter().for_each(|tally| to.add(tally));
        }
        (home, to)
    }

    /// Records a gateway's counters and relays them to the other controllers.
    pub(crate) fn pass_on(&mut self, cx: &Context, out: &mut Sink, report: &GatewayReport) {
        if report.traffic.is_empty() && !self.traffic.contains_key(&report.gateway) {
            return;
        }
        let traffic = PeerMessage::Traffic(report.gateway.clone(), report.traffic.clone());
        out.broadcast(cx, &traffic);
        self.on_traffic(cx, report.gateway.clone(), report.traffic.clone());
    }

    /// Records a gateway's counters. Only configured planes and groups in a shift or drill are
    /// stored, to keep the table bounded.
    pub(crate) fn on_traffic(
        &mut self,
        cx: &Context,
        gateway: GatewayName,
        mut traffic: BTreeMap<GroupName, Traffic>,
    ) {
        let shifts = &cx.ledger.shifts().live;
        let drills = &cx.ledger.drills().live;
        traffic.retain(|group, _| shifts.contains_key(group) || drills.contains_key(group));
        if let Some(config) = cx.ledger.config() {
            for traffic in traffic.values_mut() {
                traffic.planes.retain(|plane, _| config.plane_index(plane).is_some());
            }
        }
        let known = self.traffic.contains_key(&gateway);
        if traffic.is_empty() {
            self.traffic.remove(&gateway);
        } else if known || self.traffic.len() < limits::GATEWAYS {
            self.traffic.insert(gateway, traffic);
        }
        self.sample(cx);
    }

    /// Adds a window to each running step about once a second. Every controller does this, because
    /// any may lead next.
    fn sample(&mut self, cx: &Context) {
        let shifts = cx.ledger.shifts();
        let now = cx.now;
        self.sampled.retain(|id, _| {
            shifts.kept.get(id).is_some_and(|shift| shifts.live.get(&shift.group) == Some(id))
        });
        for shift in shifts.running() {
            let Some(route) = cx.ledger.routes().get(&shift.group) else { continue };
            let (home, to) = self.of(shift, route.epoch);
            let of_step = || StepSamples::new(route.epoch, now);
            let sampled = self.sampled.entry(shift.id).or_insert_with(of_step);
            if sampled.epoch != route.epoch {
                *sampled = of_step();
            }
            sampled.take(now, &home, &to);
        }
    }

    /// Proposes a comparison for each step that has finished or is clearly going wrong.
    pub(crate) fn watch(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        records: &UserRecords,
        ledger_now: Option<LedgerTime>,
    ) {
        self.sample(cx);
        let shifts = cx.ledger.shifts();
        if shifts.live.is_empty() {
            if cx.ledger.drills().live.is_empty() {
                *self = Self::default();
            }
            return;
        }
        let live = shifts.running();
        let compared: Vec<(ShiftId, Epoch, Compared)> = live
            .filter(|shift| shift.state == State::Comparing)
            .filter_map(|shift| self.compared(cx, records, shift, ledger_now?))
            .collect();
        let kept = &cx.ledger.shifts().kept;
        self.proposed.retain(|id, _| kept.get(id).is_some_and(|s| s.state != State::Ended));
        for (shift, epoch, compared) in compared {
            self.proposed.insert(shift, (epoch, cx.now));
            out.propose(Command::Compared { shift, epoch, compared });
        }
    }

    /// Returns the counters of each running shift since its last step.
    pub(crate) fn counted_so_far(&self, ledger: &Ledger) -> BTreeMap<ShiftId, SoFar> {
        let shifts = ledger.shifts();
        let live = shifts.running();
        let so_far = live.filter_map(|shift| {
            let (home, to) = self.of(shift, ledger.routes().get(&shift.group)?.epoch);
            let wanted = match shift.relief {
                Some(_) => shift.answers,
                None => required_answers(shift.answers, &home),
            };
            Some((
                shift.id,
                SoFar {
                    home: PlaneTrafficSummary::from(&home),
                    to: PlaneTrafficSummary::from(&to),
                    wanted,
                },
            ))
        });
        so_far.collect_map()
    }

    fn compared(
        &self,
        cx: &Context,
        records: &UserRecords,
        shift: &Shift,
        now: LedgerTime,
    ) -> Option<(ShiftId, Epoch, Compared)> {
        let epoch = cx.ledger.routes().get(&shift.group)?.epoch;
        let frozen = cx.ledger.groups().get(&shift.group)?.frozen.is_some();
        let proposed = self.proposed.get(&shift.id);
        let again = |at: &Moment| cx.now.since(*at) >= limits::COMPARED_AGAIN;
        if frozen || proposed.is_some_and(|(of, at)| *of == epoch && !again(at)) {
            return None;
        }
        let (home, to) = self.of(shift, epoch);
        // Each kind of shift judges the sums below, by its own goal. None may break a part.
        let before = cx.ledger.trial_of_errors(shift).map(|it| it.users_before).unwrap_or_default();
        if to.all() > 0
            && !mutants::active(Mutant::M67WorseIsFit)
            && let Some(worse) =
                records.worse(cx, &shift.group, &shift.to, [Share::default(), before])
        {
            let why = worse.reason(&shift.to, &shift.home);
            return Some((
                shift.id,
                epoch,
                comparison(StepComparisonResult::Worse, why, &home, &to),
            ));
        }
        let none = Windows::default();
        let sampled = self.sampled.get(&shift.id).filter(|it| it.epoch == epoch);
        let windows = sampled.map_or(&none, |sampled| &sampled.windows);
        if shift.relief.is_some() {
            let (found, why) = match cx.ledger.trial_terms(shift) {
                Some(terms) => judge_trial(shift, terms, [home.share(), to.share()], now)?,
                None => judge_relief(shift, &home, &to, windows, now)?,
            };
            return Some((shift.id, epoch, comparison(found, why, &home, &to)));
        }
        let until = shift.until?;
        let wanted = required_answers(shift.answers, &home);
        let enough = (home.all() >= wanted && to.all() >= wanted)
            || mutants::active(Mutant::M86TooFewAreFit);
        let poor = too_many_failures(shift, &to);
        let worse = if shift.to_split { much_worse } else { worse };
        // Two dead planes compare as equal, which is no reason to move more users.
        let is_down = cx.ledger.reported(&shift.group, &shift.to).down > 0;
        let (found, why) = if until > now || is_down {
            (StepComparisonResult::Worse, worse(&home, &to, windows, ComparisonStage::Early)?)
        } else if enough && let Some(why) = worse(&home, &to, windows, ComparisonStage::Last) {
            (StepComparisonResult::Worse, why)
        } else if enough && poor.is_none() {
            (StepComparisonResult::Fit, Reason::default())
        } else if is_automatic_return(shift) {
            let too_few = reasons::split_step_not_compared(&home.all(), &to.all());
            let found = worse(&home, &to, windows, ComparisonStage::Last);
            found.map_or((StepComparisonResult::Unsure, too_few), |why| {
                (StepComparisonResult::Worse, why)
            })
        } else {
            let more = shift.bake_ms.saturating_mul(u64::from(of_shifts::BAKES - 1));
            let counted = home.all() + to.all() > 0;
            if counted && until.0.saturating_add(more) > now.0 {
                return worse(&home, &to, windows, ComparisonStage::Early).map(|why| {
                    (shift.id, epoch, comparison(StepComparisonResult::Worse, why, &home, &to))
                });
            }
            (
                StepComparisonResult::Unsure,
                poor.filter(|_| enough)
                    .unwrap_or_else(|| too_few_samples(shift, wanted, &home, &to)),
            )
        };
        Some((shift.id, epoch, comparison(found, why, &home, &to)))
    }
}

fn comparison(found: StepComparisonResult, why: Reason, home: &Tally, to: &Tally) -> Compared {
    Compared {
        found,
        why,
        home: PlaneTrafficSummary::from(home),
        to: PlaneTrafficSummary::from(to),
        reasons: Reasons::default(),
    }
}

/// Returns a reason if the target plane's success rate is too low to admit more users.
fn too_many_failures(shift: &Shift, to: &Tally) -> Option<Reason> {
    let wanted = shift.admit_permille?;
    let well = u128::from(to.answered) * 1_000;
    let enough = well >= u128::from(wanted) * u128::from(to.all());
    let Shift { id, to: plane, .. } = shift;
    (!enough).then(|| reasons::success_rate_too_low(&plane, &to.answered, &to.all(), &wanted, &id))
}

/// Returns the reason for a step with too few samples, with advice for the operator.
fn too_few_samples(shift: &Shift, wanted: u64, home: &Tally, to: &Tally) -> Reason {
    let id = shift.id;
    let what = if home.all() + to.all() == 0 {
        reasons::no_samples()
    } else {
        reasons::too_few_samples(&home.all(), &to.all(), &wanted)
    };
    reasons::shift_undecided(&what, &id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::ShiftRequest;
    use crate::controller::tests::fixture::*;

    #[test]
    fn step_is_judged_once_from_gateway_counters() {
        for (answered, failed, found) in [
            (9_000, 0, StepComparisonResult::Fit),
            (0, 0, StepComparisonResult::Unsure),
            (9_000, 9_000, StepComparisonResult::Worse),
        ] {
            let mut f = Fixture::new(shared());
            let mut shifting = Shifting::default();
            let shift = ShiftRequest {
                group: shop(),
                steps: vec![10],
                bake_ms: 10_000,
                answers: 1_000,
                admit_permille: None,
                trial: false,
                reason: String::new(),
            };
            f.log(Command::Shift(shift.command(f.key(), "ann".to_owned())));
            let tally = |failed| Tally { answered, failed, ..Tally::default() };
            let planes = [(plane("east"), tally(0)), (plane("west"), tally(failed))].into();
            let traffic = Traffic { epoch: f.cx.ledger.routes()[&shop()].epoch, planes };
            shifting.on_traffic(
                &f.cx,
                GatewayName::new("edge").unwrap(),
                [(shop(), traffic)].into(),
            );
            for _ in 0..2 {
                shifting.watch(
                    &f.cx,
                    &mut f.out,
                    &f.soft.served,
                    Some(f.cx.ledger.time() + MS * 10_000),
                );
            }
            let [Command::Compared { compared, .. }] = f.out.commands() else { panic!("one") };
            assert_eq!(compared.found, found);
        }
    }
}
