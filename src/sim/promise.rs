//! The promise, as users see it: if one plane is healthy and has the data, they are served again soon.
//!
//! Nothing here asks the kernel whether a move is possible. The exceptions follow from the true state of
//! the world, and `docs/guides/promise.md` lists the same ones.

use biplane_model::{DatabaseRole, Epoch, labelled};

use crate::action::{AgentTrouble, Outsider};
use crate::database::Database;
use crate::queue::{Micros, SECOND};
use crate::troubles::{Trouble, Troubles};

labelled! {
    /// A case in which users may stay unserved until a person acts.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Exception {
        NoHealthyPlane = "no healthy plane",
        /// The mode, a freeze, an exclusion, the budget, the flap limit or a safety rule forbids the move.
        Policy = "your policy",
        /// The healthy plane lacks more acknowledged writes than `max_loss` allows.
        StandbyBehind = "standby behind",
        /// The failed plane's agent answers, and cannot stop the service.
        StopUnconfirmed = "stop unconfirmed",
    }
}

/// Time for which a standby must follow before the controllers surely know that it does.
const FOLLOWED_FOR: Micros = 3 * SECOND;

/// Time for which a primary may write alone before its agent may stop relying on the standby.
const ALONE_FOR: Micros = SECOND;

/// Whether the standby of the database has truly kept up with its primary.
#[derive(Clone, Debug, Default)]
pub(crate) struct Protection {
    followed_since: Option<Micros>,
    /// The epoch of the last primary that ran.
    primary: Option<Epoch>,
    /// The epoch of the last primary that its standby followed for long enough.
    protected: Option<Epoch>,
    /// When that was last so.
    pub(crate) protected_at: Micros,
    is_behind: bool,
    /// Whether a later lease went to a host that is lost. It may have written, for all that anybody knows.
    is_lease_lost: bool,
}

impl Protection {
    /// `lease` is the last plane that could run the primary, with its epoch.
    pub(crate) fn review(
        &mut self,
        now: Micros,
        database: &Database,
        lease: Option<(usize, Epoch)>,
        troubles: &Troubles,
    ) {
        if let Some((plane, _)) = lease.filter(|(_, epoch)| Some(*epoch) != self.protected) {
            self.is_lease_lost |=
                troubles.any(|it| matches!(it, Trouble::Agent(on, _) if on == plane));
        }
        self.primary = database.promoted_at.or(self.primary);
        let Some(plane) = database.servers.iter().position(|it| it.role == DatabaseRole::Primary)
        else {
            self.followed_since = None;
            return;
        };
        self.primary = database.servers[plane].epoch;
        if database.servers[1 - plane].streaming && !troubles.any(hinders_guarantee) {
            if *self.followed_since.get_or_insert(now) + FOLLOWED_FOR <= now {
                (self.protected, self.protected_at) = (self.primary, now);
                (self.is_behind, self.is_lease_lost) = (false, false);
            }
        } else {
            self.followed_since = None;
            // An agent that is cut off stops its primary in time.
            let is_cut_off = troubles.has(Trouble::Agent(plane, AgentTrouble::CutOff));
            self.is_behind |= self.protected_at + ALONE_FOR < now && !is_cut_off;
        }
    }

    /// Returns whether the last lease went to a server that no standby has followed.
    fn is_new(&self) -> bool {
        self.protected.is_none() || self.primary != self.protected || self.is_lease_lost
    }

    /// Returns whether the standby may not take over, in a run whose faults overlap. Any further one may have
    /// cost the evidence.
    pub(crate) fn is_doubtful(&self, troubles: &Troubles) -> bool {
        self.is_new()
            || self.is_behind
            || troubles.ended_since(self.protected_at).any(hinders_guarantee)
    }
}

const fn hinders_guarantee(trouble: Trouble) -> bool {
    trouble.hinders_decisions()
        || matches!(
            trouble,
            Trouble::Database(..)
                | Trouble::Agent(..)
                | Trouble::NoAgent(_)
                | Trouble::Outside(Outsider::Agents)
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_lists_the_same_exceptions() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guides/promise.md");
        let page = std::fs::read_to_string(path).unwrap();
        let listed: Vec<&str> = page.split("**").skip(1).step_by(2).collect();
        assert_eq!(listed, Exception::ALL.iter().map(ToString::to_string).collect::<Vec<_>>());
    }
}
