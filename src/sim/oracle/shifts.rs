//! Oracle for gradual shifts:
//!
//! - Users are on both planes only in a configured split, or during a shift that an operator
//!   requested, that brings such a split back, or that leaves a slow plane.
//! - No share stays on a plane that is confirmed down while the other plane is healthy.
//! - A shift advances only after the target has passed the comparison with the source plane and the
//!   step has lasted its minimum (bake) time, unless an operator skips the step.
//! - It never advances to a plane that serves users clearly worse.
//! - A paused shift raises an alarm.
//! - A finished shift leaves no share of users behind.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{AlarmKind, Command, Evidence, Mode, SPLIT, ShiftControl};
use biplane_kernel::shift::{
    Compared, PlaneTrafficSummary, Shift, ShiftStep, State, StepComparisonResult,
};
use biplane_kernel::switchover::Step;
use biplane_model::{Epoch, GroupName, Route, ShiftId, SwitchoverId};

use super::review::is_practice;
use super::{Book, Committed, Finding, Oracle};
use crate::queue::{Micros, SECOND};

/// The operators' requests about shifts, taken from the log.
#[derive(Clone, Debug, Default)]
pub(super) struct Shifts {
    /// The groups for which a shift was requested, by log index.
    wanted: BTreeMap<u64, Vec<GroupName>>,
    /// How often an operator skipped a step of each shift.
    skipped: BTreeMap<ShiftId, usize>,
    /// The shifts that leave a plane for its errors.
    trials: BTreeSet<ShiftId>,
    ended: BTreeSet<ShiftId>,
    /// When each paused shift was first published as paused.
    waits: BTreeMap<ShiftId, Micros>,
    /// The splits whose share is on a plane that is down, by the newest published state.
    stranded: BTreeMap<GroupName, Stranded>,
    newest: u64,
}

/// A share on a plane that is down. Any change of the route or attempt to move it begins a new one.
#[derive(Clone, Debug)]
struct Stranded {
    state: (Epoch, Option<SwitchoverId>, u64),
    since: Micros,
}

/// Time for a failover to begin, beyond the cooldown: the longest pause between two confirmation
/// rounds, and one round.
const FAILOVER_WITHIN: Micros = 20 * SECOND;

/// Returns whether a plane with users is down, and nothing but the cooldown may hold them there.
fn must_fail_over(view: &View, group: &GroupName) -> Option<bool> {
    let (ledger, cluster) = (&view.ledger, view.cluster.as_ref()?);
    let (settings, state) = (cluster.groups.get(group)?, ledger.groups().get(group)?);
    let policy = &settings.policy;
    let limited =
        policy.budget.is_some() || policy.flap_limit.is_some() || policy.license.is_some();
    let tied = !cluster.rules.is_empty() || !settings.shared.is_empty();
    let last = state.switchover.and_then(|id| ledger.switchovers().get(&id));
    let held = state.frozen.is_some()
        || !ledger.drained().is_empty()
        || last.is_some_and(|it| !it.state.ended());
    let [one, other] = [0, 1].map(|plane| ledger.sum(group, plane, Evidence::Reports));
    let has_failed = (one.down > 0 && other.good()) || (other.down > 0 && one.good());
    Some(has_failed && policy.mode == Mode::Auto && !limited && !tied && !held)
}

/// Checks that the share of a route is that of its shift or, without one, of a configured split.
fn check_share(book: &Book, view: &View, group: &GroupName, route: &Route) -> Finding {
    let shifts = view.ledger.shifts();
    if let Some(shift) = shifts.live.get(group).and_then(|id| shifts.kept.get(id)) {
        let is_anchored = shift.home == route.plane || shift.from_share.is_some();
        if !is_anchored || shift.share() != route.percent_on(&shift.to) {
            return Err(format!("{} and the route of {group} differ", shift.id));
        }
        return Ok(());
    }
    let settings = book.settings.at(view.applied).and_then(|it| it.groups.get(group));
    // The simulated operators only ever exchange the two percentages.
    if route.home.is_some()
        && settings.is_some_and(|it| it.split.values().any(|it| *it == route.share))
    {
        return Ok(());
    }
    Err(format!("{} % of {group} are elsewhere, for no shift or split", route.share))
}

