//! Checks that controllers have equal states at equal log indexes, and support the active ruleset.
//!
//! Applying the log is a pure function, so controllers that applied the same log have the same
//! state. They exchange digests of it periodically. A controller that disagrees with a majority has
//! faulty memory, disk or build, and leaves consensus before it can lead. It also leaves if its
//! version cannot apply the log as the others do.

use std::collections::BTreeMap;

use biplane_model::{MemberId, Moment};
use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::consensus::Consensus;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Level, Sink, limits};
use crate::ledger::{Command, Envelope, FORMAT, Ledger};

/// Compares digests and rulesets. An error from any method says why this controller must leave
/// consensus.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Agreement {
    /// Hex digests of the state, by log index and controller.
    digests: BTreeMap<u64, BTreeMap<MemberId, String>>,
    /// The newest ruleset that this version supports. Only tests vary it.
    ruleset: u32,
    /// When the leader may next propose a newer ruleset.
    raise_at: Moment,
    /// The term in which this controller has proposed the raise that must precede its decisions.
    #[serde(default)]
    first_raise_term: u64,
    /// Whether this controller has stopped applying entries.
    halted: bool,
}

impl Agreement {
    pub(crate) const fn knowing(ruleset: u32) -> Self {
        Self {
            digests: BTreeMap::new(),
            ruleset,
            raise_at: Moment::ZERO,
            first_raise_term: 0,
            halted: false,
        }
    }

    pub(crate) const fn ruleset(&self) -> u32 {
        self.ruleset
    }

    pub(crate) const fn is_halted(&self) -> bool {
        self.halted
    }

    pub(crate) fn size(&self) -> usize {
        self.digests.len()
    }

    /// Halts at an entry in a newer format, which other controllers would apply differently.
    pub(crate) fn check_format(&mut self, index: u64, data: &[u8]) -> Result<(), String> {
        let newer = Envelope::format_of(data).filter(|format| *format > FORMAT);
        if let (false, Some(format)) = (self.halted, newer) {
            let why = format!(
                "entry {index} of the log has format {format}, this version reads up to {FORMAT}: \
                 start a newer version on this data directory"
            );
            return self.halt(why);
        }
        Ok(())
    }

    /// Halts if the ledger's ruleset is newer than this version supports, whether it was raised by
    /// an entry or came with a snapshot from disk or from a leader.
    pub(crate) fn check_rules(&mut self, ledger: &Ledger) -> Result<(), String> {
        let rules = ledger.ruleset();
        let known = self.ruleset;
        if rules > known && !self.halted {
            let why = format!(
                "the cluster decides by ruleset {rules}, this version knows up to {known}: start a \
                 newer version on this data directory"
            );
            return self.halt(why);
        }
        Ok(())
    }

    /// Called after each entry. Checks the ruleset and, at regular indexes, broadcasts and compares
    /// the state's digest.
    pub(crate) fn agree(&mut self, cx: &Context, out: &mut Sink, index: u64) -> Result<(), String> {
        self.check_rules(&cx.ledger)?;
        if self.halted || !index.is_multiple_of(digest_every(&cx.ledger)) {
            return Ok(());
        }
        let digest = cx.ledger.digest();
        out.broadcast(cx, &PeerMessage::Digest { index, digest: digest.clone() });
        self.note_digest(cx, out, cx.me, index, digest)
    }

    /// Handles another controller's digest. Ignores one that is malformed or too far ahead.
    pub(crate) fn on_digest(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        from: MemberId,
        index: u64,
        digest: String,
    ) -> Result<(), String> {
        let ahead = digest_every(&cx.ledger).saturating_mul(limits::DIGESTS_KEPT);
        let comparable = index <= cx.ledger.index().saturating_add(ahead);
        if comparable && digest.len() == 64 {
            self.note_digest(cx, out, from, index, digest)?;
        }
        Ok(())
    }

    fn note_digest(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        from: MemberId,
        index: u64,
        digest: String,
    ) -> Result<(), String> {
        let digests = &mut self.digests;
        digests.entry(index).or_default().insert(from, digest);
        while u64::try_from(digests.len()).is_ok_and(|len| len > limits::DIGESTS_KEPT) {
            digests.pop_first();
        }
        self.compare(cx, out, index, from)
    }

