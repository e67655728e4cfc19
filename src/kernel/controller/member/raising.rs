//! Decides when a newer ruleset is activated (raised). Older versions cannot run after that, so a
//! cluster may wait for a set time or for an operator.
//!
//! The wait is not in the log, whose entries older controllers must understand. Each controller
//! times it locally and starts over after a restart, so the wait can only be longer than
//! configured.

use biplane_model::mutants::{self, Mutant};
use biplane_model::{Collect as _, MemberId, MemberName, Moment, reasons};
use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::alarm::conditions::Conditions;
use crate::controller::versions::{Raise, UpgradeShown};
use crate::controller::{Action, Context, Level, Refusal, RefusalKind, Sink, limits};
use crate::ledger::{AlarmKind, PREVIOUS_RULESET, RULESET};

/// The default of [`crate::controller::Boot::ruleset`].
pub(crate) const fn newest_ruleset() -> u32 {
    RULESET
}

/// This controller's raise setting, and what it has seen of all controllers' versions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Raising {
    raise: Raise,
    /// A ruleset newer than the active one that all controllers support, and the time since which
    /// they have.
    ready: Option<(u32, Moment)>,
    /// The time since which controllers have supported different rulesets.
    mixed: Option<Moment>,
}

/// Returns the newest ruleset of each controller, or 0 for one that has not reported it.
fn known(cx: &Context, peers: &Peers, own: u32) -> impl Iterator<Item = (MemberId, u32)> {
    cx.others().map(|id| (id, peers.known_by(id))).chain([(cx.me, own)])
}

/// The advice for a cluster that is older than a finished 0.4.0.
pub const OLDER_CLUSTER_ADVICE: &str = "upgrade to 0.4.0 and run `biplane upgrade finish` first, or stop all \
    controllers and then start this version on each";

/// Returns whether the cluster is new, so that it has no older version to go back to.
fn is_new(cx: &Context) -> bool {
    cx.ledger.config().is_none()
}

/// Returns the ruleset that a leader must put in force before it decides anything, if there is one.
/// `own` is this controller's newest ruleset.
///
/// The raise waits for no other controller, because a quorum must be able to fail over. A controller that is away
/// either supports that ruleset, or leaves consensus when it sees it.
pub(crate) fn first_raise(cx: &Context, peers: &Peers, own: u32) -> Option<u32> {
    let mut needed = PREVIOUS_RULESET;
    if is_new(cx) {
        let heard = known(cx, peers, own).map(|(_, ruleset)| ruleset);
        needed = heard.filter(|ruleset| *ruleset >= PREVIOUS_RULESET).fold(own, u32::min);
    }
    (cx.ledger.ruleset() < needed).then_some(needed)
}

/// Says why this controller does not talk to `peer`.
pub(crate) fn outdated_peer(cx: &Context, peer: MemberId) -> String {
    let name = cx.roster().get(peer).map_or_else(|| peer.to_string(), |it| it.name.to_string());
    let advice = if cx.ledger.ruleset() >= PREVIOUS_RULESET {
        format!("restart {name} with this version")
    } else {
        format!("start the previous program here again. Then {OLDER_CLUSTER_ADVICE}")
    };
    format!(
        "controller {name} runs a version before 0.4.0, so this controller does not work with it: {advice}"
    )
}

/// Announces the raise of an old store from `before`, because no operator has asked for it.
pub(crate) fn log_first_raise(cx: &Context, out: &mut Sink, before: u32) {
    let now = cx.ledger.ruleset();
    if before < PREVIOUS_RULESET && now >= PREVIOUS_RULESET && !is_new(cx) {
        let text = format!(
            "the ruleset rose from {before} to {now}, so no version before 0.4.0 can run this cluster any more. \
             The way back is before-ruleset-{now}.backup in the data directory"
        );
        out.event(Level::Warn, "upgrade", None, text);
    }
}

