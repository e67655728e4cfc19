//! Oracle for a database, based on the acknowledgements that its clients received:
//!
//! - Only the server that was promoted last accepts writes.
//! - A planned switchover, a drill or a rollback loses no acknowledged write, and a failover loses
//!   at most `max_loss`, unless an operator has accepted more.
//! - The bound that a switchover records is not below its real loss.
//! - An application runs on one plane at a time, and its files keep their own `max_loss`. A planned
//!   switchover also brings the files that no gateway has confirmed.
//! - A server discards acknowledged writes only with an operator's permission, or with `rejoin = "auto"`.
//! - With `on_loss = "peer"`, the primary is not stopped while only the controllers are away or an
//!   agent hands over.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use biplane_kernel::controller::View;
use biplane_kernel::lease::{Database, Rejoin};
use biplane_kernel::ledger::{Command, Ledger};
use biplane_kernel::switchover::{AcceptedLoss, Switchover};
use biplane_model::{Epoch, MaxLoss};

use super::{Book, Committed, Finding, Oracle};
use crate::database::{Discarded, Observation};
use crate::queue::Micros;

const MILLION: u64 = 1_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Databases {
    /// The highest index that any controller has published.
    shown: u64,
    settings: Option<Database>,
    /// The permitted clock drift, in millionths.
    drift_ppm: u64,
    /// The epoch of the lease, unless it is revoked or its terms may have changed.
    steady: Option<Epoch>,
    /// The switchovers that gave their target a lease, by its epoch.
    moves: BTreeMap<Epoch, Arc<Switchover>>,
    /// The plane that was promoted last, and its epoch.
    primary: (usize, Option<Epoch>),
    /// The forks that an operator has allowed to be discarded.
    allowed: BTreeSet<String>,
}

impl Databases {
    /// Returns whether a loss of `lost` is within `limit`, which a slow clock may have measured.
    fn is_within(&self, lost: Micros, limit: MaxLoss) -> bool {
        let lost = Duration::from_micros(lost * (MILLION - self.drift_ppm) / MILLION);
        limit != MaxLoss::None && lost <= limit.span()
    }

    fn may_lose(&self, switchover: &Switchover, lost: Micros) -> bool {
        let accepted = match switchover.handover.accepted_loss {
            Some(AcceptedLoss::Any) => true,
            Some(AcceptedLoss::AtMost(span)) => self.is_within(lost, MaxLoss::AtMost(span)),
            None => false,
        };
        let limit = self.settings.as_ref().filter(|_| !switchover.graceful());
        accepted || limit.is_some_and(|settings| self.is_within(lost, settings.max_loss))
    }

    fn admits(&self, switchover: &Switchover, lost: Micros) -> bool {
        let data = switchover.handover.data.as_ref();
        data.is_some_and(|data| data.bound.is_none_or(|bound| self.is_within(lost, bound)))
    }

    /// Checks a promotion's loss. Any switchover since the last promotion may account for it,
    /// because a target can get several leases before it starts.
    fn check_loss(&self, epoch: Epoch, lost: Micros) -> Finding {
        let moves = self.moves.range(..=epoch).filter(|(of, _)| Some(**of) > self.primary.1);
        let mut moves = moves.map(|(_, switchover)| switchover);
        if !moves.clone().any(|it| self.may_lose(it, lost)) {
            return Err(format!(
                "the primary of epoch {epoch} lacks {lost} µs of acknowledged writes, which no switchover may lose"
            ));
        }
        if !moves.any(|it| self.admits(it, lost)) {
            return Err(format!(
                "the primary of epoch {epoch} lacks {lost} µs of acknowledged writes, but the recorded bound is lower"
            ));
        }
        Ok(())
    }
}