    /// Compares the digests at `index` after the one of `from` has arrived. Earlier ones were
    /// already compared and are not reported again.
    fn compare(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        index: u64,
        from: MemberId,
    ) -> Result<(), String> {
        let Some(reported) = self.digests.get(&index) else { return Ok(()) };
        let Some(own) = reported.get(&cx.me) else { return Ok(()) };
        let majority = cx.roster().config().voting().majority();
        let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
        for digest in reported.values() {
            *counts.entry(digest).or_default() += 1;
        }
        if counts.iter().any(|(digest, count)| *digest != own && *count >= majority) {
            let why = format!(
                "its state at log index {index} differs from the majority's: its memory, disk or build is \
                 at fault. Leave it stopped and keep its log and data directory for a report; the other two continue without it"
            );
            return self.halt(why);
        }
        let odd: Vec<MemberId> = reported
            .iter()
            .filter(|(controller, digest)| {
                *digest != own && (from == cx.me || from == **controller)
            })
            .map(|(controller, _)| *controller)
            .collect();
        for controller in odd {
            let text = format!("controller {controller} holds another state at log index {index}");
            out.event(Level::Warn, "state", None, text);
        }
        Ok(())
    }

    fn halt(&mut self, why: String) -> Result<(), String> {
        self.halted = true;
        Err(why)
    }

    /// Proposes `ruleset` once in this term, for a leader that may not decide anything before it.
    pub(crate) fn raise_first(&mut self, cx: &Context, consensus: &mut Consensus, ruleset: u32) {
        if self.first_raise_term == consensus.term() {
            return;
        }
        // The entry advances no ledger time, so no timer expires under the old rules.
        let envelope = Envelope {
            format: FORMAT,
            at: cx.ledger.time(),
            wall: cx.cluster_time().unwrap_or_else(|| cx.ledger.wall()),
            by: cx.me,
            commands: vec![Command::Raise { ruleset }],
        };
        if consensus.propose(envelope.encode()).is_ok() {
            self.first_raise_term = consensus.term();
        }
    }

    /// Proposes the newest ruleset that every controller supports, if it is above the active one.
    /// It takes effect from that entry on.
    pub(crate) fn raise_ruleset(&mut self, cx: &Context, out: &mut Sink, peers: &Peers) {
        if self.ruleset <= cx.ledger.ruleset() {
            return;
        }
        let known =
            cx.others().map(|controller| peers.known_by(controller)).fold(self.ruleset, u32::min);
        if known > cx.ledger.ruleset() && cx.now >= self.raise_at {
            self.raise_at = cx.now + limits::RESEND;
            out.propose(Command::Raise { ruleset: known });
        }
    }
}

/// Returns the number of entries between digests. It grows with the state, to keep the cost per
/// entry low.
fn digest_every(ledger: &Ledger) -> u64 {
    let groups = u64::try_from(ledger.groups().len()).unwrap_or(u64::MAX);
    limits::DIGEST_ENTRIES.saturating_mul(1 + groups / limits::DIGEST_ENTRIES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn digests_are_bounded_and_far_future_ones_ignored() {
        let mut f = Fixture::new(shared());
        let mut agreement = Agreement::knowing(1);
        let index = f.cx.ledger.index();
        for at in 1..=limits::DIGESTS_KEPT + 1 {
            agreement
                .on_digest(&f.cx, &mut f.out, MemberId(2), index + at, "0".repeat(64))
                .unwrap();
            assert_eq!(agreement.size() as u64, at.min(limits::DIGESTS_KEPT));
        }
        assert!(!agreement.digests.contains_key(&(index + 1)), "the oldest goes");
        let ahead = limits::DIGEST_ENTRIES * limits::DIGESTS_KEPT;
        for (at, taken) in [(index + ahead, true), (index + ahead + 1, false)] {
            agreement.on_digest(&f.cx, &mut f.out, MemberId(2), at, "0".repeat(64)).unwrap();
            assert_eq!(agreement.digests.contains_key(&at), taken);
        }
    }
}
