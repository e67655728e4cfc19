//! Delivers alarm notices. The leader sends each notice to each receiver in order, retries until it
//! gets a receipt, and logs the delivery. A new leader resumes from the log, so a notice may arrive
//! twice, with the same id. A notice that a receiver refuses permanently is skipped, so that it
//! does not block later ones.

use std::collections::BTreeMap;

use biplane_model::{Moment, NotifyName, Reason};
use serde::{Deserialize, Serialize};

use super::receiver::Receiver;
use crate::controller::{Context, Receipt, Sink};

/// Delivers notices to every configured receiver.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Notifying {
    by_name: BTreeMap<NotifyName, Receiver>,
    /// The log index at which the receivers were last checked.
    looked_at: u64,
}

impl Notifying {
    /// Returns the receivers that are unreachable or have refused a message, each with a
    /// description.
    pub(crate) fn failing(&self, now: Moment) -> impl Iterator<Item = (&NotifyName, Reason)> {
        let words = move |(name, it): (_, &Receiver)| Some((name, it.trouble(name, now)?));
        self.by_name.iter().filter_map(words)
    }

    pub(crate) fn next_due(&self) -> Moment {
        self.by_name.values().map(Receiver::due).min().unwrap_or(Moment::NEVER)
    }

    /// Returns whether there can be no work since the last check: no new log entry, no unlogged
    /// delivery and no timer due.
    fn sleeps(&self, index: u64, now: Moment) -> bool {
        self.looked_at == index
            && !self.by_name.is_empty()
            && !self.by_name.values().any(Receiver::has_unlogged)
            && now < self.next_due()
    }

    /// Sends the notices and heartbeats that are due.
    pub(crate) fn send(&mut self, cx: &Context, out: &mut Sink) {
        if self.sleeps(cx.ledger.index(), cx.now) {
            return;
        }
        self.looked_at = cx.ledger.index();
        let Some(config) = cx.ledger.config().cloned() else { return };
        if config.notify.is_empty() && self.by_name.is_empty() {
            return;
        }
        self.by_name.retain(|name, _| config.notify.contains_key(name));
        for (name, settings) in &config.notify {
            let receiver = self.by_name.entry(name.clone()).or_default();
            receiver.log_delivered(cx, out, name);
            receiver.send_next(cx, out, &config, name, settings);
        }
    }

    /// Wakes the idle receivers because there is a new notice.
    pub(crate) fn wake(&mut self, cx: &Context) {
        self.by_name.values_mut().for_each(|receiver| receiver.wake(cx.now));
    }

    /// Handles the receipt of a notice or a heartbeat. Returns false if it is neither.
    pub(crate) fn on_receipt(&mut self, cx: &Context, out: &mut Sink, receipt: &Receipt) -> bool {
        let found = self.by_name.iter_mut().find(|(_, receiver)| receiver.awaits(receipt));
        let Some((name, receiver)) = found else { return false };
        if let Some((level, text)) = receiver.on_receipt(cx, name, receipt) {
            out.event(level, "notify", None, format!("`{name}` {text}"));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::controller::{ReceiptOutcome, limits};
    use crate::ledger::{AlarmKind, Command, Condition, Notify, NotifyKind};

    fn with_notice() -> (Fixture, Notifying) {
        let mut cluster = shared();
        let pager = Notify {
            kind: NotifyKind::Program {},
            format: None,
            timeout: MS * 1_000,
            alive: None,
            console: None,
            site: None,
            audience: Default::default(),
        };
        cluster.notify.insert(NotifyName::new("pager").unwrap(), pager);
        let mut f = Fixture::new(cluster);
        let kind = AlarmKind::Held;
        let subject = "shop".to_owned();
        let text = "held".to_owned();
        let raised = vec![Condition { kind, subject, group: None, plane: None, text: text.into() }];
        f.log(Command::Alarms { raised, cleared: Vec::new() });
        (f, Notifying::default())
    }

    #[test]
    fn delivered_notice_is_logged_and_not_resent() {
        let (mut f, mut notifying) = with_notice();
        notifying.send(&f.cx, &mut f.out);
        let [id] = f.effects();
        assert!(notifying.on_receipt(&f.cx, &mut f.out, &passed(id, ReceiptOutcome::Told)));
        notifying.send(&f.cx, &mut f.out);
        assert_eq!(f.effects(), []);
        assert!(matches!(f.out.commands(), [Command::Notified { .. }]));
    }

    #[test]
    fn failed_notice_is_resent_with_growing_backoff() {
        let (mut f, mut notifying) = with_notice();
        for pause in [limits::NOTIFY_PAUSE, limits::NOTIFY_PAUSE * 2] {
            notifying.send(&f.cx, &mut f.out);
            let [id] = f.effects();
            notifying.on_receipt(&f.cx, &mut f.out, &failed(id));
            assert_eq!(notifying.next_due(), f.cx.now + pause);
            f.pass(pause);
        }
    }
}
