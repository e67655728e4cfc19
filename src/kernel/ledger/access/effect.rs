//! What a command does to which groups. The limits of tokens and the two-person rule both ask this,
//! so that no command can pass one guard by having another name.

use std::collections::BTreeSet;

use biplane_model::{GroupName, PlaneName, RuleName};

use crate::drill::DrillKind;
use crate::lease::OrderWish;
use crate::ledger::{AlarmKind, Command, Ledger, Ruleset, SwitchCommand};
use crate::switchover::{Intervention, State};

/// One thing that a command does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Effect {
    pub kind: EffectKind,
    pub on: Affected,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EffectKind {
    Moves,
    /// It stops automatic moves. A drill still returns.
    Freezes,
    /// It stops every move, or only those to one plane.
    Holds {
        off: Option<PlaneName>,
    },
    /// It takes away a protection, or reports evidence on which one depends.
    Exposes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Affected {
    AllGroups,
    Group(GroupName),
    Follower {
        group: GroupName,
        leader: GroupName,
    },
    /// A group that an overridden safety rule protects.
    UnderRule {
        group: GroupName,
        rule: RuleName,
    },
    /// The groups that a receiver serves.
    Receiver(String),
    /// The command names a record that does not exist, such as a "drill".
    Missing {
        record: &'static str,
        id: String,
    },
}

impl Affected {
    pub(super) fn includes(&self, wanted: &GroupName) -> bool {
        match self {
            Self::AllGroups => true,
            Self::Group(group) | Self::Follower { group, .. } | Self::UnderRule { group, .. } => {
                group == wanted
            }
            Self::Receiver(_) | Self::Missing { .. } => false,
        }
    }
}

impl EffectKind {
    pub(crate) fn on_all(self) -> Vec<Effect> {
        self.on(Affected::AllGroups)
    }

    pub(crate) fn on_each<'a>(
        self,
        groups: impl IntoIterator<Item = &'a GroupName>,
    ) -> Vec<Effect> {
        groups.into_iter().flat_map(|it| self.clone().on(Affected::Group(it.clone()))).collect()
    }

    fn on(self, on: Affected) -> Vec<Effect> {
        vec![Effect { kind: self, on }]
    }
}

fn missing(record: &'static str, id: &impl ToString) -> Vec<Effect> {
    EffectKind::Exposes.on(Affected::Missing { record, id: id.to_string() })
}

