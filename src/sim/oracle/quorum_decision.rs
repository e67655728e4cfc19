//! Oracle for guarantee P2 (quorum):
//!
//! - Every route change has a decision in the log.
//! - An automatic decision has health votes (ballots) for its confirmation round from a majority of
//!   the *configured* observers. Isolated observers, which reach no other site, do not count, and
//!   the votes against the source plane come from at least two sites.
//! - Instead of votes against the source, the same leader may have logged that the users of two
//!   gateways fail there (`max_errors`).
//! - Each vote rests on a probe that really began after the round was logged, and really had that
//!   result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::limits::ROUTED_TOGETHER;
use biplane_kernel::ledger::{Cluster, Command, FAILBACK};
use biplane_kernel::switchover::{Event, Kind, Switchover};
use biplane_model::{
    Epoch, GroupName, HealthState, Incarnation, MemberId, PlaneName, QuestionId, ServiceName,
    SiteName, StatePair, SwitchoverId,
};

use super::review::is_way_back;
use super::{Book, Committed, Finding, Oracle, majority};
use crate::queue::Micros;

/// One observer's health vote in one confirmation round.
#[derive(Clone, Debug, Default)]
struct Vote {
    incarnation: Incarnation,
    /// When the observer's latest ballot was written, if that ballot says that it reaches other
    /// sites. `None` if it is isolated.
    reaches: Option<Micros>,
    /// The state that it reported for each service, and when that entry was written.
    states: BTreeMap<ServiceName, (StatePair, Micros)>,
}

type Votes = BTreeMap<MemberId, Vote>;

/// The oracle's own tally of health votes and route changes.
#[derive(Clone, Debug)]
pub(super) struct QuorumDecision {
    cluster: Arc<Cluster>,
    services: Vec<ServiceName>,
    last_sequence: BTreeMap<MemberId, (Incarnation, u64)>,
    votes: BTreeMap<QuestionId, Votes>,
    /// For each routing step of a switchover: a log index at which its configuration was in force,
    /// the confirmation round, and the votes at that point.
    at_route: BTreeMap<SwitchoverId, Vec<(u64, QuestionId, Votes)>>,
    /// The same for each decision about many groups, by its log index.
    at_decision: BTreeMap<u64, Vec<(u64, QuestionId, Votes)>>,
    /// The ways in that a majority of the controllers has found dead.
    dead_ways_in: BTreeSet<(GroupName, PlaneName)>,
    shown: BTreeMap<GroupName, Epoch>,
    /// The number of epochs that each route has skipped, to get above that of a gateway.
    skipped: BTreeMap<GroupName, u64>,
    /// The first epoch of each group that a later configuration added.
    began: BTreeMap<GroupName, Epoch>,
    /// The epoch at which each exclusive group was last seen active. Its route may follow much
    /// later, or never.
    opened: BTreeMap<GroupName, Epoch>,
    /// The epochs that each switchover gave to its target. Its record drops one that it takes back.
    activated: BTreeMap<SwitchoverId, Vec<Epoch>>,
    judged: BTreeSet<SwitchoverId>,
    /// The moves that operators proposed, by the log index of the proposal.
    proposed: BTreeMap<u64, Vec<(GroupName, PlaneName)>>,
    /// The log index of the first evidence from two gateways that a plane fails a group's users,
    /// by the term in which it was logged.
    users_fail: BTreeMap<(GroupName, PlaneName, u64), u64>,
    /// The same from any gateway, which is enough for an approval.
    users_seem_to_fail: BTreeMap<(GroupName, PlaneName, u64), u64>,
}

