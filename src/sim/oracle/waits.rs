//! Oracle for guarantee P1 (single writer) that checks leases instead of writes: a leader waits
//! until every granted lease has ended on the slowest permitted clock, and a fenced epoch never
//! becomes active again.
//!
//! `single_writer` detects a wait that is too short only if the holder is unreachable, has a slow
//! clock and stops at the last instant. This oracle assumes such a holder for every grant.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::View;
use biplane_kernel::lease::{Proof, Renewal};
use biplane_kernel::ledger::{Command, FenceProof};
use biplane_model::{Epoch, GroupName, HolderName, HostName, SwitchoverId};

use super::{Book, Committed, Finding, Oracle};
use crate::queue::Micros;

const MILLION: u64 = 1_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Waits {
    /// The highest index that any controller has published.
    shown: u64,
    /// The permitted clock drift of each exclusive group, in millionths.
    drift_ppm: BTreeMap<GroupName, u64>,
    /// The true time at which each holder's last lease of an epoch ends on the slowest permitted clock, unless it has
    /// confirmed its stop, or its host was cut off.
    ends: BTreeMap<(GroupName, Epoch), BTreeMap<HolderName, Micros>>,
    hosts: BTreeMap<HolderName, HostName>,
    /// The group and epoch whose leases a switchover waits for, by switchover and the log index of
    /// its fence.
    fences: BTreeMap<(SwitchoverId, u64), (GroupName, Epoch)>,
    /// The log indexes of the fences whose holders have `on_loss = "keep"`, so that time ends no lease.
    kept: BTreeSet<(GroupName, u64)>,
    /// The highest fenced epoch of each group.
    fenced: BTreeMap<GroupName, Epoch>,
}

impl Waits {
    /// Checks a leader's claim, made at `at`, that all leases of this epoch have ended.
    fn waited(&self, at: Micros, leases: &(GroupName, Epoch)) -> Finding {
        let (group, epoch) = leases;
        match self.ends.get(leases).and_then(|it| it.values().max()) {
            Some(end) if at < *end => Err(format!(
                "the leader stops waiting for {group} {} µs before a lease of epoch {epoch} is sure to have ended",
                end - at
            )),
            _ => Ok(()),
        }
    }

    /// Checks that the leases of earlier generations have ended when a group is active at `at`.
    /// After a restore, only time can end them.
    fn outlasted(&self, at: Micros, group: &GroupName, epoch: Epoch) -> Finding {
        let mut earlier = self.ends.keys();
        earlier.try_for_each(|leases| {
            let before = leases.0 == *group && leases.1.generation < epoch.generation;
            if before { self.waited(at, leases) } else { Ok(()) }
        })
    }

    /// Forgets the leases that a command shows to have ended early.
    fn note_stops(&mut self, command: &Command) {
        let fenced = |fences: &BTreeMap<GroupName, u64>, leases: &(GroupName, Epoch)| {
            let index = fences.get(&leases.0);
            self.fences.iter().any(|((_, fence), it)| Some(fence) == index && it == leases)
        };
        match command {
            Command::Register { holder, host, .. } => {
                self.hosts.insert(holder.name.clone(), host.clone());
            }
            Command::Return { holder, fences, resigns, .. } => {
                for (leases, ends) in &mut self.ends {
                    if resigns.contains(&leases.0) || fenced(fences, leases) {
                        ends.remove(&holder.name);
                    }
                }
            }
            Command::Confirm { host, fences, .. } => {
                for (_, ends) in self.ends.iter_mut().filter(|(leases, _)| fenced(fences, leases)) {
                    ends.retain(|name, _| self.hosts.get(name) != Some(host));
                }
            }
            _ => {}
        }
    }

    fn active(&self, group: &GroupName, epoch: Epoch) -> Finding {
        match self.fenced.get(group) {
            Some(fenced) if epoch <= *fenced => {
                Err(format!("{group} is active at epoch {epoch}, but epoch {fenced} was fenced"))
            }
            _ => Ok(()),
        }
    }
}

impl Oracle for Waits {
    fn name(&self) -> &'static str {
        "waits"
    }

    fn granted(&mut self, sent: Micros, renewal: &Renewal) -> Finding {
        let drift = self.drift_ppm.get(&renewal.group).copied().unwrap_or(0);
        let lease = Micros::try_from(renewal.lease.as_micros()).unwrap_or(Micros::MAX);
        let lasts = lease.saturating_mul(MILLION) / (MILLION - drift);
        let ends = self.ends.entry((renewal.group.clone(), renewal.epoch)).or_default();
        let end = ends.entry(renewal.holder.name.clone()).or_default();
        *end = (*end).max(sent + lasts);
        Ok(())
    }

    fn committed(&mut self, book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            self.note_stops(command);
            if let Command::Advance { switchover, proof: Some(proof), .. } = command
                && let FenceProof { fence, proof: Proof::Waited } = proof
                && let Some(leases) = self.fences.get(&(*switchover, *fence))
                // The guarantee does not cover clocks that drift more than the configuration
                // permits.
                && self.drift_ppm.get(&leases.0).is_some_and(|drift| book.worst_ppm <= *drift)
            {
                if self.kept.contains(&(leases.0.clone(), *fence)) {
                    return Err(format!("{switchover} waits out leases that never end"));
                }
                self.waited(entry.born, leases)?;
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        if view.applied <= self.shown {
            return Ok(());
        }
        self.shown = view.applied;
        for (group, lease) in view.ledger.tenures().iter() {
            self.drift_ppm.insert(group.clone(), lease.terms().drift_ppm.into());
            if let Some((_, epoch)) = lease.active() {
                self.active(group, epoch)?;
                if epoch.generation > 1 && book.worst_ppm <= lease.terms().drift_ppm.into() {
                    self.outlasted(at, group, epoch)?;
                }
            }
            let Some(fence) = lease.fence_standing() else { continue };
            if lease.terms().keep && fence.anybody && fence.restored.is_none() {
                self.kept.insert((group.clone(), fence.index));
            }
            self.fenced.insert(group.clone(), fence.epoch);
            if let Some(id) = view.ledger.groups().get(group).and_then(|state| state.switchover) {
                self.fences.insert((id, fence.index), (group.clone(), fence.epoch));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use biplane_kernel::lease::{Holder, Run};

    use super::*;
    use crate::cluster::{group, plane};
    use crate::holders::holder_name;
    use crate::queue::SECOND;

    const EPOCH: Epoch = Epoch { generation: 1, counter: 3 };

    #[test]
    fn wait_covers_last_grant_on_slowest_clock() {
        let mut oracle = Waits::default();
        oracle.drift_ppm.insert(group("shop"), 20_000);
        let renewal = Renewal {
            holder: Holder { name: holder_name(0), run: Run(1) },
            seq: 1,
            group: group("shop"),
            plane: plane("east"),
            epoch: EPOCH,
            lease: Duration::from_millis(980),
            keep: false,
        };
        for sent in [5 * SECOND, 4 * SECOND] {
            assert_eq!(oracle.granted(sent, &renewal), Ok(()));
        }
        assert!(oracle.waited(6 * SECOND - 1, &(group("shop"), EPOCH)).is_err());
        assert_eq!(oracle.waited(6 * SECOND, &(group("shop"), EPOCH)), Ok(()));
    }

    #[test]
    fn detects_fenced_epoch_becoming_active_again() {
        let mut oracle = Waits::default();
        oracle.fenced.insert(group("shop"), EPOCH);
        assert!(oracle.active(&group("shop"), EPOCH).is_err());
        assert_eq!(oracle.active(&group("shop"), EPOCH.next()), Ok(()));
    }
}
