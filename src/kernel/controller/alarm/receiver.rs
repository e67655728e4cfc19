//! Delivery state of one alarm receiver: the message in flight, failures and retry times. The
//! runtime sends each message as an I/O request (an *effect*), and reports the outcome in a
//! *receipt*.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use biplane_model::mutants::{self, Mutant};
use biplane_model::{AlarmId, EventId, Moment, NotifyName, Reason, reasons};
use serde::{Deserialize, Serialize};

use super::bodies::{MessageContext, alive, bundle, message, still_open};
use crate::controller::retry::backoff;
use crate::controller::{Context, Effect, EffectId, Level, Receipt, ReceiptOutcome, Sink, limits};
use crate::ledger::{
    Addressee, Alarm, AlarmKind, ChatService, Cluster, Command, Format, Ledger, Notice, Notify,
};

/// An event to log, if any. The caller prefixes the text with the receiver's name.
type DeliveryEvent = Option<(Level, String)>;

/// A message to send: the id of its newest notice (if any), its body, and whether it holds several
/// notices.
type OutgoingMessage = (Option<EventId>, String, bool);

/// A message that was skipped because the receiver will never accept it.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SkippedMessage {
    at: Moment,
    /// The subject of the message and the receiver's error.
    what: Reason,
    /// Whether the receiver has accepted another message since.
    takes: bool,
}

/// A notice that was sent ahead of the oldest, to find out whether the receiver is down or fails
/// only on that one.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct SentAhead {
    notice: EventId,
    /// How often in a row the receiver has handled it, while it failed on the oldest in between.
    handled: u32,
}

/// The state of delivery to one receiver.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Receiver {
    /// The message in flight: its effect, its newest notice (`None` for a heartbeat) and the
    /// deadline for its receipt.
    under_way: Option<(EffectId, Option<EventId>, Moment)>,
    /// Whether the message in flight holds several notices.
    several: bool,
    /// Set when a batch was refused. Notices are then sent singly until none is waiting.
    one_by_one: bool,
    /// The newest notice whose delivery is not yet recorded in the log.
    delivered: Option<EventId>,
    /// When that delivery was last proposed to the log.
    logged_at: Option<Moment>,
    /// The earliest time for sending the next notice.
    not_before: Moment,
    /// The number of consecutive failed messages. `why` holds the last error.
    failures: u32,
    why: String,
    /// The number of those failures in which the receiver did respond.
    answered: u32,
    /// The notice that the receiver already has, although earlier ones are waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ahead: Option<SentAhead>,
    /// When the next heartbeat is due.
    alive_due: Moment,
    /// The number of consecutive failed heartbeats. `unseen_why` holds the last error.
    unseen: u32,
    unseen_why: String,
    /// The last open alarm that was repeated, if the last batch was full and others may remain.
    repeated: Option<AlarmId>,
    /// The last message that was skipped.
    passed_over: Option<SkippedMessage>,
    /// When a chat service's rate limit allows a whole burst again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    bucket_full_at: Option<Moment>,
}

impl Receiver {
    pub(crate) fn awaits(&self, receipt: &Receipt) -> bool {
        self.under_way.is_some_and(|(effect, ..)| effect == receipt.id)
    }

    pub(crate) const fn has_unlogged(&self) -> bool {
        self.delivered.is_some()
    }

    /// Wakes an idle receiver. A backoff after a failure is not shortened.
    pub(crate) fn wake(&mut self, now: Moment) {
        if self.not_before == Moment::NEVER {
            self.not_before = now;
        }
    }

    /// Proposes the latest delivery to the log, and repeats the proposal until it is applied.
    pub(crate) fn log_delivered(&mut self, cx: &Context, out: &mut Sink, name: &NotifyName) {
        let last_delivered = cx.ledger.alarms_kept().told.get(name).copied();
        let Some(delivered) = self.delivered else { return };
        if last_delivered.is_some_and(|last_delivered| last_delivered >= delivered) {
            self.delivered = None;
            self.logged_at = None;
            return;
        }
        let waits = self.logged_at.is_some_and(|at| cx.now.since(at) < limits::RESEND);
        if !waits {
            self.logged_at = Some(cx.now);
            let target = name.clone();
            let newest = cx.ledger.alarms_kept().notices.back().map(|notice| notice.id);
            let newest = newest.filter(|_| mutants::active(Mutant::M84NewestCountsAsTold));
            let notice = newest.unwrap_or(delivered);
            out.propose(Command::Notified { target, notice });
        }
    }