impl QuorumDecision {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        Self {
            cluster: Arc::clone(cluster),
            services: cluster.services.keys().cloned().collect(),
            last_sequence: BTreeMap::new(),
            votes: BTreeMap::new(),
            at_route: BTreeMap::new(),
            at_decision: BTreeMap::new(),
            dead_ways_in: BTreeSet::new(),
            shown: BTreeMap::new(),
            skipped: BTreeMap::new(),
            began: BTreeMap::new(),
            opened: BTreeMap::new(),
            activated: BTreeMap::new(),
            judged: BTreeSet::new(),
            proposed: BTreeMap::new(),
            users_fail: BTreeMap::new(),
            users_seem_to_fail: BTreeMap::new(),
        }
    }

    /// Records an observer's (incarnation, sequence number). Returns false unless it is newer than
    /// the previous one.
    fn record_if_newer(&mut self, observer: MemberId, word: (Incarnation, u64)) -> bool {
        let before = self.last_sequence.get(&observer).copied();
        let news = before.is_none_or(|before| word > before);
        if news {
            self.last_sequence.insert(observer, word);
        }
        news
    }

    /// Checks each switchover that created an epoch, once. This must happen while the `Book` still
    /// holds its probes.
    fn judge_all<'a>(
        &mut self,
        book: &Book,
        all: impl Iterator<Item = &'a Arc<Switchover>>,
    ) -> Finding {
        for switchover in all.filter(|s| s.epoch.is_some()) {
            if self.judged.insert(switchover.id) {
                self.judge(book, switchover)?;
            }
        }
        Ok(())
    }

    fn judge(&self, book: &Book, s: &Switchover) -> Finding {
        let asked = book.committed(s.id.index).and_then(|entry| entry.envelope.as_ref());
        let commands = asked.map_or(&[][..], |envelope| &envelope.commands);
        // Drills, shifts, evacuations and failbacks have oracles of their own.
        let drilled = s.kind == Kind::Planned
            && (s.drill.is_some()
                || s.shift.is_some()
                || s.evacuation.is_some()
                || is_way_back(s)
                || s.by == FAILBACK);
        let leader = self.cluster.groups.get(&s.group).and_then(|it| it.follows.as_ref());
        let follows = s.is_of_follower() && leader.is_some();
        let stands = drilled
            || follows
            || commands.iter().any(|command| match (s.kind, command) {
                (Kind::Automatic | Kind::Approved, Command::Decide { moves, .. }) => {
                    moves.iter().any(|m| m.group == s.group && m.to == s.to)
                }
                (Kind::Planned | Kind::Forced, Command::Switch(switch)) => {
                    switch.moved.group == s.group && switch.moved.to == s.to
                }
                // One operator proposed the switchover earlier, and another approves it in this
                // entry.
                (Kind::Planned | Kind::Forced, Command::Answer { ask, approve: true, .. }) => {
                    let proposed = self.proposed.get(&ask.index).into_iter().flatten();
                    proposed.clone().any(|(group, to)| *group == s.group && *to == s.to)
                }
                (Kind::Forced, Command::Reconfigure(_)) => made_exclusive(book, s),
                _ => false,
            });
        if !stands {
            return Err(format!("{} has no decision in the log at its index", s.id));
        }
        if s.kind == Kind::Forced {
            return Ok(());
        }
        let counts =
            self.at_route.get(&s.id).into_iter().chain(self.at_decision.get(&s.id.index)).flatten();
        let mut why = format!("{} was routed by no step in the log", s.id);
        for (index, round, votes) in counts {
            match self.count(book, s, (*index, *round), votes) {
                Ok(()) => return Ok(()),
                Err(short) => why = format!("{} ({} {}): {short}", s.id, s.kind, round),
            }
        }
        Err(why)
    }

    /// Checks the votes that a confirmation round had at the routing step, under the configuration
    /// at `index`.
    fn count(
        &self,
        book: &Book,
        s: &Switchover,
        (index, round): (u64, QuestionId),
        votes: &Votes,
    ) -> Finding {
        let cluster = book.settings.at(index).ok_or("no configuration is in force")?;
        if book.settings.at(round.index).is_none_or(|then| !Arc::ptr_eq(then, cluster)) {
            return Err("it was asked of another configuration".to_owned());
        }
        let settings = cluster.groups.get(&s.group).ok_or("an unknown group")?;
        let critical = |name: &&ServiceName| {
            cluster.services.get(*name).is_some_and(|service| service.critical)
        };
        let plane = |name| cluster.plane_index(name).ok_or("an unknown plane");
        let from = plane(&s.from)?;
        let to = plane(&s.to)?;
        let asked = book.entries.get(&(round.index, round.term)).map_or(0, |q| q.born);
        let needed = majority(cluster.members.len() + cluster.observers.len());
        let mut votes = votes.clone();
        votes.retain(|id, _| cluster.is_observer(*id));
        let votes = &votes;
        for name in settings.services.iter().filter(critical) {
            let up = voters(votes, name, to, HealthState::Up);
            if up.len() < needed {
                return Err(format!(
                    "{} of {needed} ballots say that {name} is up on {}",
                    up.len(),
                    s.to
                ));
            }
            self.probed(book, votes, &up, (name, to), asked, true)?;
        }
        if s.kind == Kind::Planned {
            return Ok(());
        }
        let mut sites: BTreeSet<&SiteName> = BTreeSet::new();
        let mut out = false;
        for name in settings.services.iter().filter(critical) {
            // In a drill the source may be healthy, and then a majority must vote that it is up.
            let rehearsed = s.drill.map(|_| HealthState::Up);
            for claimed in rehearsed.into_iter().chain([HealthState::Down]) {
                let against = voters(votes, name, from, claimed);
                sites.extend(against.iter().filter_map(|observer| self.site(book, *observer)));
                if against.len() >= needed {
                    out = true;
                    let passed = claimed == HealthState::Up;
                    self.probed(book, votes, &against, (name, from), asked, passed)?;
                }
            }
        }
        let known =
            if s.kind == Kind::Approved { &self.users_seem_to_fail } else { &self.users_fail };
        let evidence = known.get(&(s.group.clone(), s.from.clone(), round.term));
        if settings.policy.max_errors.is_some() && evidence.is_some_and(|at| *at <= index + 1) {
            return Ok(());
        }
        if self.dead_ways_in.contains(&(s.group.clone(), s.from.clone())) {
            return Ok(());
        }
        if !out {
            return Err(format!("no critical service is down on {} by {needed} ballots", s.from));
        }
        // An operator may know more than the observers, so after an approval the votes need not
        // come from two sites.
        if s.kind == Kind::Approved {
            return Ok(());
        }
        let target_site = self.cluster.plane_site(&s.to);
        if sites.len() < 2 || sites.iter().all(|site| Some(*site) == target_site) {
            return Err("the ballots against the source come from one site".to_owned());
        }
        Ok(())
    }

    fn site(&self, book: &Book, observer: MemberId) -> Option<&SiteName> {
        let joined = || self.cluster.members.values().nth(*book.seats.get(&observer)?);
        let controller =
            self.cluster.members.get(&observer).or_else(joined).map(|controller| &controller.site);
        controller.or_else(|| self.cluster.observers.get(&observer).map(|beside| &beside.site))
    }

    /// Returns whether another site has a controller or an address in `references` for this
    /// observer to reach.
    fn has_outside(&self, book: &Book, observer: MemberId) -> bool {
        let own = self.site(book, observer);
        let mut controllers = self.cluster.members.values().map(|controller| &controller.site);
        controllers.any(|site| Some(site) != own)
            || self.cluster.references.keys().any(|site| Some(site) != own)
    }

    /// Checks that each of these votes rests on a probe that began after the request at `asked`,
    /// and whose result was `passed`.
    fn probed(
        &self,
        book: &Book,
        votes: &Votes,
        voters: &[MemberId],
        what: (&ServiceName, usize),
        asked: Micros,
        passed: bool,
    ) -> Finding {
        let (name, plane) = what;
        let service = self.services.iter().position(|s| s == name).ok_or("an unknown service")?;
        for controller in voters {
            let Some(vote) = votes.get(controller) else { continue };
            let claimed = vote.states.get(name).map_or(0, |(_, claimed)| *claimed);
            let outside = book.outside.get(&(*controller, vote.incarnation)).into_iter().flatten();
            let reached = |(began, ended): &(Micros, Micros)| {
                *began >= asked && vote.reaches.is_some_and(|claimed| *ended <= claimed)
            };
            if self.has_outside(book, *controller) && !outside.clone().any(reached) {
                return Err(format!(
                    "member {controller} has reached no other site since the question, and its ballot counts"
                ));
            }
            let watched = (*controller, vote.incarnation, service, plane);
            let seen = book.probes.get(&watched).is_some_and(|probes| {
                probes.iter().any(|p| p.passed == passed && p.began >= asked && p.ended <= claimed)
            });
            if !seen {
                let what = if passed { "up" } else { "down" };
                return Err(format!(
                    "member {controller} says {what} of {name} on plane {plane} without a probe since the \
                     question"
                ));
            }
        }
        Ok(())
    }
}