impl Ledger {
    /// Returns what a command would do now. The match has no default, so a new command does not compile
    /// without an answer.
    pub(crate) fn effects(&self, command: &Command) -> Vec<Effect> {
        use EffectKind::{Exposes, Freezes, Holds, Moves};
        match command {
            Command::Switch(it) | Command::Propose(it) => self.effects_of_switch(it),
            Command::Drill(it) if it.kind == DrillKind::Controllers => Exposes.on_all(),
            Command::Drill(it) => self.effects_of_move(&it.group, &it.overrides),
            Command::Shift(it) => self.effects_of_move(&it.group, &BTreeSet::new()),
            Command::Evacuate(_) | Command::AbortEvacuation(_) | Command::SiteDrill(_) => {
                Moves.on_all()
            }
            Command::Answer { ask: id, approve, .. } => match self.asks().get(id) {
                None => missing("ask", id),
                // The approver of a proposal needs the same rights as its author.
                Some(ask) => match ask.proposes.as_ref().filter(|_| *approve) {
                    Some(proposal) => self.effects_of_switch(&proposal.switch),
                    None => Moves.on_each([&ask.group]),
                },
            },

            // These steer a move that has been authorized already.
            Command::Intervene(it) => match self.switchovers().get(&it.switchover) {
                None => missing("switchover", &it.switchover),
                Some(switchover) => {
                    // Users may not be served while a move is stuck, so its end holds nothing up.
                    let stops = matches!(it.what, Intervention::Abort | Intervention::Pause)
                        && !switchover.state.ended()
                        && switchover.state != State::Stuck;
                    let off = Some(switchover.to.clone());
                    if stops { Holds { off } } else { Moves }.on_each([&switchover.group])
                }
            },
            Command::Steer(it) => match self.shifts().kept.get(&it.shift) {
                None => missing("shift", &it.shift),
                Some(shift) => Moves.on_each([&shift.group]),
            },
            Command::AbortDrill { drill: id, .. } => match self.drills().kept.get(id) {
                Some(drill) => Moves.on_each([&drill.group]),
                None if self.site_drills().contains_key(id) => Moves.on_all(),
                None => missing("drill", id),
            },

            Command::Freeze { groups, on: true, .. } if groups.is_empty() => Freezes.on_all(),
            Command::Freeze { groups, on: true, .. } => {
                groups.iter().flat_map(|it| self.with_followers(&Freezes, it)).collect()
            }
            Command::Freeze { groups, .. } if groups.is_empty() => Exposes.on_all(),
            Command::Freeze { groups, .. } => Exposes.on_each(groups),
            Command::Drain { plane, on: true, .. } => Holds { off: Some(plane.clone()) }.on_all(),
            Command::Work { site, for_ms: Some(_), .. } => {
                let planes = self
                    .config()
                    .into_iter()
                    .flat_map(|it| &it.planes)
                    .filter(|it| it.site == *site);
                let holds = planes.flat_map(|it| Holds { off: Some(it.name.clone()) }.on_all());
                holds.chain(Exposes.on_all()).collect()
            }
            Command::Order { group, wish, .. } if self.order_holds(group, wish) => {
                self.with_followers(&Holds { off: None }, group)
            }

            Command::Acknowledge { alarm: id, .. } => match self.alarms_kept().open.get(id) {
                None => missing("alarm", id),
                Some(alarm) => Exposes.on(match alarm.condition.owning_group() {
                    Some(group) => Affected::Group(group.clone()),
                    None if alarm.condition.kind == AlarmKind::Notify => {
                        Affected::Receiver(alarm.condition.subject.to_string())
                    }
                    None => Affected::AllGroups,
                }),
            },
            Command::Order { group, .. }
            | Command::Certify { group, .. }
            | Command::Rejoin { group, .. }
            | Command::Database { group, .. } => Exposes.on_each([group]),
            Command::Register { groups, .. } => Exposes.on_each(groups),
            Command::Started { acts, unwell, processes, .. } => {
                Exposes.on_each(acts.keys().chain(unwell.keys()).chain(processes.keys()))
            }
            Command::Return { fences, resigns, .. } => {
                Exposes.on_each(fences.keys().chain(resigns))
            }
            Command::Reconfigure(_)
            | Command::Token { .. }
            | Command::Members(_)
            | Command::Upgrade(_)
            | Command::Drain { .. }
            | Command::Work { .. }
            | Command::RemoveGateway { .. }
            | Command::RemoveHolder { .. } => Exposes.on_all(),

            // Only controllers give these, and no limit applies to them.
            Command::Configure(_)
            | Command::ConfigText { .. }
            | Command::Tick {}
            | Command::Slow { .. }
            | Command::Raise { .. }
            | Command::RewindTime { .. }
            | Command::LoginsFailed { .. }
            | Command::Report { .. }
            | Command::Faults { .. }
            | Command::ObserverLost { .. }
            | Command::Question { .. }
            | Command::Ballot { .. }
            | Command::Decide { .. }
            | Command::Advance { .. }
            | Command::HookEnded { .. }
            | Command::WakeEnded { .. }
            | Command::Lag { .. }
            | Command::UsersFail { .. }
            | Command::Impact { .. }
            | Command::TrialFailed { .. }
            | Command::WayIn { .. }
            | Command::Withdraw { .. }
            | Command::HoldUsers { .. }
            | Command::Relieve(_)
            | Command::Standby(_)
            | Command::Lost { .. }
            | Command::FreezeWindow { .. }
            | Command::Ask { .. }
            | Command::AskOver { .. }
            | Command::Alarms { .. }
            | Command::Notified { .. }
            | Command::Outrank { .. }
            | Command::Scheduled { .. }
            | Command::CutShort { .. }
            | Command::JourneyCalled { .. }
            | Command::Compared { .. }
            | Command::ForgetSeats { .. }
            | Command::Dissolve { .. }
            | Command::AskDevice { .. }
            | Command::Confirm { .. }
            | Command::DeviceFailed { .. } => Exposes.on_all(),
        }
    }

    fn effects_of_switch(&self, switch: &SwitchCommand) -> Vec<Effect> {
        self.effects_of_move(&switch.moved.group, &switch.overrides)
    }

    /// A move takes the group's followers along, and an overridden rule stops protecting its groups.
    pub(crate) fn effects_of_move(
        &self,
        group: &GroupName,
        overrides: &BTreeSet<RuleName>,
    ) -> Vec<Effect> {
        // In an outage the followers need the move too, and their owners may be asleep.
        let mut effects = if self.has_outage(group) {
            EffectKind::Moves.on_each([group])
        } else {
            self.with_followers(&EffectKind::Moves, group)
        };
        let rules = self.config().into_iter().flat_map(|config| &config.rules);
        for (name, rule) in rules.filter(|(name, _)| overrides.contains(*name)) {
            let protected = rule.of.iter().chain(rule.first().into_iter().flatten());
            effects.extend(protected.map(|group| Effect {
                kind: EffectKind::Exposes,
                on: Affected::UnderRule { group: group.clone(), rule: name.clone() },
            }));
        }
        effects
    }

    fn with_followers(&self, kind: &EffectKind, leader: &GroupName) -> Vec<Effect> {
        let followers = self
            .followers_of(leader)
            .map(|it| Affected::Follower { group: it.clone(), leader: leader.clone() });
        let all = std::iter::once(Affected::Group(leader.clone())).chain(followers);
        all.map(|on| Effect { kind: kind.clone(), on }).collect()
    }

    fn order_holds(&self, group: &GroupName, wish: &OrderWish) -> bool {
        let standby = || self.config()?.other_plane(&self.routes().get(group)?.plane);
        self.has(Ruleset::V14)
            && match wish {
                OrderWish::Maintain { .. } => true,
                // The repair of a standby that could not take over holds no users.
                OrderWish::Restart | OrderWish::Rebuild => {
                    standby().is_some_and(|it| self.against_handover(group, it).is_none())
                }
                // These stop the application, and replace its files or end their protection.
                OrderWish::Files(it) => matches!(
                    it.request.action,
                    biplane_model::FilesAction::RollBack | biplane_model::FilesAction::MoveOut
                ),
                OrderWish::End => false,
            }
    }
}
