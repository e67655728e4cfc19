//! Agreement of members beyond the log: equal states at equal index, and a version that everybody understands.
//!
//! Apply is a pure function, so two members that applied the same log hold the same state. Members tell each other a
//! digest of it now and then; one that stands alone against a majority has a fault (of memory, of disk, of its build) and
//! leaves consensus before it can lead. A log that this version cannot apply as others do makes it leave too.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::peer::PeerMessage;
use crate::controller::{Context, Level, Sink, limits};
use crate::domain::{MemberId, Moment};
use crate::ledger::{Command, Envelope, FORMAT, Ledger};

/// Compares digests and rulesets. An error from any method says why this member must leave consensus.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Agreement {
    /// By log index and member: hex of the state's digest there.
    digests: BTreeMap<u64, BTreeMap<MemberId, String>>,
    /// The newest ruleset that this version knows. A constant, but for tests.
    ruleset: u32,
    /// When the leader may ask for a newer ruleset again.
    raise_at: Moment,
    /// No entry is applied any more.
    halted: bool,
}

impl Agreement {
    pub(crate) const fn knowing(ruleset: u32) -> Self {
        Self { digests: BTreeMap::new(), ruleset, raise_at: Moment::ZERO, halted: false }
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

    /// Halts at an entry of a newer format: others would apply it otherwise.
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

    /// Rules that this version does not know are not applied: not after the entry that raised them, and not from a
    /// state that came from the disk or from a leader.
    pub(crate) fn check_rules(&mut self, ledger: &Ledger) -> Result<(), String> {
        let (rules, known) = (ledger.ruleset(), self.ruleset);
        if rules > known && !self.halted {
            let why = format!(
                "the cluster decides by ruleset {rules}, this version knows up to {known}: start a \
                 newer version on this data directory"
            );
            return self.halt(why);
        }
        Ok(())
    }

    /// After an entry: its rules must be known, and its state may be due for comparison.
    pub(crate) fn agree(&mut self, cx: &Context, out: &mut Sink, index: u64) -> Result<(), String> {
        self.check_rules(&cx.ledger)?;
        if self.halted || !index.is_multiple_of(digest_every(&cx.ledger)) {
            return Ok(());
        }
        let digest = cx.ledger.digest();
        out.broadcast(cx, &PeerMessage::Digest { index, digest: digest.clone() });
        self.note_digest(cx, out, cx.me, index, digest)
    }

    /// Another member told its digest.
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

    /// `from` spoke last: others were compared before.
    fn compare(
        &mut self,
        cx: &Context,
        out: &mut Sink,
        index: u64,
        from: MemberId,
    ) -> Result<(), String> {
        let Some(told) = self.digests.get(&index) else { return Ok(()) };
        let Some(own) = told.get(&cx.me) else { return Ok(()) };
        let majority = cx.roster().config().voting().majority();
        let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
        for digest in told.values() {
            *counts.entry(digest).or_default() += 1;
        }
        if counts.iter().any(|(digest, count)| *digest != own && *count >= majority) {
            let why = format!(
                "its state at log index {index} differs from the majority's: its memory, disk or build is \
                 at fault. Leave it stopped and keep its log and data directory for a report; the other two continue without it"
            );
            return self.halt(why);
        }
        let odd: Vec<MemberId> = told
            .iter()
            .filter(|(member, digest)| *digest != own && (from == cx.me || from == **member))
            .map(|(member, _)| *member)
            .collect();
        for member in odd {
            let text = format!("member {member} holds another state at log index {index}");
            out.event(Level::Warn, "state", None, text);
        }
        Ok(())
    }

    fn halt(&mut self, why: String) -> Result<(), String> {
        self.halted = true;
        Err(why)
    }

    /// A newer ruleset is in force from the entry that says so on, and only when every member knows it.
    pub(crate) fn raise_ruleset(&mut self, cx: &Context, out: &mut Sink, peers: &Peers) {
        if self.ruleset <= cx.ledger.ruleset() {
            return;
        }
        let known = cx.others().map(|member| peers.known_by(member)).fold(self.ruleset, u32::min);
        if known > cx.ledger.ruleset() && cx.now >= self.raise_at {
            self.raise_at = cx.now + limits::RESEND;
            out.propose(Command::Raise { ruleset: known });
        }
    }
}

/// Between two digests, in entries: more for a larger state, so that they cost little per entry.
fn digest_every(ledger: &Ledger) -> u64 {
    let groups = u64::try_from(ledger.groups().len()).unwrap_or(u64::MAX);
    limits::DIGEST_ENTRIES.saturating_mul(1 + groups / limits::DIGEST_ENTRIES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::*;

    #[test]
    fn digests_of_so_many_indices_are_kept_and_none_of_a_far_future() {
        let (mut f, mut agreement) = (Fixture::new(shared()), Agreement::knowing(1));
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
