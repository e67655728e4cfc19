//! The leader logs what the controllers find about the ways in, whenever that changes.

use std::collections::BTreeSet;

use crate::controller::paths::survey::Survey;
use crate::controller::{Context, Sink};
use crate::ledger::{Command, DeadWayIn, Withdrawal};

/// Proposes the votes on each group for which they make another finding than the logged one.
pub(crate) fn propose_ways_in(cx: &Context, out: &mut Sink, survey: &Survey<'_>) {
    let ledger = &cx.ledger;
    let logged = ledger.groups().iter().filter(|(_, state)| state.dead_way_in.is_some());
    let mut groups: BTreeSet<_> = logged.map(|(group, _)| group).collect();
    if survey.has_dead_way_in() {
        groups.extend(survey.groups_with_way_in());
    }
    let gist = |it: &DeadWayIn| (it.plane.clone(), it.from_two_sites, it.term);
    for group in groups {
        let mut found = survey.way_in_votes(group).into_iter().filter_map(|votes| {
            let finding = ledger.way_in_finding(&votes)?;
            Some((votes, finding))
        });
        let (votes, finding) = found.next().unzip();
        if finding.as_ref().map(gist) != ledger.dead_way_in(group).map(gist) {
            out.propose(Command::WayIn { group: group.clone(), votes });
        }
    }
}

/// Proposes the withdrawn gateways of each group for which they differ from the logged ones.
pub(crate) fn propose_withdrawals(cx: &Context, out: &mut Sink, survey: &Survey<'_>) {
    let gist = |it: &Withdrawal| (it.address, std::mem::discriminant(&it.cause));
    for group in survey.groups_with_gateways() {
        let addresses = survey.withdrawals(group);
        if !addresses.iter().map(gist).eq(cx.ledger.withdrawn(group).iter().map(gist)) {
            out.propose(Command::Withdraw { group: group.clone(), addresses });
        }
    }
}
