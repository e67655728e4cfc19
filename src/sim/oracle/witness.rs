//! Oracle for what the controllers claim about users (it is unrelated to the controller role
//! `witness`). Each claim must agree with what the simulated users received.
//!
//! | claim | what users must have received |
//! |---|---|
//! | a switchover is verified | on each path, an answer from the new plane between the route change and the claim |
//! | users were served | the same, through at least one gateway |
//! | a switchover is broken | an error or the wrong plane, unless a plane had a fault |
//! | a drill is verified | no gateway kept serving them from the plane that the group had left |
//! | a gateway reaches the standby plane | that path has not long been blocked or misdirected |
//!
//! Claims about a gateway count only while every controller receives its reports.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::controller::{ReadinessResult, ReadinessTopic, View};
use biplane_kernel::ledger::Command;
use biplane_kernel::switchover::{Event, State, Switchover};
use biplane_model::{DrillId, GroupName, SwitchoverId, Verdict, Verification, VerificationResult};

use super::{Book, Committed, Finding, Oracle};
use crate::gateway;
use crate::paths::{PathState, Via, Visit};
use crate::queue::{Micros, SECOND};

/// Time within which controllers learn of a fault on a path: one check and one periodic report.
const NOTICED: Micros = 7 * SECOND;
/// Time within which a drill must end once its users are served by the plane that the group has
/// left.
const DRILL_NOTICES: Micros = 3 * SECOND;

/// The responses that users received, and the claims that remain to be compared with them.
#[derive(Clone, Debug, Default)]
pub(super) struct Witness {
    visits: BTreeMap<GroupName, Vec<(Micros, Visit)>>,
    /// Since when the path of each (gateway, plane) has been blocked, or has led to the other
    /// plane.
    misled: BTreeMap<(usize, usize), Micros>,
    /// When a leader wrote the first entry about each switchover's route.
    routed: BTreeMap<SwitchoverId, Micros>,
    /// When a leader wrote that a switchover is done.
    done: BTreeMap<SwitchoverId, Micros>,
    /// The switchovers in `done` that have not been checked yet.
    claims: BTreeSet<SwitchoverId>,
    drills: BTreeSet<DrillId>,
    next_readiness: Micros,
}

impl Witness {
    fn visits(
        &self,
        group: &GroupName,
        from: Micros,
        to: Micros,
    ) -> impl Iterator<Item = &(Micros, Visit)> + Clone {
        self.visits.get(group).into_iter().flatten().filter(move |(at, _)| (from..=to).contains(at))
    }

    fn judge_switchover(
        &self,
        book: &Book,
        to: usize,
        switchover: &Switchover,
        claim: &Verification,
    ) -> Finding {
        let Switchover { id, group, .. } = switchover;
        let Some((&routed, &done)) = self.routed.get(id).zip(self.done.get(id)) else {
            return Ok(());
        };
        // A DNS answer for the old plane is not a path to the new one.
        let visits = self.visits(group, routed, done).map(|(_, visit)| visit);
        let visits = visits.filter(|it| it.via != Via::Dns || it.sent_to == to);
        let arrived = |it: &Visit| it.answered_by == Some(to) && (it.ok || it.via == Via::Dns);
        if claim.users_served && !visits.clone().any(|it| it.via != Via::Dns && arrived(it)) {
            return Err(format!(
                "{id} says that {} served users, but no user of {group} got its answer",
                switchover.to
            ));
        }
        match claim.result {
            VerificationResult::Verified => {
                let paths: BTreeSet<Via> = visits.clone().map(|it| it.via).collect();
                let mut known = paths
                    .into_iter()
                    .filter(|via| *via == Via::Dns || gateways_connected(book, routed));
                match known.find(|via| !visits.clone().any(|it| it.via == *via && arrived(it))) {
                    Some(via) => Err(format!(
                        "{id} is verified, but no user reached {} {}",
                        switchover.to,
                        describe_path(via)
                    )),
                    None => Ok(()),
                }
            }
            VerificationResult::Broken if was_well(book, routed) && visits.clone().all(arrived) => {
                Err(format!(
                    "{id} is broken ({}), but every user reached {}",
                    claim.broken[0], switchover.to
                ))
            }
            VerificationResult::Broken | VerificationResult::Unverified => Ok(()),
        }
    }

