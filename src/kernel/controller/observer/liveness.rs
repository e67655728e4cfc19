//! The leader marks silent observers as lost, so that their votes stop counting.

use std::collections::BTreeMap;

use biplane_model::{MemberId, Moment};
use serde::{Deserialize, Serialize};

use crate::controller::{Context, Sink};
use crate::ledger::Command;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Liveness {
    #[serde(rename = "heard")]
    last_contact: BTreeMap<MemberId, Moment>,
    /// A cached (log index, time): while the index is unchanged, no observer can become silent
    /// before that time.
    none_silent: (u64, Moment),
}

impl Liveness {
    pub(crate) fn record_contact(&mut self, controller: MemberId, at: Moment) {
        self.last_contact.insert(controller, at);
    }

    /// Resets the timers, so that a new leader gives every observer the full timeout.
    pub(crate) fn restart(&mut self, cx: &Context) {
        let observers = cx.ledger.config().into_iter().flat_map(|config| config.observers.keys());
        self.last_contact.extend(cx.others().chain(observers.copied()).map(|id| (id, cx.now)));
        self.none_silent = (0, Moment::ZERO);
    }

    /// Proposes `ObserverLost` for each observer that has been silent for too long.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink) {
        let index = cx.ledger.index();
        let (of, until) = self.none_silent;
        if of == index && cx.now <= until {
            return;
        }
        let silence = cx.timing().observer_silence + cx.speeds.quorum().pause;
        self.last_contact.retain(|id, _| !cx.ledger.members().retired.contains_key(id));
        let oldest_contact = self.last_contact.values().min();
        self.none_silent = (index, oldest_contact.map_or(cx.now, |at| *at + silence));
        let lost: Vec<Command> = cx
            .ledger
            .observers()
            .iter()
            .filter(|(controller, state)| {
                let oldest_contact = self.last_contact.get(controller);
                **controller != cx.me
                    && !state.lost
                    && oldest_contact.is_some_and(|at| cx.now.since(*at) > silence)
            })
            .map(|(controller, state)| Command::ObserverLost {
                observer: *controller,
                incarnation: state.incarnation,
            })
            .filter(|command| !out.commands().contains(command))
            .collect();
        // Restart the observer's timer, so that a lost proposal is repeated after another full
        // timeout.
        for command in lost {
            if let Command::ObserverLost { observer, .. } = &command {
                self.last_contact.insert(*observer, cx.now);
            }
            out.propose(command);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn only_silent_observer_is_marked_lost() {
        let mut f = Fixture::new(shared());
        let mut liveness = Liveness::default();
        liveness.restart(&f.cx);
        f.pass(f.cx.timing().observer_silence);
        liveness.record_contact(MemberId(2), f.cx.now);
        liveness.watch(&f.cx, &mut f.out);
        assert_eq!(f.out.commands(), []);
        f.pass(MS);
        liveness.watch(&f.cx, &mut f.out);
        assert!(matches!(f.out.commands(), [Command::ObserverLost { observer: MemberId(3), .. }]));
    }
}