    pub(crate) fn send_next(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        config: &Arc<Cluster>,
        name: &NotifyName,
        settings: &Notify,
    ) {
        let now = cx.now;
        if self.under_way.is_some_and(|(_, _, lost)| lost <= now) {
            self.under_way = None;
        }
        if self.under_way.is_some() {
            return;
        }
        let Some(addressee) = Addressee::new(config, name) else { return };
        let sender = MessageContext { cx, config, receiver: settings, addressee };
        self.skip_notices_of_others(sender, name);
        let format = settings.wording(name).format;
        let signs = settings.signs(&format);
        match signs {
            None => self.alive_due = Moment::NEVER,
            // Heartbeats have just been enabled.
            Some(_) if self.alive_due == Moment::NEVER => self.alive_due = now,
            Some(_) => {}
        }
        let ready = self.not_before <= now;
        let sign_due = self.alive_due <= now;
        let waits = self.next_notice(&cx.ledger, name).is_some();
        if ((waits && ready) || sign_due) && !self.take_token(settings, now) {
            return;
        }
        let letter = if waits && ready {
            self.next_message(sender, name, &format)
        } else if let Some(every) = signs.filter(|_| sign_due) {
            self.heartbeat_message(sender, &format, every)
        } else {
            if !waits {
                self.sleep(cx);
            }
            return;
        };
        let (id, body, several) = letter;
        self.several = several;
        let target = name.clone();
        let settings = settings.clone();
        let timeout = settings.timeout;
        let effect = Effect::Notify { target, settings, id, body };
        // The deadline keeps a lost receipt from blocking delivery for ever.
        self.under_way = Some((out.perform(effect, timeout), id, now + timeout * 2));
    }

    /// Counts the next notices as delivered if they are not for this receiver, so that the ledger can
    /// drop them.
    fn skip_notices_of_others(&mut self, sender: MessageContext<'_>, name: &NotifyName) {
        let ledger = &sender.cx.ledger;
        let waiting = ledger.alarms_kept().notices.range(self.first_waiting(ledger, name)..);
        if let Some(last) = waiting.take_while(|it| !sender.addressee.gets_notice(it)).last() {
            (self.delivered, self.logged_at) = (Some(last.id), None);
        }
    }

    /// Counts a message against the rate limit of a chat service. If the limit allows none now,
    /// postpones what is due and returns false.
    fn take_token(&mut self, settings: &Notify, now: Moment) -> bool {
        let Some(chat) = settings.chat() else { return true };
        let rate = chat.service.rate();
        let full_at = self.bucket_full_at.unwrap_or(now);
        let wait = rate.wait(full_at, now);
        if wait.is_zero() {
            self.bucket_full_at = Some(rate.take(full_at, now));
            return true;
        }
        self.not_before = self.not_before.max(now + wait);
        self.alive_due = self.alive_due.max(now + wait);
        false
    }

    /// Builds the message for the next notice, or for a batch if the format allows several in one
    /// message.
    fn next_message(
        &self,
        sender: MessageContext<'_>,
        name: &NotifyName,
        format: &Format,
    ) -> OutgoingMessage {
        let ledger = &sender.cx.ledger;
        let waiting = ledger.alarms_kept().notices.range(self.first_waiting(ledger, name)..);
        let waiting = waiting.filter(|it| sender.addressee.gets_notice(it));
        let together = format.takes_many() && !self.one_by_one && !self.suspects_oldest();
        let batch =
            ChatService::of(format).map_or(limits::NOTICES_TOGETHER, ChatService::alarms_together);
        let most = if together { batch } else { 1 };
        let tests_receiver = self.suspects_oldest() && self.answered.is_multiple_of(2);
        let notices: Vec<Arc<Notice>> =
            match first_unrelated(waiting.clone(), sender.addressee).filter(|_| tests_receiver) {
                Some(unrelated) => vec![Arc::clone(unrelated)],
                None => {
                    let unsent = waiting.enumerate().filter(|(at, it)| *at == 0 || !self.has(it));
                    unsent.take(most).map(|(_, notice)| Arc::clone(notice)).collect()
                }
            };
        let id = notices.last().map(|notice| notice.id);
        let body = match (format, &notices[..]) {
            (Format::Biplane, [notice, ..]) => message(sender, notice),
            _ => bundle(sender, &notices),
        };
        (id, body, notices.len() > 1)
    }

