//! Tests what the leader claims about the future, by trying it. If `ready` or `explain` says that a
//! group would fail over, its plane is destroyed. After a dry run, the switchover is requested.
//!
//! A claim is only about the world as Biplane can know it. So it is tested when the faults in force
//! are ones that it must have noticed, and any further action ends the test without a verdict.

use biplane_kernel::controller::{self, ClientRequest, Input, RequestId, Response, View};
use biplane_kernel::ledger::{AskState, Ledger, Mode};
use biplane_kernel::policy::Demand;
use biplane_kernel::switchover::{Hook, Kind, State};
use biplane_model::{GroupName, whole_ms};

use super::World;
use crate::action::{Action, AgentTrouble, Forecast, ProcessSelector};
use crate::client::{ClientOperation, dry_run};
use crate::cluster::{OBSERVERS, PLANES, plane};
use crate::database::DatabaseTrouble;
use crate::holders::AGENTS;
use crate::oracle::review::{switchovers_of, time_to_move};
use crate::paths::{PathState, Via};
use crate::plane::ServiceState;
use crate::queue::{MS, Micros, SECOND};
use crate::troubles::Trouble;

/// Time after any action or fault until the leader's claims are tested.
const SETTLED_AFTER: Micros = 4 * SECOND;
/// The time for which a plane may still count as failing after its users' errors have ended.
const ERRORS_KEPT: Micros = 20 * SECOND;
/// The time until the checks of paths have seen the end of a fault.
const REPAIR_NOTICED: Micros = 12 * SECOND;
/// The time for which the hosts of a destroyed site stay down.
const DESTROYED_FOR: Micros = 600 * SECOND;

/// The outcome that a claim predicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Promise {
    /// Every gateway's users are served on the target.
    Served,
    /// A failover begins.
    Failover,
    NoFailover,
    /// The leader answers this dry run.
    Answer(RequestId),
    /// The requested switchover is done.
    Switchover,
    NoSwitchover,
}

/// A claim whose outcome is awaited.
#[derive(Clone, Debug)]
pub(super) struct TestedClaim {
    forecast: Forecast,
    group: GroupName,
    target: usize,
    promise: Promise,
    /// The log index at the claim.
    index: u64,
    began: Micros,
    due: Micros,
}

/// Returns the time that Biplane may need to notice a fault, or `None` if no claim covers it.
const fn noticed_within(trouble: Trouble) -> Option<Micros> {
    Some(match trouble {
        Trouble::Receiver | Trouble::Hook(Hook::After) => 0,
        Trouble::Dead(_)
        | Trouble::Blind(_)
        | Trouble::ControllerDown(_)
        | Trouble::ObserverDown => 8 * SECOND,
        Trouble::GatewayPath(_, PathState::Blocked | PathState::Crossed) => 12 * SECOND,
        Trouble::NoAgent(_)
        | Trouble::Hook(Hook::Replication)
        | Trouble::Agent(_, AgentTrouble::Crash | AgentTrouble::CutOff)
        | Trouble::Database(_, DatabaseTrouble::Crash | DatabaseTrouble::ReplicationCut) => {
            22 * SECOND
        }
        _ => return None,
    })
}

/// Returns whether a timer or a running operation may move the group, or change what holds it.
fn may_change_by_itself(ledger: &Ledger, group: &GroupName) -> bool {
    let is_scheduled = ledger.config().is_none_or(|config| {
        !config.freezes.is_empty() || config.groups.values().any(|it| it.drill.is_some())
    });
    let is_due = ledger
        .groups()
        .values()
        .any(|it| it.home_well.is_some() || it.split.as_ref().is_some_and(|it| it.due.is_some()));
    is_scheduled
        || is_due
        || ledger.asks().values().any(|it| it.state.live() && it.proposes.is_some())
        || !ledger.drills().live.is_empty()
        || ledger.site_drill().is_some()
        || ledger.shifts().running_for(group).is_some_and(|it| it.until.is_some())
        || ledger.switchovers().values().any(|it| !it.state.ended() && it.state != State::Paused)
}

impl World {
    /// Returns the time from which claims can be tested, unless a fault in force rules that out.
    pub(crate) fn claims_hold_from(&self) -> Option<Micros> {
        let (book, troubles) = (&self.env.book, self.troubles());
        let lag = troubles
            .in_force()
            .try_fold(SETTLED_AFTER, |lag, it| Some(lag.max(noticed_within(it)?)))?;
        // The evidence of users' errors outlasts their end.
        let since = troubles.changed.saturating_sub(ERRORS_KEPT);
        let has_failed_users = troubles.any_since(since, |it| matches!(it, Trouble::Users(_)));
        let lag = if has_failed_users { lag.max(ERRORS_KEPT) } else { lag };
        Some((troubles.changed + lag).max(book.acted_at + SETTLED_AFTER))
    }

    pub(super) fn test_claim(&mut self, forecast: Forecast, group: GroupName) {
        if let Err(why) = self.begin_test(forecast, &group) {
            self.idle.in_vain.push((Action::Test { forecast, group }, why));
        }
    }

