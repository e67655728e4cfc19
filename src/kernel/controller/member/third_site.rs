//! Moves leadership to a site without a plane. The loss of a plane then needs no election, and the leader knows when that
//! plane's lease was last granted. Nothing moves during an upgrade.
//!
//! The controller there makes the offer, because only it knows whether it hears all others.

use std::time::Duration;

use biplane_model::{MemberId, Moment};
use serde::{Deserialize, Serialize};

use super::peers::Peers;
use crate::controller::switchover::hooks::last_hook;
use crate::controller::{Context, limits};
use crate::ledger::{Ledger, RULESET, Role};

/// Time for which a controller at a third site must have been fit to lead before it offers to, and between two offers.
const FIT_FOR: Duration = Duration::from_secs(60);

/// Number of times that a loss of the lead doubles that time, so that a host with a fault does not take it again and again.
const DOUBLINGS: u32 = 6;

/// The longest round trip from a third site that is preferred. Each step of a planned move takes two of them.
const NEAR: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ThirdSite {
    /// The leader that this controller could have replaced, and since when.
    fit: Option<Fitness>,
    is_leading: bool,
    /// How often this controller has lost the lead.
    losses: u32,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Fitness {
    leader: MemberId,
    since: Moment,
}

impl ThirdSite {
    /// Returns the leader to which this controller should make its offer now. Called with each heartbeat.
    pub(crate) fn offer_due(
        &mut self,
        cx: &Context,
        peers: &Peers,
        leader: Option<MemberId>,
    ) -> Option<MemberId> {
        let was_leading = std::mem::replace(&mut self.is_leading, leader == Some(cx.me));
        self.losses += u32::from(was_leading && !self.is_leading && self.losses < DOUBLINGS);
        let last = self.fit.take();
        let leader = leader.filter(|it| is_fit(cx, peers, *it))?;
        let since = last.filter(|it| it.leader == leader).map_or(cx.now, |it| it.since);
        if cx.now.since(since) >= FIT_FOR * (1 << self.losses) {
            return Some(leader);
        }
        self.fit = Some(Fitness { leader, since });
        None
    }
}

fn is_fit(cx: &Context, peers: &Peers, leader: MemberId) -> bool {
    let shares_site_with_plane = |id: MemberId| {
        let config = cx.ledger.config()?;
        let site = &config.members.get(&id)?.site;
        Some(config.planes.iter().any(|it| it.site == *site))
    };
    let is_near = |id: MemberId| {
        let heard = peers.last_contact().get(&id);
        heard.is_some_and(|at| cx.now.since(*at) <= limits::HEARTBEAT * 2)
            && cx.distances.to(id) <= NEAR
    };
    // A group without a lease waits for no grant, and an election ends before its health checks do.
    !cx.ledger.tenures().is_empty()
        && cx.ledger.ruleset() == RULESET
        && shares_site_with_plane(cx.me) == Some(false)
        && shares_site_with_plane(leader) == Some(true)
        // A witness serves no metrics, so monitoring would find no leader.
        && cx.roster().get(cx.me).is_some_and(|it| it.role == Role::Controller)
        && cx.speeds.own().total().is_zero()
        && cx.others().all(is_near)
}

/// Returns whether nothing is under way that a change of leader would delay or repeat.
pub(crate) fn is_calm(ledger: &Ledger) -> bool {
    ledger.open_questions().next().is_none()
        && ledger
            .switchovers()
            .values()
            .all(|it| it.state.ended() && last_hook(ledger, it).is_none())
        && ledger.drills().running().next().is_none()
        && ledger.site_drill().is_none()
        && ledger.members().change.is_none()
}
