//! Oracle for guarantee P10 (bounded): the cooldown (`dwell`) and the budget hold in true time,
//! within clock drift. A group has at most one switchover in flight, and approval requests for it
//! are not repeated in a loop.
//!
//! Only an automatic switchover starts a cooldown, and a group may leave a dead
//! plane once within it. A plane is dead if all critical services of the group are down there.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Command, FAILBACK};
use biplane_kernel::shift::Relief;
use biplane_kernel::switchover::{Event, Kind, Step, Switchover};
use biplane_model::{AskId, GroupName, HealthState, ServiceName, SwitchoverId};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::{MS, Micros, SECOND};
use crate::service::Cause;

/// The true times of decisions, route changes and approval requests.
#[derive(Clone, Debug, Default)]
pub(super) struct Bounded {
    /// When each step of a switchover was first logged. If a step is refused and repeated, this
    /// time is too early, which makes the check more lenient.
    stepped: BTreeMap<(SwitchoverId, Event), Micros>,
    judged: BTreeSet<SwitchoverId>,
    /// Whether each automatic switchover was decided against a dead plane. Its later steps replace those votes.
    from_dead_plane: BTreeMap<SwitchoverId, bool>,
    /// The group and log index of each judged switchover that left a living plane.
    trials: BTreeSet<(GroupName, u64)>,
    /// The log index and the time of each automatic switchover.
    decided: BTreeMap<GroupName, Vec<(u64, Micros)>>,
    /// The newest approval request seen, and when each group's recent requests were first
    /// published.
    asked: (Option<AskId>, BTreeMap<GroupName, VecDeque<Micros>>),
}

/// Returns whether a majority of the observers voted each critical service down on the source
/// plane.
pub(super) fn was_dead(cluster: &Cluster, s: &Switchover) -> bool {
    let (Some(group), Some(plane)) = (cluster.groups.get(&s.group), cluster.plane_index(&s.from))
    else {
        return false;
    };
    let all = cluster.all_observers().count();
    let down = |service: &ServiceName| {
        let votes = s.ballots.values().filter_map(|vote| vote.get(service));
        2 * votes.filter(|pair| pair.0[plane] == HealthState::Down).count() > all
    };
    let critical = |name: &&ServiceName| cluster.services.get(*name).is_some_and(|it| it.critical);
    group.services.iter().filter(critical).all(down)
}

/// Returns whether Biplane decided the switchover by itself: as a failover, or at the end of a shift
/// away from a slow plane that no operator approved.
fn is_automatic(view: &View, s: &Switchover) -> bool {
    let shift = s.shift.and_then(|id| view.ledger.shifts().kept.get(&id));
    s.kind == Kind::Automatic || shift.is_some_and(|it| it.relief == Some(Relief::Automatic))
}

/// Maximum number of approval requests per group and second. A flapping plane may cause several.
const MAX_APPROVAL_REQUESTS_PER_SECOND: usize = 6;

/// Returns the true time that a timer of `span` must last at least. Clocks may run fast, so it
/// allows for 1 % or the worst drift, whichever is larger, plus 2 ms.
fn min_true_duration(span: Duration, worst_ppm: u64) -> Micros {
    let micros = Micros::try_from(span.as_micros()).unwrap_or(Micros::MAX);
    let wrong = micros / 1_000_000 * worst_ppm + micros % 1_000_000 * worst_ppm / 1_000_000;
    micros.saturating_sub(wrong.max(micros / 100)).saturating_sub(2 * MS)
}

/// Returns the steps of a switchover that changed the route. `Undo` counts only if it was applied:
/// it can be logged and then refused because the switchover is already verified.
fn steps_of(s: &Switchover) -> impl Iterator<Item = Event> {
    let undone = s.steps.iter().any(|step| step.step == Step::Undoing);
    [Event::Route].into_iter().chain(undone.then_some(Event::Undo))
}

impl Bounded {
    fn ask(&mut self, at: Micros, view: &View) -> Finding {
        for (id, ask) in view.ledger.asks().iter().rev() {
            if self.asked.0.is_some_and(|newest| *id <= newest) {
                break;
            }
            let times = self.asked.1.entry(ask.group.clone()).or_default();
            times.push_back(at);
            while times.front().is_some_and(|first| first + SECOND <= at) {
                times.pop_front();
            }
            if times.len() > MAX_APPROVAL_REQUESTS_PER_SECOND {
                let group = &ask.group;
                let times = times.len();
                return Err(format!("approval for {group} is requested {times} times in a second"));
            }
        }
        let newest = view.ledger.asks().keys().next_back().copied();
        self.asked.0 = self.asked.0.max(newest);
        Ok(())
    }

