//! P2, quorum: behind every change of a route stands a decision in the log; behind every automatic one ballots
//! for its question from a majority of the *configured* observers, none of them isolated, at two sites; and
//! behind every ballot a probe that truly began after the question was written and truly ended so.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::domain::{
    Epoch, GroupName, HealthState, Incarnation, MemberId, PlaneName, QuestionId, ServiceName,
    SiteName, StatePair, SwitchoverId,
};
use biplane_kernel::ledger::{Cluster, Command, FAILBACK};
use biplane_kernel::switchover::{Event, Kind, Switchover};

use super::{Book, Committed, Finding, Oracle, majority};
use crate::queue::Micros;

/// One observer's words to one question.
#[derive(Clone, Debug, Default)]
struct Vote {
    incarnation: Incarnation,
    /// When the entry was written by which it said last that it reaches other sites; nothing when it said that it does not.
    reaches: Option<Micros>,
    /// What it said, and when the entry that says so was written.
    states: BTreeMap<ServiceName, (StatePair, Micros)>,
}

type Votes = BTreeMap<MemberId, Vote>;

/// The oracle's own count of the log.
#[derive(Debug)]
pub(super) struct QuorumDecision {
    cluster: Arc<Cluster>,
    services: Vec<ServiceName>,
    words: BTreeMap<MemberId, (Incarnation, u64)>,
    votes: BTreeMap<QuestionId, Votes>,
    /// At each step that routes: the index whose configuration was in force, and the votes as they stood.
    at_route: BTreeMap<SwitchoverId, Vec<(u64, QuestionId, Votes)>>,
    shown: BTreeMap<GroupName, Epoch>,
    /// The epoch at which each group began that came with a later configuration.
    began: BTreeMap<GroupName, Epoch>,
    /// The epoch with which each exclusive group was last seen to act: its route may follow much later, or never.
    opened: BTreeMap<GroupName, Epoch>,
    judged: BTreeSet<SwitchoverId>,
    /// What people proposed, by the index of that.
    proposed: BTreeMap<u64, Vec<(GroupName, PlaneName)>>,
}

impl QuorumDecision {
    pub(super) fn new(cluster: &Arc<Cluster>) -> Self {
        Self {
            cluster: Arc::clone(cluster),
            services: cluster.services.keys().cloned().collect(),
            words: BTreeMap::new(),
            votes: BTreeMap::new(),
            at_route: BTreeMap::new(),
            shown: BTreeMap::new(),
            began: BTreeMap::new(),
            opened: BTreeMap::new(),
            judged: BTreeSet::new(),
            proposed: BTreeMap::new(),
        }
    }

    /// Notes an observer's word; false when it is older than what it said before.
    fn is_news(&mut self, observer: MemberId, word: (Incarnation, u64)) -> bool {
        let before = self.words.get(&observer).copied();
        let news = before.is_none_or(|before| word > before);
        if news {
            self.words.insert(observer, word);
        }
        news
    }

    /// Judges those that made an epoch, each once, while the probes behind it are remembered.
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
        // The oracles of drills, of shifts and of ways home find what one rests on.
        let drilled = s.kind == Kind::Planned
            && (s.drill.is_some()
                || s.shift.is_some()
                || s.evacuation.is_some()
                || s.by == FAILBACK);
        let stands = drilled
            || commands.iter().any(|command| match (s.kind, command) {
                (Kind::Automatic | Kind::Approved, Command::Decide { moves, .. }) => {
                    moves.iter().any(|m| m.group == s.group && m.to == s.to)
                }
                (Kind::Planned | Kind::Forced, Command::Switch(switch)) => {
                    switch.moved.group == s.group && switch.moved.to == s.to
                }
                // What a person proposed, and another one approves of now.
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
        let counts = self.at_route.get(&s.id).map_or(&[][..], Vec::as_slice);
        let mut why = format!("{} was routed by no step in the log", s.id);
        for (index, question, votes) in counts {
            match self.count(book, s, (*index, *question), votes) {
                Ok(()) => return Ok(()),
                Err(short) => why = format!("{} ({} {}): {short}", s.id, s.kind, question),
            }
        }
        Err(why)
    }

    /// The votes to a question, as of the step that routes, by the configuration of an index.
    fn count(
        &self,
        book: &Book,
        s: &Switchover,
        (index, question): (u64, QuestionId),
        votes: &Votes,
    ) -> Finding {
        let cluster = book.settings.at(index).ok_or("no configuration is in force")?;
        if book.settings.at(question.index).is_none_or(|then| !Arc::ptr_eq(then, cluster)) {
            return Err("it was asked of another configuration".to_owned());
        }
        let settings = cluster.groups.get(&s.group).ok_or("an unknown group")?;
        let critical = |name: &&ServiceName| {
            cluster.services.get(*name).is_some_and(|service| service.critical)
        };
        let plane = |name| cluster.plane_index(name).ok_or("an unknown plane");
        let (from, to) = (plane(&s.from)?, plane(&s.to)?);
        let asked = book.entries.get(&(question.index, question.term)).map_or(0, |q| q.born);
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
            // In a rehearsal the source may be well, and as many have to say so.
            let rehearsed = s.drill.map(|_| HealthState::Up);
            for said in rehearsed.into_iter().chain([HealthState::Down]) {
                let against = voters(votes, name, from, said);
                sites.extend(against.iter().filter_map(|observer| self.site(book, *observer)));
                if against.len() >= needed {
                    out = true;
                    let passed = said == HealthState::Up;
                    self.probed(book, votes, &against, (name, from), asked, passed)?;
                }
            }
        }
        if !out {
            return Err(format!("no critical service is down on {} by {needed} ballots", s.from));
        }
        // Who approves may know more than two sites see: a person's yes goes above this rule.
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
        let member = self.cluster.members.get(&observer).or_else(joined).map(|member| &member.site);
        member.or_else(|| self.cluster.observers.get(&observer).map(|beside| &beside.site))
    }