impl Oracle for Databases {
    fn name(&self) -> &'static str {
        "databases"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let Command::Rejoin { fork, .. } = command {
                self.allowed.insert(fork.clone());
            }
        }
        Ok(())
    }

    fn published(&mut self, _book: &Book, _at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        self.shown = view.applied;
        let ledger = &view.ledger;
        for (group, lease) in ledger.tenures().iter() {
            let Some((settings, _)) = ledger.database(group) else { continue };
            self.settings.get_or_insert_with(|| settings.clone());
            self.drift_ppm = lease.terms().drift_ppm.into();
            let active = lease.active().filter(|_| ledger.config_version() <= 1);
            self.steady = active.map(|(_, epoch)| epoch);
            for switchover in ledger.switchovers().values().filter(|it| it.group == *group) {
                if let Some(epoch) = switchover.epoch {
                    self.moves.insert(epoch, Arc::clone(switchover));
                }
            }
        }
        Ok(())
    }

    fn restored(&mut self, _lost: &Ledger, _restored: &Ledger) -> Finding {
        (self.shown, self.steady) = (0, None);
        Ok(())
    }

    fn database(&mut self, observation: &Observation) -> Finding {
        let settings = self.settings.as_ref();
        match observation {
            Observation::Accepted { plane } if *plane != self.primary.0 => {
                Err(format!("plane {plane} accepts a write, although the other one was promoted"))
            }
            Observation::RunsTwice => Err("the application runs on both planes".to_owned()),
            Observation::FilesLost { epoch, lost } => {
                let limits = settings.into_iter().flat_map(|it| it.others.values());
                let is_within = limits.into_iter().all(|it| self.is_within(*lost, it.max_loss));
                let mut moves =
                    self.moves.range(..=epoch).filter(|(of, _)| Some(**of) > self.primary.1);
                if moves.any(|(_, it)| {
                    it.handover.accepted_loss.is_some() || (is_within && !it.graceful())
                }) {
                    return Ok(());
                }
                Err(format!(
                    "the files of epoch {epoch} lack {lost} µs of writes, which no switchover may lose"
                ))
            }
            Observation::FilesLeft { plane, epoch }
                if *plane != self.primary.0
                    && self
                        .moves
                        .get(epoch)
                        .is_some_and(|it| it.graceful() && it.handover.accepted_loss.is_none()) =>
            {
                Err(format!("the planned switchover of epoch {epoch} has left files behind"))
            }
            Observation::Promoted { plane, epoch, lost } => {
                lost.map_or(Ok(()), |lost| self.check_loss(*epoch, lost))?;
                self.primary = (*plane, Some(*epoch));
                Ok(())
            }
            Observation::StoppedUnprovoked { epoch }
                if self.steady == Some(*epoch) && settings.is_some_and(|it| it.peer) =>
            {
                Err(format!(
                    "the primary of epoch {epoch} is stopped, although its standby answers"
                ))
            }
            Observation::Discarded(Discarded { fork, was_acknowledged: true })
                if !self.allowed.contains(fork)
                    && settings.is_none_or(|it| it.rejoin != Rejoin::Auto) =>
            {
                Err(format!("the fork {fork} is discarded without permission"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EPOCH: Epoch = Epoch { generation: 1, counter: 2 };

    #[test]
    fn detects_second_writer_and_loss_without_switchover() {
        let mut oracle = Databases::default();
        let promoted = |lost| Observation::Promoted { plane: 1, epoch: EPOCH, lost };
        assert_eq!(oracle.database(&Observation::Accepted { plane: 0 }), Ok(()));
        assert!(oracle.database(&promoted(Some(0))).is_err());
        assert_eq!(oracle.database(&promoted(None)), Ok(()));
        assert!(oracle.database(&Observation::Accepted { plane: 0 }).is_err());
    }

    #[test]
    fn permission_covers_only_its_own_fork() {
        let mut oracle = Databases { allowed: ["1-5".to_owned()].into(), ..Databases::default() };
        let discarded = |fork: &str| {
            Observation::Discarded(Discarded { fork: fork.to_owned(), was_acknowledged: true })
        };
        assert_eq!(oracle.database(&discarded("1-5")), Ok(()));
        assert!(oracle.database(&discarded("2-9")).is_err());
    }
}
