//! Shifts: users are on two planes only while a shift that a person wanted goes on; it takes no step that nobody compared, or sooner than
//! it may, but where a person says so; none goes on to a plane that serves users plainly worse; one that waits for a person has an alarm
//! that says so; and one that is over has left nobody behind.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::domain::{GroupName, ShiftId};
use biplane_kernel::ledger::{AlarmKind, Command, ShiftControl};
use biplane_kernel::shift::{Compared, Found, Rung, Seen, Shift, State};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::{Micros, SECOND};

/// What persons wanted of shifts, by the log.
#[derive(Debug, Default)]
pub(super) struct Shifts {
    /// Of which groups, by index.
    wanted: BTreeMap<u64, Vec<GroupName>>,
    /// How often a person let one take its next step.
    skipped: BTreeMap<ShiftId, usize>,
    ended: BTreeSet<ShiftId>,
    /// Since when each that waits for a person has been shown so.
    waits: BTreeMap<ShiftId, Micros>,
}

impl Shifts {
    /// The steps there: each but the first follows one that was compared and was fit for as long as it had to be.
    fn climbs(&self, shift: &Shift) -> Finding {
        let mut skips = self.skipped.get(&shift.id).copied().unwrap_or_default();
        for pair in shift.rungs.windows(2) {
            let [before, after] = pair else { continue };
            if after.share <= before.share {
                continue;
            }
            let fit = before.compared.as_ref().is_some_and(|it| it.found == Found::Fit);
            if let Some(compared) = before.compared.as_ref().filter(|it| fit && plainly_worse(it)) {
                let (id, to) = (shift.id, &shift.to);
                return Err(format!("{id} took {to} for fit: {compared:?}"));
            }
            if let Some(Compared { home, to, .. }) = before.compared.as_ref().filter(|_| fit)
                && let counted = all(home).min(all(to))
                && counted < shift.answers
            {
                let (id, needed) = (shift.id, shift.answers);
                return Err(format!("{id} continued after {counted} of {needed} connections"));
            }
            let lasted = after.since.at.0 - before.since.at.0 >= shift.bake_ms;
            if fit && lasted {
                continue;
            }
            let Some(left) = skips.checked_sub(1) else {
                let Rung { share, .. } = after;
                return Err(format!("{} went up to {share} % too soon", shift.id));
            };
            skips = left;
        }
        Ok(())
    }
}

const fn all(seen: &Seen) -> u64 {
    seen.answered + seen.failed
}

/// Whether anybody would call the other plane worse: it fails most of its users, or lets them wait three times as long.
fn plainly_worse(Compared { home, to, .. }: &Compared) -> bool {
    const FEW: u64 = 50;
    const UNFELT_US: u64 = 20_000;
    let enough = all(home) >= FEW && all(to) >= FEW;
    let fails = 2 * to.failed >= all(to) && 10 * home.failed <= all(home);
    let waits = home.half_us.zip(to.half_us).is_some_and(|(home, to)| to >= 3 * home + UNFELT_US);
    enough && (fails || waits)
}

/// An alarm is raised within a look or two of the leader, and a commit.
const TOLD_WITHIN: Micros = 8 * SECOND;

impl Shifts {
    /// For so long everybody could know that it waits for a person.
    fn alarmed(&self, view: &View, id: ShiftId, calm: Micros) -> Finding {
        let kept = view.ledger.shifts().kept.get(&id);
        let subject = kept.map_or_else(String::new, |shift| format!("shift of {}", shift.group));
        let told = view.ledger.alarms_kept().about(AlarmKind::Stuck, &subject).is_some();
        if calm <= TOLD_WITHIN || told {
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
            let live = shifts.live.get(group).and_then(|id| shifts.kept.get(id));
            let Some(shift) = live else {
                return Err(format!("{} % of {group} are elsewhere, for no shift", route.share));
            };
            if shift.home != route.plane || shift.share() != route.share {
                return Err(format!("{} and the route of {group} differ", shift.id));
            }
        }
        for shift in shifts.kept.values() {
            let wanted = self.wanted.get(&shift.id.index);
            if !wanted.is_some_and(|groups| groups.contains(&shift.group)) {
                return Err(format!("{} was never requested", shift.id));
            }
            if shift.state == State::Ended && !self.ended.insert(shift.id) {
                continue;
            }
            self.climbs(shift)?;
            if shift.state == State::Ended && (shift.verdict.is_none() || shift.why.is_empty()) {
                return Err(format!("{} has ended without a recorded outcome", shift.id));
            }
        }
        Ok(())
    }
}