/// Returns a warning while a leader of 0.4.0 decides by rules that this version only replays.
pub(crate) fn unfinished_older_upgrade(cx: &Context, leader: Option<MemberId>) -> Option<String> {
    let ruleset = cx.ledger.ruleset();
    if is_new(cx) || ruleset >= PREVIOUS_RULESET || leader.is_none_or(|leader| leader == cx.me) {
        return None;
    }
    Some(format!(
        "the upgrade to 0.4.0 is not finished: the cluster uses ruleset {ruleset}. A controller of this version \
         finishes it as soon as it leads; `biplane upgrade finish` does so now"
    ))
}

impl Raising {
    pub(crate) fn new(raise: Raise) -> Self {
        Self { raise, ..Self::default() }
    }

    /// Updates the state from the controllers' reported rulesets. `own` is this controller's newest
    /// ruleset.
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

    /// Returns whether the ruleset may be raised. A timed raise also waits while any controller is
    /// silent, because that controller may be about to restart on its old version.
    pub(crate) fn is_due(&self, cx: &Context, peers: &Peers) -> bool {
        match self.raise {
            // During a replacement, the new controller's ruleset is not yet taken into account.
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
        let known = known(cx, peers, own).filter(|(_, ruleset)| *ruleset > 0).collect_map();
        UpgradeShown { known, raise: self.raise, ready: self.ready }
    }
}

/// Returns a refusal if `action` is a request to finish an upgrade that cannot be granted. `own` is
/// this controller's newest ruleset.
pub(crate) fn refuse_finish_upgrade(
    cx: &Context,
    peers: &Peers,
    own: u32,
    action: &Action,
) -> Option<Refusal> {
    let Action::FinishUpgrade { ruleset, lost } = action else { return None };
    let refusal = |kind, why: String, next: &str| {
        Some(Refusal { kind, why: why.into(), next: next.to_owned() })
    };
    let controllers = &cx.ledger.config()?.members;
    if *ruleset <= cx.ledger.ruleset() {
        let why = format!("the cluster uses ruleset {} already", cx.ledger.ruleset());
        return refusal(RefusalKind::Conflict, why, "nothing needs to be done");
    }
    if let Err(why) = cx.ledger.members().check_no_replacement() {
        return refusal(RefusalKind::Conflict, why.to_string(), "finish the upgrade after that");
    }
    let is_member =
        |name: &&MemberName| controllers.values().any(|controller| controller.name == **name);
    if let Some(name) = lost.iter().find(|name| !is_member(name)) {
        let why = format!("there is no controller `{name}`");
        return refusal(RefusalKind::NotFound, why, "`biplane status` lists the controllers");
    }
    if !lost.is_empty() && cx.now.since(cx.started) <= cx.timing().observer_silence {
        let why = "this controller has just started, and cannot tell yet who is lost".to_owned();
        return refusal(RefusalKind::Unavailable, why, "try again in a few seconds");
    }
    known(cx, peers, own).find_map(|(id, known)| {
        let name = &controllers.get(&id)?.name;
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::tests::fixture::{Fixture, shared};

    #[test]
    fn new_cluster_raises_at_once_and_lasting_mixed_versions_alarm() {
        let mut raising = Raising::new(Raise::ByHand);
        let mut peers = Peers::default();
        assert!(raising.is_due(&Fixture::unconfigured(shared()).cx, &peers));
        let mut f = Fixture::new(shared());
        assert!(!raising.is_due(&f.cx, &peers));
        peers.on_heartbeat(MemberId(2), 0, RULESET);
        for alarms in [&[][..], &[AlarmKind::Upgrade]] {
            raising.watch(&f.cx, &mut f.out, &peers, RULESET + 1);
            let mut all = Conditions::default();
            raising.conditions(&f.cx, &mut all);
            assert_eq!(Vec::from_iter(all.0.keys().map(|(kind, _)| *kind)), alarms);
            f.pass(limits::VERSIONS_MIXED);
        }
    }
}