    /// Builds the heartbeat in the receiver's format. For Alertmanager it also repeats open alarms.
    fn heartbeat_message(
        &mut self,
        sender: MessageContext<'_>,
        format: &Format,
        every: Duration,
    ) -> OutgoingMessage {
        let MessageContext { cx, config, receiver: settings, addressee } = sender;
        self.alive_due = cx.now + every;
        let body = match format {
            Format::Alertmanager => {
                let kept = cx.ledger.alarms_kept();
                let mut alarms = self.repeats(&kept.open);
                alarms.retain(|it| addressee.gets(it, false));
                still_open(sender, &alarms, settings.alive.is_some())
            }
            Format::Template(_) => still_open(sender, &[], true),
            _ => alive(cx, config),
        };
        (None, body, false)
    }

    /// Goes idle until the next notice, or until an unlogged delivery must be proposed again.
    fn sleep(&mut self, cx: &Context) {
        self.one_by_one = false;
        self.not_before =
            if self.delivered.is_some() { cx.now + limits::RESEND } else { Moment::NEVER };
    }

    fn first_waiting(&self, ledger: &Ledger, name: &NotifyName) -> usize {
        let kept = ledger.alarms_kept();
        let last_delivered = kept.told.get(name).copied().unwrap_or_default();
        let last_delivered =
            self.delivered.map_or(last_delivered, |delivered| delivered.max(last_delivered));
        kept.notices.partition_point(|notice| notice.id <= last_delivered)
    }

