//! The leader's upkeep of approval requests: it closes those whose cause is gone, and starts
//! confirmation rounds for approved ones.

use std::ops::Bound;
use std::sync::Arc;

use biplane_model::{AskId, Reason, reasons, whole_ms};
use serde::{Deserialize, Serialize};

use crate::controller::round::ask::Questions;
use crate::controller::{Context, Sink, limits};
use crate::ledger::{ApprovalRequest, AskState, Command, Evidence, Ledger};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Approvals {
    /// The next check continues after this request.
    looked_at: Option<AskId>,
}

impl Approvals {
    /// Checks a bounded batch of approval requests, in rotation. Closes those whose cause is gone,
    /// and repeats the confirmation round for approved ones until the votes decide. A denial
    /// suppresses new requests for a time, but is also closed when its cause is gone.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink, rounds: &mut Questions) {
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
                    rounds.ask_soon(cx, &ask.group);
                }
                None => {}
            }
        }
    }
}

/// Returns why an approval request is obsolete, if it is.
fn why_over(ledger: &Ledger, ask: &ApprovalRequest) -> Option<Reason> {
    // A request to certify that a fenced plane has stopped only becomes void when that fencing
    // ends.
    if ask.certifies.is_some() {
        return None;
    }
    let route = ledger.routes().get(&ask.group);
    let is_for_failover = ask.proposes.is_none() && ask.shifts.is_none();
    // The step of a shift, or a rollback, leaves users on the failed plane.
    let is_still_due = || {
        is_for_failover
            && ledger
                .facts_toward(&ask.group, &ask.to, Evidence::Reports)
                .is_some_and(|it| it.target_name == ask.to)
    };
    if route.is_none_or(|route| route.epoch != ask.base && !is_still_due()) {
        return Some(reasons::route_changed());
    }
    if !is_for_failover {
        return None;
    }
    let facts = ledger.facts_toward(&ask.group, &ask.to, Evidence::Reports)?;
    // Reports may lag behind the health votes. Closing a request that the votes still support would
    // only reopen it at once.
    let round = ledger.groups().get(&ask.group).and_then(|state| state.question);
    let voted = round.and_then(|q| ledger.facts_toward(&ask.group, &ask.to, Evidence::Ballots(q)));
    let voted_good = voted.as_ref().is_some_and(|voted| voted.source.good());
    let voted_out =
        voted.is_some_and(|voted| voted.source.out(voted.out_when, voted.policy.degraded_is_out));
    // An approval ends the round whose votes had found the fault. Until the next round has votes,
    // the reports may still be those from before the fault.
    let window = whole_ms(ledger.config()?.timing.question_window);
    let is_just_approved = matches!(&ask.state, AskState::Approved { done, .. }
        if ledger.wall().0.saturating_sub(done.at.0) < window);
    let has_recovered = facts.source.good() && !voted_out && (voted_good || !is_just_approved);
    has_recovered.then_some(reasons::active_plane_recovered())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::Move;
    use crate::policy::Mode;

    #[test]
    fn approval_request_closes_when_active_plane_recovers() {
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

    #[test]
    fn quick_approval_outlasts_reports_from_before_the_fault() {
        let mut f = Fixture::new(many(1, Mode::Ask));
        f.vote([Down, Up]);
        let question = f.cx.ledger.groups()[&shop()].question.unwrap();
        let base = f.cx.ledger.routes()[&shop()].epoch;
        let moves = vec![Move { group: shop(), to: plane("west"), base }];
        f.log(Command::Ask { question, moves });
        let ask = f.cx.ledger.groups()[&shop()].ask.unwrap();
        let (by, reason) = ("operator".to_owned(), String::new());
        f.log(Command::Answer { request: f.key(), by, ask, approve: true, reason });
        f.log(Command::Question { groups: [shop()].into(), config: 1, why: Reason::default() });
        for observer in [1, 2, 3].map(biplane_model::MemberId) {
            f.report_of(observer, [Up, Up]);
        }
        Approvals::default().watch(&f.cx, &mut f.out, &mut Questions::default());
        assert_eq!(f.out.commands(), []);
        f.report([Up, Up]);
        Approvals::default().watch(&f.cx, &mut f.out, &mut Questions::default());
        assert!(matches!(f.out.commands(), [Command::AskOver { .. }]), "the new votes close it");
    }
}
