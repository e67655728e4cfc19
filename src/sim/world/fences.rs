//! Tells the oracles how agents react to fences, and which leases they request and receive.

use biplane_kernel::lease::{Agent, AgentInput, Refusal, Renewal, RenewalReply};
use biplane_model::{Epoch, GroupName, Moment};

use super::agents::Holders;
use super::env::Env;
use crate::queue::Micros;

/// A group, the epoch of the agent's lease, and the older epoch of a fence that the agent learns
/// of.
pub(super) type SurvivingLease = (GroupName, Epoch, Epoch);

/// Returns the leases that must survive `input`: those that have time left, and whose epoch is
/// newer than that of a fence which `input` reports.
pub(super) fn outlasting(agent: &Agent, moment: Moment, input: &AgentInput) -> Vec<SurvivingLease> {
    let outlasts = |group: &GroupName, fenced: Epoch, stop| {
        let right = agent.right(group, moment)?;
        // `stop` is the time needed to stop the service, which new settings from a controller may
        // increase.
        let lasts = right.epoch > fenced && moment + stop < right.until;
        lasts.then(|| (group.clone(), right.epoch, fenced))
    };
    match input {
        AgentInput::Followed(table) => {
            let fenced = table.iter().filter(|(_, entry)| {
                entry.fence.as_ref().is_some_and(|fence| fence.plane == *agent.plane())
            });
            fenced.filter_map(|(group, entry)| outlasts(group, entry.epoch, entry.stop)).collect()
        }
        AgentInput::Renewed(answers) => {
            let fenced = answers.iter().filter_map(|answer| match answer {
                RenewalReply::Refused(renewal, Refusal::Fenced { epoch, .. }) => {
                    outlasts(&renewal.group, *epoch, std::time::Duration::ZERO)
                }
                _ => None,
            });
            fenced.collect()
        }
        _ => Vec::new(),
    }
}

impl Holders {
    /// Reports to the oracles whether an agent kept its leases after learning of fences of older
    /// epochs.
    pub(super) fn report_known_fences(
        &self,
        env: &mut Env,
        which: usize,
        moment: Moment,
        rights: Vec<SurvivingLease>,
    ) {
        for (group, held, fenced) in rights {
            let agent = self.hosts[which].machine.as_ref();
            let right = agent.and_then(|agent| agent.right(&group, moment));
            let goes_on = right.is_some_and(|right| right.epoch == held);
            env.ask_oracles(|oracle, _| oracle.told(which, &group, (held, fenced), goes_on));
        }
    }

    /// Reports to the oracles an agent's requests to acquire or renew leases.
    pub(super) fn renews(&self, env: &mut Env, which: usize, renewals: &[Renewal]) {
        for Renewal { group, epoch, .. } in renewals {
            let Some(kept) = self.hosts[which].kept.get(group).copied() else { continue };
            env.ask_oracles(|oracle, _| oracle.renews(which, group, *epoch, kept));
        }
    }
}

/// Reports to the oracles the grants for renewals that were sent at the true time `sent`.
pub(super) fn renewed(env: &mut Env, sent: Micros, answers: &[RenewalReply]) {
    for answer in answers {
        if let RenewalReply::Granted(renewal) = answer {
            env.ask_oracles(|oracle, _| oracle.granted(sent, renewal));
        }
    }
}
