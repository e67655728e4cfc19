//! Derives the observers' health reports from the log, and the majority's verdict on each group,
//! independently of the kernel.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::ledger::{Cluster, Command, MemberCommand};
use biplane_model::{GroupName, HealthState, Incarnation, MemberId, ServiceName, StatePair};

use super::{Committed, Settings, majority};

/// The latest report of one observer.
#[derive(Clone, Debug, Default)]
struct ObserverReport {
    sequence: (Incarnation, u64),
    lost: bool,
    isolated: bool,
    states: BTreeMap<ServiceName, StatePair>,
}

/// The majority's verdicts after a log entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MajorityVerdicts {
    /// The (group, plane) pairs in which all critical services are up.
    pub good: BTreeSet<(GroupName, usize)>,
    /// The groups that depend on a service which both planes use, and which is down on both.
    pub in_vain: BTreeSet<GroupName>,
}

/// The reports of all observers, and the history of verdicts.
#[derive(Clone, Debug, Default)]
pub struct Reports {
    observers: BTreeMap<MemberId, ObserverReport>,
    /// The verdicts after each entry that changed them.
    judged: BTreeMap<u64, MajorityVerdicts>,
    /// The verdicts at each request for a switchover that follows reports in its own entry.
    at_requests: BTreeMap<u64, Vec<MajorityVerdicts>>,
}

impl Reports {
    /// Applies the next log entry.
    pub(super) fn take(&mut self, settings: &Settings, entry: &Committed) {
        let mut cluster = settings.at(entry.index.saturating_sub(1));
        let mut news = false;
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            if let (Command::Switch(_), Some(cluster), true) = (command, cluster, news) {
                let judged = self.judge(cluster);
                self.at_requests.entry(entry.index).or_default().push(judged);
            }
            news |= match command {
                Command::Configure(_)
                | Command::Reconfigure(_)
                | Command::Members(MemberCommand::Step { .. }) => {
                    let new = settings.at(entry.index);
                    self.configure(cluster.map(AsRef::as_ref), new.map(AsRef::as_ref));
                    cluster = new;
                    true
                }
                command => cluster.is_some_and(|cluster| self.carry_out(command, cluster)),
            };
        }
        if let Some(cluster) = cluster.filter(|_| news) {
            let judged = self.judge(cluster);
            if *self.at(entry.index) != judged {
                self.judged.insert(entry.index, judged);
            }
        }
    }

    /// Drops the reports of removed observers, and of services whose checks have changed.
    fn configure(&mut self, old: Option<&Cluster>, new: Option<&Cluster>) {
        let (Some(old), Some(new)) = (old, new) else { return };
        self.observers.retain(|id, _| new.is_observer(*id) && new.name_of(*id) == old.name_of(*id));
        let same = |name: &ServiceName| {
            let both = old.services.get(name).zip(new.services.get(name));
            both.is_some_and(|(old, new)| old.checks == new.checks && old.require == new.require)
        };
        for reported in self.observers.values_mut() {
            reported.states.retain(|name, _| same(name));
        }
    }

    /// Applies a command. Returns whether it updated an observer.
    fn carry_out(&mut self, command: &Command, cluster: &Cluster) -> bool {
        match command {
            Command::Report { observer, incarnation, seq, isolated, states } => {
                let Some(reported) = self.advance(cluster, *observer, (*incarnation, *seq)) else {
                    return false;
                };
                reported.isolated = *isolated;
                let known = states.iter().filter(|(name, _)| cluster.services.contains_key(*name));
                reported.states.extend(known.map(|(name, pair)| (name.clone(), *pair)));
                true
            }
            Command::Ballot { observer, incarnation, seq, .. } => {
                self.advance(cluster, *observer, (*incarnation, *seq)).is_some()
            }
            Command::ObserverLost { observer, incarnation } => {
                let reported = self.observers.get_mut(observer);
                reported
                    .filter(|reported| reported.sequence.0 == *incarnation)
                    .map(|reported| reported.lost = true)
                    .is_some()
            }
            _ => false,
        }
    }

    /// Advances an observer to a new (incarnation, sequence number) and returns its state, or
    /// `None` if the message is stale or not from an observer. A new incarnation clears the earlier
    /// reports.
    fn advance(
        &mut self,
        cluster: &Cluster,
        observer: MemberId,
        word: (Incarnation, u64),
    ) -> Option<&mut ObserverReport> {
        let known = self.observers.get(&observer);
        if !cluster.is_observer(observer) || known.is_some_and(|reported| word <= reported.sequence)
        {
            return None;
        }
        let reported = self.observers.entry(observer).or_default();
        if reported.sequence.0 < word.0 {
            reported.states.clear();
        }
        (reported.sequence, reported.lost) = (word, false);
        Some(reported)
    }

    fn judge(&self, cluster: &Cluster) -> MajorityVerdicts {
        let needed = majority(cluster.members.len() + cluster.observers.len());
        let all_say = |service: &ServiceName, plane: usize, state: HealthState| {
            let counts =
                self.observers.values().filter(|reported| !reported.lost && !reported.isolated);
            let say = counts.filter(|reported| {
                reported.states.get(service).is_some_and(|pair| pair.0[plane] == state)
            });
            say.count() >= needed
        };
        let critical =
            |name: &&ServiceName| cluster.services.get(*name).is_some_and(|it| it.critical);
        let mut judged = MajorityVerdicts::default();
        for (name, group) in &cluster.groups {
            for plane in 0..2 {
                let mut services = group.services.iter().filter(critical).peekable();
                let any = services.peek().is_some();
                if any && services.all(|service| all_say(service, plane, HealthState::Up)) {
                    judged.good.insert((name.clone(), plane));
                }
            }
            let down = |service: &ServiceName| {
                (0..2).all(|plane| all_say(service, plane, HealthState::Down))
            };
            if group.shared.iter().any(down) {
                judged.in_vain.insert(name.clone());
            }
        }
        judged
    }

    /// Returns the verdicts after the entry at `index`.
    pub(super) fn at(&self, index: u64) -> &MajorityVerdicts {
        static NOTHING: MajorityVerdicts =
            MajorityVerdicts { good: BTreeSet::new(), in_vain: BTreeSet::new() };
        self.judged.range(..=index).next_back().map_or(&NOTHING, |(_, judged)| judged)
    }

    /// Returns whether a plane was healthy for a group before and after an entry, and at each
    /// request for a switchover in it. One entry can hold the first reports of restarted observers,
    /// which know nothing yet, and their next ones.
    pub(super) fn stayed_good(&self, index: u64, what: &(GroupName, usize)) -> bool {
        let around = [self.at(index.saturating_sub(1)), self.at(index)];
        let within = self.at_requests.get(&index).into_iter().flatten();
        within.chain(around).all(|judged| judged.good.contains(what))
    }

    /// Returns whether a plane was healthy for a group just before `entries`, or after any of them.
    pub(super) fn was_good(
        &self,
        entries: std::ops::RangeInclusive<u64>,
        what: &(GroupName, usize),
    ) -> bool {
        let mut since = (self.judged.range(entries.start()..))
            .take_while(|(index, _)| *index <= entries.end())
            .map(|(_, judged)| judged);
        self.at(entries.start().saturating_sub(1)).good.contains(what)
            || since.any(|judged| judged.good.contains(what))
    }
}