    /// Ends the running test, with a note, so that its claim does not look confirmed.
    pub(crate) fn abandon_claim(&mut self, why: &'static str) {
        if let Some(TestedClaim { forecast, group, .. }) = self.claim.take() {
            self.idle.in_vain.push((Action::Test { forecast, group }, why));
        }
    }

    /// Returns what the leader claims now.
    fn claim_of(&self, forecast: Forecast, group: &GroupName) -> Result<TestedClaim, &'static str> {
        let now = self.env.now;
        let leader = self.leader().ok_or("there was no leader")?;
        let node = &self.processes.nodes[leader];
        let view = node.controller.as_ref().ok_or("there was no leader")?.view();
        let route = view.routes.get(group).ok_or("there was no such group")?;
        let source = self.env.cluster.plane_index(&route.plane).ok_or("there was no such plane")?;
        // A split must survive the loss of either plane, and `ready-for-site` tries that of its route.
        let is_reversed = forecast == Forecast::Ready && view.ledger.is_split(group);
        let source = if is_reversed { 1 - source } else { source };
        let sleeps = self.env.params.shape.wake.is_some() && !self.planes.serves(group, 1 - source);
        if sleeps || may_change_by_itself(&view.ledger, group) {
            return Err("the outcome depended on an operation, a timer or a hook");
        }
        if !self.planes.serves(group, source) {
            return Err("the active plane had failed already");
        }
        let has_lost_host =
            self.troubles().any(|it| matches!(it, Trouble::Agent(on, _) if on == source))
                || view.ledger.tenure(group).is_some_and(|it| it.buried().next().is_some());
        let loses_host =
            forecast == Forecast::ReadyForSite || (forecast == Forecast::Ready && has_lost_host);
        if loses_host && self.env.params.shape.keep {
            return Err("with `on_loss keep`, a person must confirm that the lost hosts are off");
        }
        let demand = self.env.params.shape.rule.as_ref().map(|it| &it.demand);
        if forecast == Forecast::ReadyForSite
            && matches!(demand, Some(Demand::AtMost { yields, .. }) if yields.contains(group))
        {
            return Err("the group yields its room to the other groups of a lost site");
        }
        let promise = match forecast {
            Forecast::Ready | Forecast::ReadyForSite => {
                let readiness = view.group_readiness(view.made, group);
                readiness
                    .filter(|it| it.ready)
                    .map(|_| Promise::Served)
                    .ok_or("the group was not ready")?
            }
            Forecast::Explain => explained(&view, group).ok_or("a hold could end by itself")?,
            Forecast::DryRun => Promise::Switchover,
        };
        let limit = time_to_move(&view.ledger, group, self.env.params.distance.round_trip);
        let (index, target, due) = (view.applied, 1 - source, now + whole_ms(limit) * MS);
        Ok(TestedClaim { forecast, group: group.clone(), target, promise, index, began: now, due })
    }

    fn begin_test(&mut self, forecast: Forecast, group: &GroupName) -> Result<(), &'static str> {
        self.claims_hold_from()
            .filter(|from| *from <= self.env.now)
            .ok_or("not tried: Biplane may not know of all faults")?;
        let claim = self.claim_of(forecast, group)?;
        if forecast != Forecast::DryRun {
            self.destroy(group, 1 - claim.target, forecast == Forecast::ReadyForSite);
            self.claim = Some(claim);
            return Ok(());
        }
        let leader = self.leader().ok_or("there was no leader")?;
        let id = RequestId(self.env.next_number());
        let action = controller::Action::Switch(dry_run(group, &plane(PLANES[claim.target])));
        self.claim = Some(TestedClaim { promise: Promise::Answer(id), ..claim });
        self.feed(leader, Input::Request(ClientRequest::new(id, "operator".to_owned(), action)));
        Ok(())
    }

    /// Ends a group's critical services on a plane, or everything at the plane's site.
    fn destroy(&mut self, group: &GroupName, plane: usize, with_site: bool) {
        let dead = |service| Action::Plane { plane, service, state: ServiceState::Dead };
        let mut actions = Vec::new();
        if with_site {
            // The first two controllers are at the sites of the planes.
            let observers =
                (0..self.env.params.shape.observers).filter(|it| OBSERVERS[*it].1 == PLANES[plane]);
            let processes =
                observers.map(ProcessSelector::Observer).chain([ProcessSelector::Node(plane)]);
            let agents = (plane..AGENTS.min(self.holders.hosts.len())).step_by(PLANES.len());
            actions.push(dead(None));
            actions.extend(processes.map(|who| Action::Crash { who, down: None }));
            actions.extend(agents.map(|which| Action::Agent {
                which,
                trouble: AgentTrouble::Down,
                span: DESTROYED_FOR,
            }));
        } else {
            actions.extend(self.planes.bad(group, plane).map(|(service, _)| dead(Some(service))));
        }
        actions.into_iter().for_each(|action| self.act(action));
    }

    /// Requests the switchover if this is the response to its dry run. Returns whether it is.
    pub(super) fn on_dry_run(&mut self, node: usize, id: RequestId, response: &Response) -> bool {
        let Some(claim) = self.claim.take_if(|it| it.promise == Promise::Answer(id)) else {
            return false;
        };
        let since = self.env.now.saturating_sub(REPAIR_NOTICED);
        let is_repaired = self.troubles().ended_since(since).next().is_some();
        let promise = match response {
            Response::Plan(plan) if !plan.obstacles.is_empty() && is_repaired => {
                self.claim = Some(claim);
                self.abandon_claim("not tried: the obstacle may be a fault that has just ended");
                return true;
            }
            Response::Plan(plan) if !plan.obstacles.is_empty() => Promise::NoSwitchover,
            Response::Plan(plan) if plan.warnings.is_empty() => Promise::Switchover,
            _ => {
                self.claim = Some(claim);
                self.abandon_claim("not tried: the dry run had a warning or no answer");
                return true;
            }
        };
        let (group, to) = (claim.group.clone(), Some(plane(PLANES[claim.target])));
        self.env.book.acted_at = self.env.now;
        self.clients.send_operation(
            &mut self.env,
            node,
            ClientOperation::Switch { group, to, forced: false, loss: None, is_host_off: false },
        );
        self.claim = Some(TestedClaim { promise, ..claim });
        true
    }

    pub(super) fn judge_claim(&mut self) {
        let Some(claim) = self.claim.take() else { return };
        let (ledger, TestedClaim { group, promise, .. }) = (self.ledger(), &claim);
        let since = || switchovers_of(&ledger, group).take_while(|it| it.id.index > claim.index);
        let has_moved = match promise {
            Promise::Served => self.is_served(&ledger, group, claim.target),
            Promise::Failover | Promise::NoFailover => since().any(|it| it.kind == Kind::Automatic),
            Promise::Switchover | Promise::NoSwitchover => {
                since().any(|it| it.kind == Kind::Planned && it.state == State::Done)
            }
            Promise::Answer(_) => false,
        };
        let must_stay = matches!(promise, Promise::NoFailover | Promise::NoSwitchover);
        // The end of a fault may remove an obstacle, or cost an election.
        if self.troubles().changed > claim.began
            && (must_stay || self.troubles().any(Trouble::hinders_decisions))
        {
            self.claim = Some(claim);
            return self.abandon_claim("no verdict: the faults in force changed");
        }
        if !has_moved && self.env.now < claim.due {
            if *promise == Promise::Served {
                self.approve_failover(&ledger, group);
            }
            self.claim = Some(claim);
        } else if has_moved == must_stay {
            let (said, did) =
                if must_stay { ("would not move", "did") } else { ("would move", "has not") };
            let (forecast, seconds) = (claim.forecast, (self.env.now - claim.began) / SECOND);
            let what = format!(
                "`{forecast}` said that {group} {said} to {}, and after {seconds} s it {did}",
                PLANES[claim.target]
            );
            self.env.report("claims", what);
        }
    }

    /// A group is ready also if its failover needs an approval.
    fn approve_failover(&mut self, ledger: &Ledger, group: &GroupName) {
        let policy = ledger.config().and_then(|it| it.groups.get(group)).map(|it| &it.policy);
        let ask = ledger.groups().get(group).and_then(|it| ledger.asks().get(&it.ask?));
        if policy.is_some_and(|it| it.mode == Mode::Ask || it.license.is_some())
            && ask.is_some_and(|it| it.state == AskState::Open {})
            && let Some(leader) = self.leader()
        {
            self.clients.send_operation(
                &mut self.env,
                leader,
                ClientOperation::Answer { approve: true, own: false },
            );
        }
    }

    fn is_served(&self, ledger: &Ledger, group: &GroupName, plane: usize) -> bool {
        let Some(route) = ledger.routes().get(group) else { return false };
        let is_exclusive = ledger.is_exclusive(group);
        let mut gateways = self.gateways.all.iter().enumerate().filter(|(_, it)| it.up);
        // The path to the stopped service of an exclusive group cannot be checked.
        let arrives = |which| {
            is_exclusive
                || self.planes.paths.user_arrives(Via::Gateway(which), plane) == Some(plane)
        };
        route.percent_on(&self.env.cluster.planes[plane].name) == 100
            && self.planes.serves(group, plane)
            && gateways.all(|(which, it)| it.plane(group) == Some(&route.plane) && arrives(which))
            && (!is_exclusive || self.acts(group, plane))
    }
}

/// Reads from `explain` whether the group would fail over by itself.
fn explained(view: &View, group: &GroupName) -> Option<Promise> {
    let explanation = view.explain(view.made, group)?;
    let policy = &view.cluster.as_ref()?.groups.get(group)?.policy;
    let mut closed = explanation.guards.iter().filter(|it| !it.open).map(|it| it.guard.as_str());
    if closed.any(|guard| ["drain", "freeze", "mode"].contains(&guard)) {
        return Some(Promise::NoFailover);
    }
    // The first condition of a healthy group is that its plane fails.
    let is_healthy = explanation.guards.iter().any(|it| it.guard == "source" && !it.open);
    (is_healthy && explanation.would_switch_if.len() == 1 && policy.license.is_none())
        .then_some(Promise::Failover)
}
