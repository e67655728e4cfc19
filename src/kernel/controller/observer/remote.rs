//! A controller's side of standalone observers: accepts their reports and votes, and sends them
//! briefs (state updates).
//!
//! Every controller sends briefs, so that observers survive the failure of any one controller. A
//! brief is self-contained, except that the observer's reports in the ledger, which may be large,
//! are omitted while it already has them. Each of the observer's heartbeats names the last brief
//! that it applied, so lost briefs are resent.

use std::collections::BTreeMap;

use biplane_model::{MemberId, Moment, read_json};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::turn::services_of;
use crate::controller::member::peers::Peers;
use crate::controller::peer::{Brief, ObserverHeartbeat, PeerMessage};
use crate::controller::{Context, Level, Sink, limits};
use crate::ledger::{Command, Ledger};

/// One standalone observer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RemoteObserver {
    /// The observer's last heartbeat.
    present: Option<ObserverHeartbeat>,
    /// The log index of the last change to the content of its briefs.
    changed: u64,
    /// The log index of the last change to its reports in the ledger.
    reported: u64,
    /// The log index and time of the last brief sent.
    sent: Option<(u64, Moment)>,
    /// The version and time of the last configuration sent.
    settings_sent: Option<(u64, Moment)>,
    /// Whether a warning about a rejected message from this process has been emitted.
    turned_away: bool,
}

impl RemoteObserver {
    /// Returns whether the observer may need a brief.
    fn may_lack(&self) -> bool {
        let sent = self.sent.map_or(0, |(index, _)| index);
        self.present.is_some_and(|present| {
            self.sent.is_none() || self.changed > sent || present.taken < self.changed
        })
    }
}

/// Keeps the configured standalone observers up to date.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Briefs {
    visitors: BTreeMap<MemberId, RemoteObserver>,
}

impl Briefs {
    pub(crate) fn knows(&self, observer: MemberId) -> bool {
        self.visitors.contains_key(&observer)
    }

    /// Schedules a full brief for every observer, after the ledger or its configuration was
    /// replaced.
    pub(crate) fn brief_in_full(&mut self, ledger: &Ledger) {
        let index = ledger.index();
        let visitors = &mut self.visitors;
        let Some(config) = ledger.config() else { return visitors.clear() };
        visitors.retain(|id, _| config.observers.contains_key(id));
        for id in config.observers.keys() {
            let visitor = visitors.entry(*id).or_default();
            (visitor.changed, visitor.reported, visitor.sent) = (index, index, None);
        }
    }

    /// Schedules a brief for every observer, after a confirmation round or a vote has changed.
    pub(crate) fn brief_all(&mut self, ledger: &Ledger) {
        let index = ledger.index();
        for visitor in self.visitors.values_mut() {
            visitor.changed = index;
        }
    }

    /// Schedules a brief for one observer, after its reports in the ledger have changed.
    pub(crate) fn brief_reported(&mut self, ledger: &Ledger, observer: MemberId) {
        let index = ledger.index();
        if let Some(visitor) = self.visitors.get_mut(&observer) {
            (visitor.changed, visitor.reported) = (index, index);
        }
    }

    pub(crate) fn on_present(&mut self, from: MemberId, present: ObserverHeartbeat) {
        let Some(visitor) = self.visitors.get_mut(&from) else { return };
        let same = visitor.present.is_some_and(|was| was.incarnation == present.incarnation);
        if !same {
            (visitor.sent, visitor.settings_sent) = (None, None);
            visitor.turned_away = false;
        }
        visitor.present = Some(present);
    }

    /// Accepts an observer's commands. It may only send its own reports, votes and errors of failed
    /// checks (faults).
    pub(crate) fn on_observer_commands(
        &mut self,
        out: &mut Sink,
        from: MemberId,
        commands: &[Bytes],
    ) {
        for bytes in commands {
            match read_json::<Command>(bytes) {
                Ok(
                    command @ (Command::Report { observer, .. }
                    | Command::Ballot { observer, .. }
                    | Command::Faults { observer, .. }),
                ) if observer == from => out.offer(command),
                Ok(_) => {
                    self.turn_away(out, from, "it sent a command that it is not allowed to send")
                }
                // The command may come from a newer version.
                Err(_) => {}
            }
        }
    }

    /// Warns about a rejected message, once per observer process.
    pub(crate) fn turn_away(&mut self, out: &mut Sink, from: MemberId, why: &str) {
        let Some(visitor) = self.visitors.get_mut(&from) else { return };
        if !std::mem::replace(&mut visitor.turned_away, true) {
            let text = format!(
                "observer {from} was rejected: {why}; check which program uses its certificate"
            );
            out.event(Level::Warn, "observer", None, text);
        }
    }

    /// Sends a brief to each observer that needs one.
    pub(crate) fn send(&mut self, cx: &Context, out: &mut Sink, peers: &Peers) {
        if self.visitors.is_empty() {
            return;
        }
        let behind = self.visitors.iter().filter(|(_, visitor)| visitor.may_lack());
        let ids: Vec<MemberId> = behind.map(|(id, _)| *id).collect();
        for id in ids {
            if let Some(frame) = self.brief(cx, peers, id) {
                out.send(id, frame);
            }
        }
    }

    fn brief(&mut self, cx: &Context, peers: &Peers, id: MemberId) -> Option<Bytes> {
        let now = cx.now;
        let is_in_contact = !peers.is_silent(cx, id);
        let visitor = self.visitors.get_mut(&id)?;
        let present = visitor.present.filter(|_| is_in_contact)?;
        let lost = |at: Moment| now.since(at) >= limits::RESEND;
        let due = match visitor.sent {
            None => true,
            Some((index, at)) => {
                visitor.changed > index || (present.taken < visitor.changed && lost(at))
            }
        };
        if !due {
            return None;
        }
        let index = cx.ledger.index();
        let config = cx.ledger.config_version();
        visitor.sent = Some((index, now));
        let on_its_way = visitor.settings_sent.is_some_and(|(version, at)| {
            version == config && now.since(at) < limits::RESEND_CONFIG
        });
        let settings = (present.config != config && !on_its_way).then(|| {
            visitor.settings_sent = Some((config, now));
            let settings = cx.ledger.config().map(AsRef::as_ref);
            serde_json::to_vec(&settings).expect("settings hold only text keys: all JSON").into()
        });
        let news = visitor.reported > present.taken || present.taken == 0;
        let held = news.then(|| cx.ledger.observers().get(&id).cloned());
        let questions = cx.ledger.open_questions();
        let questions = questions
            .map(|(round, asked)| {
                let services = services_of(&cx.ledger, &asked.groups).into_iter().collect();
                let vote = asked.ballots.get(&id).map(|vote| vote.as_ref().clone());
                (round, services, vote)
            })
            .collect();
        Some(PeerMessage::Brief(Brief { index, config, settings, held, questions }).encode())
    }
}