    fn next_notice<'a>(&self, ledger: &'a Ledger, name: &NotifyName) -> Option<&'a Arc<Notice>> {
        ledger.alarms_kept().notices.get(self.first_waiting(ledger, name))
    }

    /// Handles the receipt of the message in flight.
    pub(crate) fn on_receipt(
        &mut self,
        cx: &Context,
        name: &NotifyName,
        receipt: &Receipt,
    ) -> DeliveryEvent {
        let oldest = self.next_notice(&cx.ledger, name).map(|notice| notice.id);
        let now = cx.now;
        let notice = self.under_way.take().and_then(|(_, notice, _)| notice);
        let Some(notice) = notice else {
            return self.on_heartbeat_outcome(&receipt.outcome, now);
        };
        let is_ahead = !self.several && oldest.is_some_and(|oldest| oldest < notice);
        let describe = || describe_notice(&cx.ledger, name, notice);
        let news = match &receipt.outcome {
            Ok(ReceiptOutcome::Refused(_)) if self.several => {
                self.one_by_one = true;
                self.not_before = now;
                None
            }
            Ok(ReceiptOutcome::Refused(why)) if is_ahead => {
                self.handled_ahead(notice, now);
                self.passed_over(describe(), why, now)
            }
            Ok(ReceiptOutcome::Refused(why)) => self.refused(notice, describe(), why, now),
            Ok(ReceiptOutcome::Busy { why, .. }) if !is_ahead && self.blames_oldest() => {
                self.refused(notice, describe(), why, now)
            }
            Ok(ReceiptOutcome::Busy { why, after_ms }) => {
                let news = self.busy(why, after_ms.map(Duration::from_millis), now);
                if is_ahead {
                    self.excuse_oldest();
                }
                // A chat that asks for a pause has nothing against this message. However long its
                // rate limit lasts, the message must not be skipped.
                let settings = cx.ledger.config().and_then(|config| config.notify.get(name));
                if after_ms.is_some() && settings.and_then(Notify::chat).is_some() {
                    self.answered = 0;
                    self.excuse_oldest();
                }
                news
            }
            Ok(_) if is_ahead => {
                self.handled_ahead(notice, now);
                None
            }
            Ok(_) => self.taken(notice, now),
            Err(why) => {
                self.excuse_oldest();
                self.failed(why, now)
            }
        };
        if let Some(next) = self.next_notice(&cx.ledger, name).filter(|next| self.has(next)) {
            self.taken(next.id, now);
        }
        news
    }

    /// Returns whether the receiver got this notice ahead of its turn.
    fn has(&self, notice: &Notice) -> bool {
        self.ahead.is_some_and(|ahead| ahead.notice == notice.id)
    }

    /// Records that the receiver has handled a later notice. Its outage may just have ended, so the
    /// oldest is tried again at once.
    fn handled_ahead(&mut self, notice: EventId, now: Moment) {
        let before = self.ahead.filter(|ahead| ahead.notice == notice).map_or(0, |it| it.handled);
        self.ahead = Some(SentAhead { notice, handled: before.saturating_add(1) });
        self.answered = self.answered.saturating_add(1);
        self.not_before = now;
    }

    /// Forgets the evidence that only the oldest notice fails.
    fn excuse_oldest(&mut self) {
        if let Some(ahead) = &mut self.ahead {
            ahead.handled = 0;
        }
    }

    pub(crate) fn due(&self) -> Moment {
        match self.under_way {
            Some((_, _, lost)) => lost,
            None => self.not_before.min(self.alive_due),
        }
    }

    /// Returns the delivery problem that operators should be alerted to, if any.
    pub(crate) fn trouble(&self, name: &NotifyName, now: Moment) -> Option<Reason> {
        if self.failures >= limits::NOTIFY_FAILS {
            return Some(reasons::receiver_failing(&name, &self.why));
        }
        let stands = |over: &&SkippedMessage| {
            !over.takes || now.since(over.at) < limits::NOTIFY_REFUSED_STANDS
        };
        if let Some(over) = self.passed_over.as_ref().filter(stands) {
            return Some(reasons::receiver_refused(&name, &over.what));
        }
        (self.unseen >= limits::NOTIFY_FAILS)
            .then(|| reasons::receiver_heartbeats_failing(&name, &self.unseen_why))
    }

    /// Returns whether the oldest notice may be the cause of the receiver's repeated errors.
    /// Every second attempt then sends an unrelated notice instead.
    const fn suspects_oldest(&self) -> bool {
        self.answered >= limits::NOTIFY_ASIDE
    }

    /// Returns whether the receiver is known to work, so that another failure is the notice's.
    fn blames_oldest(&self) -> bool {
        self.ahead.is_some_and(|ahead| ahead.handled >= limits::NOTIFY_AHEAD)
    }

    /// Returns the next batch of open alarms to repeat. Continues after the previous batch, and
    /// starts over once all were sent.
    fn repeats(&mut self, open: &BTreeMap<AlarmId, Arc<Alarm>>) -> Vec<Arc<Alarm>> {
        let after = self.repeated.map_or(Bound::Unbounded, Bound::Excluded);
        let rest = open.range((after, Bound::Unbounded)).map(|(_, alarm)| Arc::clone(alarm));
        let alarms: Vec<Arc<Alarm>> = rest.take(limits::REPEATED).collect();
        let whole = alarms.len() < limits::REPEATED;
        self.repeated = alarms.last().map(|last| last.id).filter(|_| !whole);
        alarms
    }

    /// Records that the receiver accepted a message.
    fn taken(&mut self, notice: EventId, now: Moment) -> DeliveryEvent {
        let recovered = self.failures >= limits::NOTIFY_FAILS;
        (self.failures, self.answered) = (0, 0);
        self.done_with(notice, now);
        if let Some(over) = &mut self.passed_over {
            over.takes = true;
        }
        recovered.then(|| (Level::Info, "can receive alarms again".to_owned()))
    }

    fn done_with(&mut self, notice: EventId, now: Moment) {
        self.excuse_oldest();
        self.not_before = now;
        self.delivered = Some(notice);
        self.logged_at = None;
    }

    /// Records that the receiver permanently refused a message.
    fn refused(
        &mut self,
        notice: EventId,
        of: Option<Reason>,
        why: &str,
        now: Moment,
    ) -> DeliveryEvent {
        (self.failures, self.answered) = (0, 0);
        self.done_with(notice, now);
        self.passed_over(of, why, now)
    }

    /// Records a skipped message. `of` is `None` for a notice about this receiver's own trouble,
    /// which is only logged.
    fn passed_over(&mut self, of: Option<Reason>, why: &str, now: Moment) -> DeliveryEvent {
        let what = match of {
            Some(of) => {
                let what = reasons::notice_refused(&of, &why);
                self.passed_over =
                    Some(SkippedMessage { at: now, what: what.clone(), takes: false });
                what
            }
            None => why.into(),
        };
        Some((Level::Warn, format!("refused a message, which was skipped: {what}")))
    }

    /// Records that the receiver responded but cannot accept a message at the moment.
    fn busy(&mut self, why: &str, after: Option<Duration>, now: Moment) -> DeliveryEvent {
        let news = self.failed(why, now);
        self.answered = self.answered.saturating_add(1);
        if let Some(after) = after {
            let after = after.clamp(limits::NOTIFY_PAUSE, limits::NOTIFY_BUSY_MAX);
            self.not_before = now + after;
            self.alive_due = self.alive_due.max(self.not_before);
        }
        news
    }

    /// Records a failed delivery and backs off.
    fn failed(&mut self, why: &str, now: Moment) -> DeliveryEvent {
        self.failures = self.failures.saturating_add(1);
        why.clone_into(&mut self.why);
        let first = limits::NOTIFY_PAUSE;
        let max = limits::NOTIFY_PAUSE_MAX;
        self.not_before = now + backoff(self.failures, first, limits::NOTIFY_DOUBLINGS, max);
        (self.failures == limits::NOTIFY_FAILS)
            .then(|| (Level::Warn, format!("cannot receive alarms: {why}")))
    }

    /// Records the outcome of a heartbeat. Failures of heartbeats and of notices are counted
    /// separately.
    fn on_heartbeat_outcome(
        &mut self,
        outcome: &Result<ReceiptOutcome, String>,
        now: Moment,
    ) -> DeliveryEvent {
        let why = match outcome {
            Ok(ReceiptOutcome::Refused(why)) | Err(why) => why,
            Ok(ReceiptOutcome::Busy { why, after_ms }) => {
                if let Some(after) = after_ms.map(Duration::from_millis) {
                    let again = now + after.min(limits::NOTIFY_BUSY_MAX);
                    self.alive_due = self.alive_due.max(again);
                }
                why
            }
            Ok(_) => {
                let recovered = std::mem::take(&mut self.unseen) >= limits::NOTIFY_FAILS;
                return recovered.then(|| (Level::Info, "accepts heartbeats again".to_owned()));
            }
        };
        self.unseen = self.unseen.saturating_add(1);
        why.clone_into(&mut self.unseen_why);
        (self.unseen == limits::NOTIFY_FAILS)
            .then(|| (Level::Warn, format!("does not accept heartbeats: {why}")))
    }
}