    fn judge_drills(&mut self, book: &Book, view: &View) -> Finding {
        for drill in
            view.ledger.drills().kept.values().filter(|it| it.verdict == Some(Verdict::Succeeded))
        {
            let verified = drill
                .verification
                .as_ref()
                .is_some_and(|it| it.result == VerificationResult::Verified);
            if !verified || !self.drills.insert(drill.id) {
                continue;
            }
            let from = drill.away.and_then(|id| self.done.get(&id));
            let until = drill.back.and_then(|id| self.routed.get(&id));
            let home = view.cluster.as_ref().and_then(|cluster| cluster.plane_index(&drill.home));
            let Some((&from, &until)) =
                from.zip(until).filter(|(from, _)| gateways_connected(book, **from))
            else {
                continue;
            };
            let mut at_home = BTreeMap::new();
            for (at, visit) in
                self.visits(&drill.group, from, until).filter(|(_, it)| it.via != Via::Dns)
            {
                if visit.answered_by != home || Some(visit.sent_to) == home {
                    at_home.remove(&visit.via);
                } else if at - *at_home.entry(visit.via).or_insert(*at) >= DRILL_NOTICES {
                    return Err(format!(
                        "{} is verified, but {} answered its users {}",
                        drill.id,
                        drill.home,
                        describe_path(visit.via)
                    ));
                }
            }
        }
        Ok(())
    }

    fn judge_readiness(&self, book: &Book, at: Micros, view: &View) -> Finding {
        let noticed =
            |since: Micros| since + NOTICED <= at && gateways_connected(book, at - NOTICED);
        for (&(which, plane), _) in self.misled.iter().filter(|(_, since)| noticed(**since)) {
            let Some(plane) = view.cluster.as_ref().map(|cluster| &cluster.planes[plane].name)
            else {
                continue;
            };
            let fine = format!("gateway {} reaches {plane}", gateway::name(which));
            for readiness in view.readiness(view.made).iter().filter(|it| it.standby == *plane) {
                let mut checks =
                    readiness.checks.iter().filter(|it| it.topic == ReadinessTopic::Gateway);
                if checks.any(|it| it.result == ReadinessResult::Ok && it.text.starts_with(&fine)) {
                    return Err(format!(
                        "the readiness of {} says that {fine}, but it does not",
                        readiness.group
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Returns whether every controller has received every gateway's reports since well before `at`.
fn gateways_connected(book: &Book, at: Micros) -> bool {
    book.heard_since.is_some_and(|since| since + 2 * SECOND <= at)
}

/// Returns whether all planes and paths have been free of faults since well before `at`.
fn was_well(book: &Book, at: Micros) -> bool {
    gateways_connected(book, at) && book.well_since.is_some_and(|since| since + NOTICED <= at)
}

fn describe_path(via: Via) -> String {
    match via {
        Via::Gateway(which) => format!("through gateway {}", gateway::name(which)),
        Via::Dns => "at its address in DNS".to_owned(),
    }
}

impl Oracle for Witness {
    fn name(&self) -> &'static str {
        "witness"
    }

    fn visited(&mut self, _book: &Book, at: Micros, visit: &Visit) -> Finding {
        self.visits.entry(visit.group.clone()).or_default().push((at, visit.clone()));
        Ok(())
    }

    fn path_changed(&mut self, at: Micros, via: Via, plane: usize, state: PathState) -> Finding {
        match (via, state) {
            (Via::Dns, _) => {}
            (Via::Gateway(which), PathState::Blocked | PathState::Crossed) => {
                self.misled.entry((which, plane)).or_insert(at);
            }
            (Via::Gateway(which), PathState::Open | PathState::Saturated) => {
                self.misled.remove(&(which, plane));
            }
        }
        Ok(())
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            match command {
                Command::Advance { switchover, event: Event::Route, .. } => {
                    self.routed.entry(*switchover).or_insert(entry.born);
                }
                Command::Advance { switchover, event: Event::Verified, .. }
                    if !self.done.contains_key(switchover) =>
                {
                    self.done.insert(*switchover, entry.born);
                    self.claims.insert(*switchover);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, at: Micros, _node: usize, view: &View) -> Finding {
        let done = |id: &SwitchoverId| {
            view.ledger.switchovers().get(id).filter(|it| it.state == State::Done)
        };
        let finished: Vec<_> = self.claims.extract_if(.., |id| done(id).is_some()).collect();
        for switchover in finished.iter().filter_map(done) {
            let to = view.cluster.as_ref().and_then(|cluster| cluster.plane_index(&switchover.to));
            if let Some((to, claim)) = to.zip(switchover.impact.verification.as_ref()) {
                self.judge_switchover(book, to, switchover, claim)?;
            }
        }
        if at < self.next_readiness {
            return Ok(());
        }
        self.next_readiness = at + SECOND;
        self.judge_drills(book, view)?;
        self.judge_readiness(book, at, view)
    }
}
