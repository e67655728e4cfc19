//! What agents are told of fences, and what they make of it.

use biplane_kernel::domain::{Epoch, GroupName, Moment};
use biplane_kernel::lease::{Agent, AgentInput, Answer, Refusal, Renewal};

use super::agents::Holders;
use super::env::Env;
use crate::queue::Micros;

/// A right that an agent has, and the epoch of an older fence that it is told of.
pub(super) type Outlasts = (GroupName, Epoch, Epoch);

/// The rights that no word of this input ends: it tells of fences, they are of older epochs, and there is time left.
pub(super) fn outlasting(agent: &Agent, moment: Moment, input: &AgentInput) -> Vec<Outlasts> {
    let outlasts = |group: &GroupName, fenced: Epoch, stop| {
        let right = agent.right(group, moment)?;
        // Terms that come with the table may call for more time to stop.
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
                Answer::Refused(renewal, Refusal::Fenced { epoch, .. }) => {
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
    /// An agent has been told of older fences than what it may do: it goes on.
    pub(super) fn told_of_fences(
        &self,
        env: &mut Env,
        which: usize,
        moment: Moment,
        rights: Vec<Outlasts>,
    ) {
        for (group, held, fenced) in rights {
            let agent = self.hosts[which].machine.as_ref();
            let right = agent.and_then(|agent| agent.right(&group, moment));
            let goes_on = right.is_some_and(|right| right.epoch == held);
            env.ask_oracles(|oracle, _| oracle.told(which, &group, (held, fenced), goes_on));
        }
    }

    /// An agent asks to go on, or to begin.
    pub(super) fn renews(&self, env: &mut Env, which: usize, renewals: &[Renewal]) {
        for Renewal { group, epoch, .. } in renewals {
            let Some(kept) = self.hosts[which].kept.get(group).copied() else { continue };
            env.ask_oracles(|oracle, _| oracle.renews(which, group, *epoch, kept));
        }
    }
}

/// A controller answers renewals that were sent at this true time.
pub(super) fn renewed(env: &mut Env, sent: Micros, answers: &[Answer]) {
    for answer in answers {
        if let Answer::Granted(renewal) = answer {
            env.ask_oracles(|oracle, _| oracle.granted(sent, renewal));
        }
    }
}
