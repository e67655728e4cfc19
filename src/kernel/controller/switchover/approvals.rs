//! Approval requests: the leader ends those whose cause is gone, and asks the observers about approved ones.

use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::controller::question::ask::Questions;
use crate::controller::{Context, Sink, limits};
use crate::domain::{AskId, Reason, reasons};
use crate::ledger::{ApprovalRequest, AskState, Command, Evidence, Ledger};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Approvals {
    /// The next look continues after this request.
    looked_at: Option<AskId>,
}

impl Approvals {
    /// Asks die with their cause; what was approved is asked about anew until ballots decide. Who denied is not asked again
    /// before its time, but may be when the cause was gone in between. So many at a time, one after the other.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink, questions: &mut Questions) {
        let current = |ask: &&Arc<ApprovalRequest>| {
            let denied = matches!(ask.state, AskState::Denied { .. });
            let group = cx.ledger.groups().get(&ask.group);
            ask.state.live() || (denied && group.is_some_and(|state| state.ask == Some(ask.id)))
        };
        let after = self.looked_at.map_or(Bound::Unbounded, Bound::Excluded);
        let asks: Vec<Arc<ApprovalRequest>> = cx
            .ledger
            .asks()
            .range((after, Bound::Unbounded))
            .map(|(_, ask)| ask)
            .filter(current)
            .take(limits::ASKS_LOOKED_AT)
            .cloned()
            .collect();
        let whole = asks.len() < limits::ASKS_LOOKED_AT;
        self.looked_at = asks.last().map(|ask| ask.id).filter(|_| !whole);
        for ask in asks {
            match why_over(&cx.ledger, &ask) {
                Some(why) => {
                    out.propose(Command::AskOver { ask: ask.id, why });
                }
                None if matches!(ask.state, AskState::Approved { .. }) => {
                    questions.ask_soon(cx, &ask.group);
                }
                None => {}
            }
        }
    }
}

/// Why there is nothing to ask about any more, if there is not.
fn why_over(ledger: &Ledger, ask: &ApprovalRequest) -> Option<Reason> {
    // What people certify is void when its fence ends, and not before.
    if ask.certifies.is_some() {
        return None;
    }
    let route = ledger.routes().get(&ask.group);
    if route.is_none_or(|route| route.epoch != ask.base) {
        return Some(reasons::route_changed());
    }
    if ask.proposes.is_some() {
        return None;
    }
    let facts = ledger.facts(&ask.group, Evidence::Reports)?;
    // Reports may come later than the ballots that say the same: whoever asked by those would ask again at once.
    let question = ledger.groups().get(&ask.group).and_then(|state| state.question);
    let voted = question.and_then(|q| ledger.facts(&ask.group, Evidence::Ballots(q)));
    let voted_out =
        voted.is_some_and(|voted| voted.source.out(voted.out_when, voted.policy.degraded_is_out));
    (facts.source.good() && !voted_out).then_some(reasons::active_plane_recovered())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::Move;
    use crate::policy::Mode;

    #[test]
    fn a_request_ends_when_the_active_plane_recovers() {
        let mut f = Fixture::new(many(1, Mode::Ask));
        f.vote([Down, Up]);
        let question = f.cx.ledger.groups()[&shop()].question.unwrap();
        let base = f.cx.ledger.routes()[&shop()].epoch;
        f.log(Command::Ask {
            question,
            moves: vec![Move { group: shop(), to: plane("west"), base }],
        });
        Approvals::default().watch(&f.cx, &mut f.out, &mut Questions::default());
        assert_eq!(f.out.commands(), []);
        f.report([Up, Up]);
        Approvals::default().watch(&f.cx, &mut f.out, &mut Questions::default());
        assert!(matches!(f.out.commands(), [Command::AskOver { .. }]));
    }
}