/// Checks that a split which returns by itself was not ended by an operator's switchover.
fn check_return(view: &View, shift: &Shift) -> Finding {
    let before = view.ledger.switchovers().values().rev();
    let mut before = before.filter(|it| it.group == shift.group && it.id.index < shift.id.index);
    let Some(last) = before.find(|it| it.epoch.is_some()) else { return Ok(()) };
    let is_undone = last.steps.iter().any(|step| step.step == Step::Undoing);
    let is_restored = last.base.generation < view.ledger.generation();
    let mut later = view.ledger.shifts().kept.values().filter(|it| it.id.index > last.id.index);
    let is_split_again = later.any(|it| it.to_split && it.id < shift.id);
    if last.kind.by_ballots()
        || is_practice(&view.ledger, last)
        || is_undone
        || is_restored
        || is_split_again
    {
        return Ok(());
    }
    Err(format!("{} brings back a split that {} ended on purpose", shift.id, last.id))
}

fn is_return(shift: &Shift) -> bool {
    shift.to_split && shift.by == SPLIT
}

impl Shifts {
    /// Checks that each increase of the share follows a step that passed its comparison and lasted
    /// its bake time, or that an operator skipped.
    fn check_steps(&self, shift: &Shift) -> Finding {
        let mut skips = self.skipped.get(&shift.id).copied().unwrap_or_default();
        for pair in shift.rungs.windows(2) {
            let [before, after] = pair else { continue };
            if after.share <= before.share {
                continue;
            }
            let found = before.compared.as_ref().map(|it| it.found);
            let fit = found == Some(StepComparisonResult::Fit);
            // A split returns even if too few connections allow no comparison.
            let passed = fit || (is_return(shift) && found == Some(StepComparisonResult::Unsure));
            // Beyond half, a shift away from a slow plane tests the target under load. The source
            // then has few users, and is fast for that reason alone.
            let tests_load = shift.relief.is_some() && before.share > 50;
            // A trial for errors is compared with the time before it. The oracle `users` judges that.
            let is_trial = self.trials.contains(&shift.id);
            if let Some(compared) = before
                .compared
                .as_ref()
                .filter(|it| passed && !is_trial && plainly_worse(shift, it, tests_load))
            {
                let id = shift.id;
                let to = &shift.to;
                return Err(format!("{id} took {to} for fit: {compared:?}"));
            }
            if let Some(Compared { home, to, .. }) = before.compared.as_ref().filter(|_| fit)
                && let counted =
                    if tests_load || is_trial { all(to) } else { all(home).min(all(to)) }
                && counted < shift.answers
                // The small first step of a repeated trial proves nothing, and the usual ones follow.
                && !(is_trial && before.share < 25)
            {
                let id = shift.id;
                let needed = shift.answers;
                return Err(format!("{id} continued after {counted} of {needed} connections"));
            }
            let lasted = after.since.at.0 - before.since.at.0 >= shift.bake_ms;
            if passed && lasted {
                continue;
            }
            let Some(left) = skips.checked_sub(1) else {
                let ShiftStep { share, .. } = after;
                return Err(format!("{} went up to {share} % too soon", shift.id));
            };
            skips = left;
        }
        Ok(())
    }
}

const fn all(seen: &PlaneTrafficSummary) -> u64 {
    seen.answered + seen.failed
}

/// Returns whether the target is clearly worse: at least half of its connections fail while at most
/// a tenth of the source's do, or its median latency is at least three times the source's plus 20
/// ms, or 60 ms for a split. Each plane needs at least 50 connections.
fn plainly_worse(shift: &Shift, Compared { home, to, .. }: &Compared, tests_load: bool) -> bool {
    const FEW: u64 = 50;
    let unfelt_us = if shift.to_split { 60_000 } else { 20_000 };
    let enough = all(home) >= FEW && all(to) >= FEW;
    let fails = 2 * to.failed >= all(to) && 10 * home.failed <= all(home);
    let waits = home.half_us.zip(to.half_us).is_some_and(|(home, to)| to >= 3 * home + unfelt_us);
    enough && (fails || (waits && !tests_load))
}

/// Time for the leader to raise an alarm: one or two polls, and a commit.
const ALARM_WITHIN: Micros = 8 * SECOND;