    /// Whether there is anything at another site that this observer can reach.
    fn has_outside(&self, book: &Book, observer: MemberId) -> bool {
        let own = self.site(book, observer);
        let mut members = self.cluster.members.values().map(|member| &member.site);
        members.any(|site| Some(site) != own)
            || self.cluster.references.keys().any(|site| Some(site) != own)
    }

    /// Behind each of these votes stands a probe begun after the question, with that end.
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
        for member in voters {
            let Some(vote) = votes.get(member) else { continue };
            let said = vote.states.get(name).map_or(0, |(_, said)| *said);
            let outside = book.outside.get(&(*member, vote.incarnation)).into_iter().flatten();
            let reached = |(began, ended): &(Micros, Micros)| {
                *began >= asked && vote.reaches.is_some_and(|said| *ended <= said)
            };
            if self.has_outside(book, *member) && !outside.clone().any(reached) {
                return Err(format!(
                    "member {member} has reached no other site since the question, and its ballot counts"
                ));
            }
            let watched = (*member, vote.incarnation, service, plane);
            let seen = book.probes.get(&watched).is_some_and(|probes| {
                probes.iter().any(|p| p.passed == passed && p.began >= asked && p.ended <= said)
            });
            if !seen {
                let what = if passed { "up" } else { "down" };
                return Err(format!(
                    "member {member} says {what} of {name} on plane {plane} without a probe since the \
                     question"
                ));
            }
        }
        Ok(())
    }
}

fn voters(votes: &Votes, service: &ServiceName, plane: usize, state: HealthState) -> Vec<MemberId> {
    let says =
        |vote: &Vote| vote.states.get(service).is_some_and(|(pair, _)| pair.0[plane] == state);
    votes
        .iter()
        .filter(|(_, v)| v.reaches.is_some() && says(v))
        .map(|(member, _)| *member)
        .collect()
}

/// Whether a configuration that took force at this index has the group, and the one before had not.
fn added(book: &Book, group: &GroupName, index: u64) -> bool {
    let has = |index| Some(book.settings.at(index)?.groups.contains_key(group));
    has(index) == Some(true) && has(index.saturating_sub(1)) == Some(false)
}

/// Whether a configuration that took force with this switchover made its group an exclusive one: it is opened where its users are.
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
        // Where a configuration comes into force in this entry, what stands before it goes by the one before.
        let mut settings_at = entry.index.saturating_sub(1);
        for command in &envelope.commands {
            match command {
                Command::Configure(_) | Command::Reconfigure(_) => settings_at = entry.index,
                Command::Report { observer, incarnation, seq, .. } => {
                    self.is_news(*observer, (*incarnation, *seq));
                }
                Command::Ballot { question, observer, incarnation, seq, isolated, states } => {
                    if !self.is_news(*observer, (*incarnation, *seq)) {
                        continue;
                    }
                    let votes = self.votes.entry(*question).or_default();
                    let vote = votes.entry(*observer).or_default();
                    if vote.incarnation != *incarnation {
                        *vote = Vote { incarnation: *incarnation, ..Vote::default() };
                    }
                    vote.reaches = (!*isolated).then_some(entry.born);
                    let said =
                        states.iter().map(|(name, pair)| (name.clone(), (*pair, entry.born)));
                    vote.states.extend(said);
                }
                Command::Propose(switch) => {
                    let moved = (switch.moved.group.clone(), switch.moved.to.clone());
                    self.proposed.entry(entry.index).or_default().push(moved);
                }
                // An exclusive group's prechecks end with its fence, and its route needs no ballots of its own.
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
            // A group that came with a later configuration begins at the epoch of that one's index.
            if added(book, group, route.epoch.counter) {
                self.began.insert(group.clone(), route.epoch);
            }
            // One that became exclusive goes on above the index of the configuration that made it so.
            // Whoever took its opening over did so at the epoch that was meant for that.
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
            // The plane of an exclusive group is given its epoch before the route follows; and where that was left to another
            // switchover, both have brought users there at one epoch.
            let opened = of_group.iter().filter_map(|s| Some((s.epoch?, &s.to)));
            let opened = opened.filter(|(epoch, _)| *epoch <= route.epoch);
            let moved = opened.collect::<BTreeSet<_>>().len();
            let has = |s: &Switchover, step: &str| s.steps.iter().any(|x| x.step == step);
            let back = |s: &Switchover| if has(s, "fencing") { "undone" } else { "undoing" };
            let undone = of_group.iter().filter(|s| has(s, back(s))).count();
            let shifts = view.ledger.shifts().kept.values().filter(|shift| shift.group == *group);
            let shared = shifts.flat_map(|shift| &shift.rungs);
            let shared = shared.filter(|rung| rung.epoch.counter > began).count();
            let changes = route.epoch.counter - began;
            if changes != (moved + undone + shared) as u64 {
                return Err(format!(
                    "node {} shows epoch {} of {group}, but the ledger holds {moved} moves, {shared} shares and {undone} \
                     returns since epoch counter {began}",
                    node + 1,
                    route.epoch
                ));
            }
            self.judge_all(book, of_group.into_iter())?;
        }
        for (group, tenure) in view.ledger.tenures() {
            let Some((_, epoch)) = tenure.active() else { continue };
            if self.opened.insert(group.clone(), epoch) != Some(epoch) {
                let of_group = |s: &&Arc<Switchover>| s.group == *group;
                self.judge_all(book, view.ledger.switchovers().values().filter(of_group))?;
            }
        }
        Ok(())
    }
}