    fn judge(&mut self, book: &Book, view: &View, s: &Switchover) -> Finding {
        let Switchover { id, group, .. } = s;
        // A trial for errors is decided when its steps begin.
        let steps = s.shift.filter(|_| matches!(Cause::of(view, s), Some(Cause::Errors(_))));
        let Some(decided) =
            book.committed(steps.map_or(id.index, |it| it.index)).map(|entry| entry.born)
        else {
            return Ok(());
        };
        let Some((_, cluster)) = book.decided_by(s) else { return Ok(()) };
        let Some(policy) = cluster.groups.get(group).map(|settings| &settings.policy) else {
            return Ok(());
        };
        // Trials count only against further trials.
        let is_trial = |it: &Switchover| Cause::of(view, it).is_some();
        let is_counted = |it: &Switchover| is_trial(s) || !is_trial(it);
        // Find the last route change: the newest step of an earlier switchover that moved the
        // group.
        let began = book.settings.began(group, id.index);
        let of_group = |other: &&Arc<Switchover>| other.group == *group && other.id.index >= began;
        let earlier = view
            .ledger
            .switchovers()
            .values()
            .filter(of_group)
            .filter(|other| other.id < *id && other.epoch.is_some());
        let earlier: Vec<&Arc<Switchover>> = earlier.collect();
        // Whether a cooldown applies depends on the last switchover that was not a failback. A
        // manual one starts no cooldown.
        let last = earlier.iter().rev().find(|other| {
            other.by != FAILBACK && (is_counted(other) || !is_automatic(view, other))
        });
        let waits = last.is_some_and(|last| is_automatic(view, last) && last.drill.is_none());
        let earlier = earlier
            .into_iter()
            .filter(|other| waits && other.drill.is_none())
            // A trial that was rolled back has its cooldown from its start.
            .filter(|other| !is_trial(other) || steps_of(other).all(|it| it != Event::Undo))
            .filter(|other| is_automatic(view, other) && is_counted(other));
        let changed = earlier
            .flat_map(|other| steps_of(other).map(|event| (other.id, event)))
            .filter_map(|step| self.stepped.get(&step).copied())
            .filter(|at| *at <= decided)
            .max();
        let all = self.decided.entry(group.clone()).or_default();
        let mut times = all.clone();
        times.retain(|(index, _)| is_trial(s) || !self.trials.contains(&(group.clone(), *index)));
        all.push((id.index, decided));
        if is_trial(s) {
            self.trials.insert((group.clone(), id.index));
        }
        let cooldown = min_true_duration(policy.dwell, book.worst_ppm);
        let of_late = times.iter().filter(|(index, at)| *index >= began && at + cooldown > decided);
        let free = of_late.count() < 2 && self.from_dead_plane.get(id) == Some(&true);
        if let Some(changed) = changed
            && decided - changed < cooldown
            && !free
        {
            return Err(format!(
                "{id} was decided {} ms after the last change of {group}; dwell is {:?}",
                (decided - changed) / MS,
                policy.dwell
            ));
        }
        times.push((id.index, decided));
        if let Some(budget) = policy.budget {
            let window = min_true_duration(budget.window, book.worst_ppm);
            let counts = |(index, at): &&(u64, Micros)| *index >= began && at + window > decided;
            let used = times.iter().filter(counts).count();
            if used > usize::try_from(budget.switches).unwrap_or(usize::MAX) {
                return Err(format!(
                    "{id} is automatic switchover {used} of {group} within {:?}; the budget is {}",
                    budget.window, budget.switches
                ));
            }
        }
        Ok(())
    }
}

impl Oracle for Bounded {
    fn name(&self) -> &'static str {
        "bounded"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        let Some(envelope) = &entry.envelope else { return Ok(()) };
        for command in &envelope.commands {
            if let Command::Advance { switchover, event, .. } = command {
                self.stepped.entry((*switchover, *event)).or_insert(entry.born);
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        self.ask(at, view)?;
        let mut in_flight: BTreeMap<&GroupName, SwitchoverId> = BTreeMap::new();
        for (id, switchover) in view.ledger.switchovers() {
            if switchover.state.in_flight()
                && let Some(other) = in_flight.insert(&switchover.group, *id)
            {
                return Err(format!("{other} and {id} move {} at once", switchover.group));
            }
            let real = is_automatic(view, switchover) && switchover.drill.is_none();
            if real && let Some((_, cluster)) = book.decided_by(switchover) {
                self.from_dead_plane.entry(*id).or_insert_with(|| was_dead(cluster, switchover));
            }
            // A failover counts only once it has moved users.
            let counts = Cause::of(view, switchover).is_some()
                || switchover.steps.iter().any(|it| it.step == Step::Routed);
            if real && counts && self.judged.insert(*id) {
                self.judge(book, view, switchover)?;
            }
        }
        Ok(())
    }
}