impl Shifts {
    /// Checks that no share of a split stays on a plane that is down while all controllers are
    /// connected.
    fn check_stranded(&mut self, book: &Book, at: Micros, view: &View) -> Finding {
        if view.applied < self.newest {
            return Ok(());
        }
        self.newest = view.applied;
        let mut before = std::mem::take(&mut self.stranded);
        let split = view.routes.iter().filter(|(_, route)| route.home.is_some());
        for (group, route) in split.filter(|(group, _)| must_fail_over(view, group) == Some(true)) {
            let last = view.ledger.groups().get(group).and_then(|state| state.switchover);
            let state = (route.epoch, last, view.ledger.config_version());
            let since =
                before.remove(group).filter(|it| it.state == state).map_or(at, |it| it.since);
            self.stranded.insert(group.clone(), Stranded { state, since });
            let cooldown =
                view.cluster.as_ref().and_then(|it| it.groups.get(group)).map(|it| it.policy.dwell);
            let cooldown =
                Micros::try_from(cooldown.unwrap_or_default().as_micros()).unwrap_or_default();
            if book.calm_since.is_some_and(|calm| at > calm.max(since) + cooldown + FAILOVER_WITHIN)
            {
                return Err(format!("a share of {group} stays on a plane that is confirmed down"));
            }
        }
        Ok(())
    }

    /// Checks that a paused shift has an alarm. `calm` is how long it has been paused while all
    /// controllers were connected.
    fn alarmed(&self, view: &View, id: ShiftId, calm: Micros) -> Finding {
        let kept = view.ledger.shifts().kept.get(&id);
        let subject = kept.map_or_else(String::new, |shift| format!("shift of {}", shift.group));
        let alarm = view.ledger.alarms_kept().about(AlarmKind::Stuck, &subject).is_some();
        if calm <= ALARM_WITHIN || alarm {
            return Ok(());
        }
        Err(format!("{id} waits for a person, and no alarm says so"))
    }
}

impl Oracle for Shifts {
    fn name(&self) -> &'static str {
        "shifts"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Shift(shift) => {
                    self.wanted.entry(entry.index).or_default().push(shift.group.clone());
                }
                Command::Steer(steer) if steer.what == ShiftControl::Skip => {
                    *self.skipped.entry(steer.shift).or_default() += 1;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        if book.settings.blind() {
            return Ok(());
        }
        let shifts = view.ledger.shifts();
        for id in shifts.live.values() {
            let paused = shifts.kept.get(id).is_some_and(|shift| shift.state == State::Paused);
            if !paused {
                self.waits.remove(id);
            } else {
                let since = *self.waits.entry(*id).or_insert(at);
                let calm = book.calm_since.map_or(at, |calm| calm.max(since));
                self.alarmed(view, *id, at - calm)?;
            }
        }
        for (group, route) in view.routes.iter().filter(|(_, route)| route.share > 0) {
            check_share(book, view, group, route)?;
        }
        self.check_stranded(book, at, view)?;
        for shift in shifts.kept.values() {
            let wanted = self.wanted.get(&shift.id.index);
            // The oracle `reliefs` checks who started a shift away from a slow plane.
            let is_automatic = is_return(shift) || shift.relief.is_some();
            // A site drill moves its groups in steps, and judges them by its own rules.
            let mut drills =
                view.ledger.site_drills().values().filter(|it| it.id.index <= shift.id.index);
            if drills.any(|it| it.ended.is_none_or(|end| shift.began.at <= end.at))
                && wanted.is_none()
                && !is_automatic
            {
                continue;
            }
            if !is_automatic && !wanted.is_some_and(|groups| groups.contains(&shift.group)) {
                return Err(format!("{} was never requested", shift.id));
            }
            if shift.state == State::Ended && !self.ended.insert(shift.id) {
                continue;
            }
            self.trials.extend(view.ledger.trial_of_errors(shift).map(|_| shift.id));
            self.check_steps(shift)?;
            if is_return(shift) {
                check_return(view, shift)?;
            }
            if shift.state == State::Ended && (shift.verdict.is_none() || shift.why.is_empty()) {
                return Err(format!("{} has ended without a recorded outcome", shift.id));
            }
        }
        Ok(())
    }
}
