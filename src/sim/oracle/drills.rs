//! Oracle for drills:
//!
//! - A drill moves a group only if the log holds a request for it and the group is not frozen. A
//!   group with `two_persons` returns even if it is.
//! - A successful drill kept the group on the other plane for the requested time, and brought it
//!   back.
//! - A drill whose switchover takes too long is aborted.
//! - A finished drill leaves no state behind.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::drill::{Drill, DrillKind, State};
use biplane_kernel::ledger::Command;
use biplane_kernel::switchover::{Step, Switchover};
use biplane_model::{DrillId, GroupName, PlaneName, SwitchoverId, Verdict};

use super::fold::{FreezeTracker, FreezesAndDrains};
use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;
use crate::troubles::Trouble;

/// The oracle's own record of drills, built from the log.
#[derive(Clone, Debug, Default)]
pub(super) struct Drills {
    fold: FreezeTracker,
    /// The drills requested at each log index, with the freezes and plane exclusions (drains) in
    /// force at that point.
    wanted: BTreeMap<u64, Vec<(GroupName, DrillKind, FreezesAndDrains)>>,
    /// The freezes and drains after each entry that changed them.
    after: BTreeMap<u64, FreezesAndDrains>,
    judged: BTreeSet<SwitchoverId>,
    ended: BTreeSet<DrillId>,
    /// The highest index that any controller has published.
    shown: u64,
}

impl Drills {
    /// Checks a switchover that claims to belong to `drill`.
    fn judge(
        &self,
        book: &Book,
        s: &Switchover,
        drill: DrillId,
        home: Option<&PlaneName>,
    ) -> Finding {
        let wanted = self.wanted.get(&drill.index).map_or(&[][..], Vec::as_slice);
        let Some((_, kind, then)) = wanted.iter().find(|(group, ..)| *group == s.group) else {
            return Err(format!(
                "{} moves {} for {drill}, which was never requested",
                s.id, s.group
            ));
        };
        if matches!(kind, DrillKind::DryRun | DrillKind::Controllers) {
            return Err(format!(
                "{} moves {} for {drill}, which was to move nothing",
                s.id, s.group
            ));
        }
        let later = self.after.range(..=s.id.index).next_back().map(|(_, guarded)| guarded);
        let guarded = if s.id.index == drill.index { Some(then) } else { later };
        // One person must not keep a group with `two_persons` away by freezing it.
        let takes_two = book.decided_by(s).is_none_or(|(_, cluster)| {
            cluster.groups.iter().any(|(name, it)| {
                it.two_persons && (*name == s.group || it.follows.as_ref() == Some(&s.group))
            })
        });
        let must_return = takes_two && home.is_none_or(|home| *home == s.to);
        if !must_return && guarded.is_some_and(|(frozen, _)| frozen.contains(&s.group)) {
            return Err(format!("{} moves {} for {drill}, though it is frozen", s.id, s.group));
        }
        Ok(())
    }

    /// Checks a drill that has ended.
    fn check_ended(view: &View, drill: &Drill) -> Finding {
        let Drill { id, group, home, verdict, .. } = drill;
        if drill.why.is_empty() || verdict.is_none() {
            return Err(format!("{id} has ended without a recorded outcome"));
        }
        if view.ledger.rehearsed(group) == Some(*id) {
            return Err(format!("{id} is over, and {group} still counts as out"));
        }
        if *verdict == Some(Verdict::Succeeded) && !stayed(view, drill) {
            return Err(format!("{id} succeeded, and {group} did not stay away as it should"));
        }
        let newest = view.ledger.groups().get(group).and_then(|state| state.switchover);
        let untouched = newest.is_none_or(|newest| {
            [drill.away, drill.back].contains(&Some(newest))
                || newest < SwitchoverId { index: id.index, nth: 0 }
        });
        let there = view.routes.get(group).map(|route| &route.plane);
        if *verdict == Some(Verdict::Succeeded) && untouched && there != Some(home) {
            return Err(format!("{id} succeeded, and {group} is not at home on {home}"));
        }
        Ok(())
    }
}

