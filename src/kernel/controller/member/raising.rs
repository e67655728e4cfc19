//! When a newer ruleset comes into force. After that no older version can run, so a cluster waits: for a time, or for a person.
//!
//! The wait is not in the log, whose bytes older members must understand. Each member counts for itself, and a restart counts
//! from the beginning. So the wait can only be longer than it was set.

use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::versions::{Raise, UpgradeShown};
use crate::controller::{Action, Context, Refusal, RefusalKind, Sink, limits};
use crate::domain::{MemberId, MemberName, Moment, reasons};
use crate::ledger::{AlarmKind, RESTORE_SINCE, RULESET};
use crate::mutants::{self, Mutant};

/// The default of [`crate::controller::Boot::ruleset`].
pub(crate) const fn newest_ruleset() -> u32 {
    RULESET
}

/// This member's setting, and what it has seen of the versions of all.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Raising {
    raise: Raise,
    /// A ruleset above the one in force that every member knows, and since when.
    ready: Option<(u32, Moment)>,
    /// Since when the members have known different rulesets.
    mixed: Option<Moment>,
}

/// The newest ruleset of each member; 0 for one that has not said it.
fn known(cx: &Context, peers: &Peers, own: u32) -> impl Iterator<Item = (MemberId, u32)> {
    cx.others().map(|id| (id, peers.known_by(id))).chain([(cx.me, own)])
}

/// A cluster that has never raised its ruleset is new: it has no older version to go back to.
fn is_new(cx: &Context) -> bool {
    cx.ledger.config().is_none() || cx.ledger.ruleset() == 1
}

impl Raising {
    pub(crate) fn new(raise: Raise) -> Self {
        Self { raise, ..Self::default() }
    }

    /// Notes what the members know now. `own`: the newest ruleset of this one.
    pub(crate) fn watch(&mut self, cx: &Context, out: &mut Sink, peers: &Peers, own: u32) {
        let rulesets = || known(cx, peers, own).map(|(_, ruleset)| ruleset);
        let common = rulesets().min().filter(|common| *common > cx.ledger.ruleset() && !is_new(cx));
        if common != self.ready.map(|(ruleset, _)| ruleset) {
            self.ready = common.map(|ruleset| (ruleset, cx.now));
            out.view_changed();
        }
        let mixed = rulesets().any(|ruleset| ruleset != 0 && ruleset != own);
        self.mixed = mixed.then(|| self.mixed.unwrap_or(cx.now));
    }

    /// Whether the wait is over. A member that is silent now may be about to start its old version again.
    pub(crate) fn is_due(&self, cx: &Context, peers: &Peers) -> bool {
        match self.raise {
            // The new controller has no say yet in which rulesets all know.
            _ if cx.ledger.members().change.is_some() => false,
            Raise::AtOnce => true,
            _ if is_new(cx) => true,
            Raise::After(wait) => {
                self.ready.is_some_and(|(_, since)| cx.now.since(since) >= wait)
                    && !cx.others().any(|id| peers.is_silent(cx, id))
            }
            Raise::ByHand => false,
        }
    }

    pub(crate) fn conditions(&self, cx: &Context, all: &mut Conditions) {
        if self.mixed.is_some_and(|since| cx.now.since(since) >= limits::VERSIONS_MIXED) {
            let text = reasons::upgrade_unfinished(&limits::VERSIONS_MIXED);
            all.add(AlarmKind::Upgrade, "versions", text);
        }
    }

    pub(crate) fn shown(&self, cx: &Context, peers: &Peers, own: u32) -> UpgradeShown {
        let known = known(cx, peers, own).filter(|(_, ruleset)| *ruleset > 0).collect();
        UpgradeShown { known, raise: self.raise, ready: self.ready }
    }
}

/// Why a request to finish an upgrade is refused, if `action` is one. `own`: the newest ruleset of this member.
pub(crate) fn against_finish(
    cx: &Context,
    peers: &Peers,
    own: u32,
    action: &Action,
) -> Option<Refusal> {
    let Action::FinishUpgrade { ruleset, lost } = action else { return None };
    let refusal = |kind, why: String, next: &str| {
        Some(Refusal { kind, why: why.into(), next: next.to_owned() })
    };
    let members = &cx.ledger.config()?.members;
    if *ruleset <= cx.ledger.ruleset() || *ruleset < RESTORE_SINCE {
        let why = format!("the cluster uses ruleset {} already", cx.ledger.ruleset());
        return refusal(RefusalKind::Conflict, why, "nothing needs to be done");
    }
    if let Err(why) = cx.ledger.members().at_rest() {
        return refusal(RefusalKind::Conflict, why.to_string(), "finish the upgrade after that");
    }
    let is_member = |name: &&MemberName| members.values().any(|member| member.name == **name);
    if let Some(name) = lost.iter().find(|name| !is_member(name)) {
        let why = format!("there is no controller `{name}`");
        return refusal(RefusalKind::NotFound, why, "`biplane status` lists the controllers");
    }
    if !lost.is_empty() && cx.now.since(cx.started) <= cx.timing().observer_silence {
        let why = "this controller has just started, and cannot tell yet who is lost".to_owned();
        return refusal(RefusalKind::Unavailable, why, "try again in a few seconds");
    }
    known(cx, peers, own).find_map(|(id, known)| {
        let name = &members.get(&id)?.name;
        let silent = id != cx.me && peers.is_silent(cx, id);
        let (why, next) = match (lost.contains(name), silent) {
            (true, true) => return None,
            (true, false) => (
                format!("controller {name} is not lost: it responds"),
                "upgrade it, and leave out --lost".to_owned(),
            ),
            (false, true) => (
                format!("controller {name} does not respond, so its version is unknown"),
                format!("start it; if it is lost for good, add --lost {name}"),
            ),
            (false, false) if mutants::active(Mutant::M100OldMemberPassedOver) => return None,
            (false, false) if known < *ruleset => (
                format!("controller {name} knows only ruleset {known}, not {ruleset}"),
                "upgrade it first: `biplane upgrade check` shows the order".to_owned(),
            ),
            (false, false) => return None,
        };
        refusal(RefusalKind::Conflict, why, &next)
    })
}