/// Returns the first notice that is about something else than the oldest. It can go first without
/// changing what the receiver believes in the end.
fn first_unrelated<'a>(
    mut waiting: impl Iterator<Item = &'a Arc<Notice>>,
    addressee: Addressee<'_>,
) -> Option<&'a Arc<Notice>> {
    let oldest = &waiting.next()?.alarm;
    waiting.find(|notice| {
        let about = &notice.alarm.condition;
        (about.kind, &about.subject) != (oldest.condition.kind, &oldest.condition.subject)
            && (!addressee.gets_incidents()
                || oldest.page_incident().is_none_or(|it| notice.alarm.page_incident() != Some(it)))
    })
}

/// Describes a notice. Returns `None` if the notice reports a failure of this same receiver: an
/// alarm about refusing that notice would cause another notice, and so on for ever.
fn describe_notice(ledger: &Ledger, name: &NotifyName, id: EventId) -> Option<Reason> {
    let notices = &ledger.alarms_kept().notices;
    let at = notices.binary_search_by_key(&id, |notice| notice.id).ok()?;
    let Notice { phase, alarm, .. } = notices[at].as_ref();
    let kind = alarm.condition.kind;
    let subject = &alarm.condition.subject;
    let own = kind == AlarmKind::Notify && subject == name.as_str();
    let words = || reasons::notice(&alarm.id, &phase.as_str(), &kind.as_str(), &subject);
    (!own).then(words)
}

#[cfg(test)]
mod tests {
    use biplane_model::WallTime;

    use super::*;
    use crate::ledger::{AlarmKind, Condition};

    #[test]
    fn open_alarms_are_repeated_in_bounded_batches() {
        let alarm = |nth| {
            let id = AlarmId { index: 1, nth };
            let subject = nth.to_string();
            let text = String::new();
            let kind = AlarmKind::Held;
            let condition =
                Condition { kind, subject, group: None, plane: None, text: text.into() };
            let (acknowledged, team, needing_person, incident) = Default::default();
            (
                id,
                Arc::new(Alarm {
                    id,
                    condition,
                    at: WallTime(0),
                    acknowledged,
                    team,
                    needing_person,
                    incident,
                }),
            )
        };
        let count = u32::try_from(limits::REPEATED).expect("not that many") + 1;
        let open: BTreeMap<AlarmId, Arc<Alarm>> = (0..count).map(alarm).collect();
        let mut receiver = Receiver::default();
        let sizes = [(); 3].map(|()| receiver.repeats(&open).len());
        assert_eq!(sizes, [limits::REPEATED, 1, limits::REPEATED]);
    }
}