fn voters(votes: &Votes, service: &ServiceName, plane: usize, state: HealthState) -> Vec<MemberId> {
    let claims =
        |vote: &Vote| vote.states.get(service).is_some_and(|(pair, _)| pair.0[plane] == state);
    votes
        .iter()
        .filter(|(_, v)| v.reaches.is_some() && claims(v))
        .map(|(controller, _)| *controller)
        .collect()
}

/// Returns whether the configuration that took effect at `index` added the group.
fn added(book: &Book, group: &GroupName, index: u64) -> bool {
    let has = |index| Some(book.settings.at(index)?.groups.contains_key(group));
    has(index) == Some(true) && has(index.saturating_sub(1)) == Some(false)
}

/// Returns whether the switchover's own entry made its group exclusive. Such a switchover activates
/// the group on the plane that already has its users.
fn made_exclusive(book: &Book, s: &Switchover) -> bool {
    let exclusive =
        |index| Some(book.settings.at(index)?.groups.get(&s.group)?.exclusive.is_some());
    exclusive(s.id.index) == Some(true) && exclusive(s.id.index.saturating_sub(1)) == Some(false)
}

impl Oracle for QuorumDecision {
    fn name(&self) -> &'static str {
        "quorum_decision"
    }

    fn committed(&mut self, _book: &Book, entry: &Committed) -> Finding {
        let Some(envelope) = &entry.envelope else { return Ok(()) };
        // If this entry changes the configuration, the commands before the change use the previous
        // one.
        let mut settings_at = entry.index.saturating_sub(1);
        for command in &envelope.commands {
            match command {
                Command::Configure(_) | Command::Reconfigure(_) => settings_at = entry.index,
                Command::Report { observer, incarnation, seq, .. } => {
                    self.record_if_newer(*observer, (*incarnation, *seq));
                }
                Command::Ballot { question, observer, incarnation, seq, isolated, states } => {
                    if !self.record_if_newer(*observer, (*incarnation, *seq)) {
                        continue;
                    }
                    let votes = self.votes.entry(*question).or_default();
                    let vote = votes.entry(*observer).or_default();
                    if vote.incarnation != *incarnation {
                        *vote = Vote { incarnation: *incarnation, ..Vote::default() };
                    }
                    vote.reaches = (!*isolated).then_some(entry.born);
                    let claimed =
                        states.iter().map(|(name, pair)| (name.clone(), (*pair, entry.born)));
                    vote.states.extend(claimed);
                }
                Command::UsersFail { group, plane, gateways, .. } => {
                    let against = (group.clone(), plane.clone(), entry.term);
                    self.users_seem_to_fail.entry(against.clone()).or_insert(entry.index);
                    if gateways.values().filter(|it| it.recent.failed > 0).count() >= 2 {
                        self.users_fail.entry(against).or_insert(entry.index);
                    }
                }
                Command::WayIn { group, votes: Some(votes) }
                    if votes.controllers.len() >= majority(self.cluster.members.len()) =>
                {
                    self.dead_ways_in.insert((group.clone(), votes.plane.clone()));
                }
                // A decision about many groups changes their routes too.
                Command::Decide { question, moves } if moves.len() >= ROUTED_TOGETHER => {
                    let votes = self.votes.get(question).cloned().unwrap_or_default();
                    self.at_decision.entry(entry.index).or_default().push((
                        settings_at,
                        *question,
                        votes,
                    ));
                }
                Command::Propose(switch) => {
                    let moved = (switch.moved.group.clone(), switch.moved.to.clone());
                    self.proposed.entry(entry.index).or_default().push(moved);
                }
                // For an exclusive group, the health votes are counted at the earlier `Fence` step,
                // so its `Route` step names no confirmation round.
                Command::Advance { event: Event::Route, question: None, .. }
                    if self.cluster.groups.values().any(|group| group.exclusive.is_some()) =>
                {
                    continue;
                }
                Command::Advance {
                    switchover,
                    event: Event::Route | Event::Fence,
                    question,
                    ..
                } => {
                    let question = question.unwrap_or(QuestionId { term: 0, index: 0 });
                    let votes = self.votes.get(&question).cloned().unwrap_or_default();
                    let counted = (settings_at, question, votes);
                    self.at_route.entry(*switchover).or_default().push(counted);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn published(&mut self, book: &Book, _at: Micros, node: usize, view: &View) -> Finding {
        for (group, route) in view.routes.iter() {
            let shown = self.shown.get(group).copied();
            if shown.is_some_and(|shown| route.epoch <= shown) {
                continue;
            }
            self.shown.insert(group.clone(), route.epoch);
            // The epoch counter of a group added later starts at the index of that configuration.
            if added(book, group, route.epoch.counter) {
                self.began.insert(group.clone(), route.epoch);
            }
            // When a group becomes exclusive, its epoch counter continues above the log index of
            // that configuration, and a switchover in the same entry activates the group. If a
            // later switchover overtakes that one, it uses the epoch that was reserved for the
            // activation.
            let opened = view.ledger.switchovers().values().rev().find(|s| {
                s.group == *group && s.id.index < route.epoch.counter && made_exclusive(book, s)
            });
            let newer = |s: &&Arc<Switchover>| {
                self.began.get(group).is_none_or(|began| began.counter < s.id.index)
            };
            if let Some(opened) = opened.filter(newer) {
                let began = Epoch { counter: opened.id.index, ..route.epoch };
                self.began.insert(group.clone(), began);
            }
            let began = match self.began.get(group) {
                Some(epoch) => epoch.counter,
                None if self.cluster.groups.contains_key(group) => 1,
                None => return Err(format!("{group} is shown, and no configuration brought it")),
            };
            let since = view.ledger.switchovers().values().filter(|s| s.id.index >= began);
            let of_group: Vec<_> = since.filter(|s| s.group == *group).collect();
            // An exclusive group's plane gets its epoch before the route changes. If another
            // switchover then changes the route, the two share one epoch and count once.
            let opened = of_group.iter().flat_map(|s| {
                let activated = self.activated.get(&s.id).into_iter().flatten().copied();
                activated.chain(s.epoch).map(|epoch| (epoch, &s.to))
            });
            let opened = opened.filter(|(epoch, _)| *epoch <= route.epoch);
            let moved = opened.collect::<BTreeSet<_>>().len();
            let has = |s: &Switchover, step: &str| s.steps.iter().any(|x| x.step == step);
            let back = |s: &Switchover| if has(s, "fencing") { "undone" } else { "undoing" };
            let undone = of_group.iter().filter(|s| has(s, back(s))).count();
            let shifts = view.ledger.shifts().kept.values().filter(|shift| shift.group == *group);
            let shared = shifts.flat_map(|shift| &shift.rungs);
            let shared = shared.filter(|rung| rung.epoch.counter > began).count();
            let mut commands =
                book.chain.iter().flat_map(|it| &it.envelope).flat_map(|it| &it.commands);
            let outranks = |it: &Command| matches!(it, Command::Outrank { group: of, above } if of == group && above.next() == route.epoch);
            let skipped = self.skipped.entry(group.clone()).or_default();
            if let Some(shown) =
                shown.filter(|it| it.next() < route.epoch && commands.any(outranks))
            {
                *skipped += route.epoch.counter - shown.counter;
            }
            let changes = route.epoch.counter - began - *skipped;
            // A database's lease may be given and taken back between two publications.
            let unseen = of_group.iter().filter(|s| {
                has(s, "fenced") && s.epoch.is_none() && !self.activated.contains_key(&s.id)
            });
            if changes != (moved + unseen.count() + undone + shared) as u64 {
                return Err(format!(
                    "node {} shows epoch {} of {group}, but the ledger holds {moved} moves, {shared} shares and {undone} \
                     returns since epoch counter {began}",
                    node + 1,
                    route.epoch
                ));
            }
            self.judge_all(book, of_group.into_iter())?;
        }
        for (group, lease) in view.ledger.tenures() {
            let Some((_, epoch)) = lease.active() else { continue };
            if self.opened.insert(group.clone(), epoch) != Some(epoch) {
                let of_group = |s: &&Arc<Switchover>| s.group == *group;
                let of_group = view.ledger.switchovers().values().filter(of_group);
                for activating in of_group.clone().filter(|s| s.epoch == Some(epoch)) {
                    self.activated.entry(activating.id).or_default().push(epoch);
                }
                self.judge_all(book, of_group)?;
            }
        }
        Ok(())
    }
}