/// Checks that an interrupted drill leaves its group on the other plane only if the plane that it
/// started from (`home`) is unhealthy. The drill ended at some point after log entry `since`.
fn not_abandoned(book: &Book, view: &View, drill: &Drill, since: u64) -> Finding {
    let Drill { id, group, home, to, .. } = drill;
    let newest = view.ledger.groups().get(group).and_then(|state| state.switchover);
    let arrived = drill.took_ms.is_some() && drill.away.is_some() && newest == drill.away;
    let away = view.routes.get(group).is_some_and(|route| route.plane != *home);
    let place = view.cluster.as_ref().and_then(|cluster| cluster.plane_index(home));
    let healthy = place.is_some_and(|place| {
        let home = (group.clone(), place);
        (since..=view.applied).all(|index| book.reports.at(index).good.contains(&home))
            && !book.troubles.has(Trouble::DnsPath(place))
    });
    if drill.verdict == Some(Verdict::Interrupted) && arrived && away && healthy {
        return Err(format!("{id} ended and left {group} on {to}, although {home} is healthy"));
    }
    Ok(())
}

/// Returns whether the group stayed on the other plane for the requested time, or true if the
/// records of its switchovers are gone.
fn stayed(view: &View, drill: &Drill) -> bool {
    let switchover = |id: Option<SwitchoverId>| view.ledger.switchovers().get(&id?);
    let there = switchover(drill.away).and_then(|it| it.done_step()).map(|it| it.at.0);
    let back =
        switchover(drill.back).and_then(|it| it.steps.iter().find(|it| it.step == Step::Decided));
    let back = back.map(|it| it.at.0);
    there.zip(back).is_none_or(|(there, back)| back >= there.saturating_add(drill.stay_ms))
}

/// Checks that the drill is aborted if the other plane does not serve users within the group's
/// `abort.within`.
fn in_time(view: &View, drill: &Drill) -> Finding {
    let settings = view.cluster.as_ref().and_then(|cluster| cluster.groups.get(&drill.group));
    let within = settings.and_then(|settings| settings.abort.as_ref()?.within);
    let away = drill.away.and_then(|id| view.ledger.switchovers().get(&id));
    let (Some(within), Some(away)) = (within, away) else { return Ok(()) };
    // The time of a database drill runs from the end of the wait for its first test row.
    let late = drill.started() + within <= view.ledger.time();
    let turns = drill.trouble.is_some() || drill.cut_short.is_some();
    if drill.state == State::Leaving && late && !turns && !away.state.ended() {
        return Err(format!("{} takes longer than {within:?}, and was not aborted", drill.id));
    }
    Ok(())
}

impl Oracle for Drills {
    fn name(&self) -> &'static str {
        "drills"
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        let wanted = &mut self.wanted;
        let before = self.fold.now.clone();
        self.fold.take(book, entry, |command, guarded| {
            let what = match command {
                Command::Drill(drill) => Some((&drill.group, drill.kind)),
                // The kind of a scheduled drill comes from the configuration.
                Command::Scheduled { group, skip: None, .. } => {
                    let settings =
                        book.settings.at(entry.index).and_then(|it| it.groups.get(group));
                    settings.and_then(|it| Some((group, it.drill.as_ref()?.kind)))
                }
                _ => None,
            };
            if let Some((group, kind)) = what {
                let what = (group.clone(), kind, guarded.clone());
                wanted.entry(entry.index).or_default().push(what);
            }
        });
        if self.fold.now != before {
            self.after.insert(entry.index, self.fold.now.clone());
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if book.settings.blind() {
            return Ok(());
        }
        let since = self.shown;
        self.shown = since.max(view.applied);
        for (id, switchover) in view.ledger.switchovers().iter().rev() {
            if !self.judged.insert(*id) {
                break;
            }
            if let Some(drill) = switchover.drill {
                let home = view.ledger.drills().kept.get(&drill).map(|it| &it.home);
                self.judge(book, switchover, drill, home)?;
            }
        }
        for id in view.ledger.drills().live.values() {
            if let Some(drill) = view.ledger.drills().kept.get(id) {
                in_time(view, drill)?;
            }
        }
        for (id, drill) in &view.ledger.drills().kept {
            if drill.state == State::Ended && self.ended.insert(*id) {
                Self::check_ended(view, drill)?;
                not_abandoned(book, view, drill, since)?;
            }
        }
        Ok(())
    }
}
