//! The components of a controller that know whether users follow a route. They are unrelated to the
//! `witness` role.

use crate::controller::Context;
use crate::controller::gateway::registry::Gateways;
use crate::controller::lease::holders::Holders;
use crate::controller::member::peers::Peers;
use crate::controller::paths::registry::Paths;
use crate::controller::paths::survey::Survey;
use crate::controller::soft_state::SoftState;
use crate::controller::users::records::UserRecords;

#[derive(Clone, Copy)]
pub(crate) struct RouteEvidence<'a> {
    pub(crate) peers: &'a Peers,
    pub(crate) gateways: &'a Gateways,
    pub(crate) paths: &'a Paths,
    pub(crate) served: &'a UserRecords,
    pub(crate) holders: &'a Holders,
}

impl<'a> RouteEvidence<'a> {
    pub(crate) const fn of(soft: &'a SoftState) -> Self {
        Self {
            peers: &soft.peers,
            gateways: &soft.gateways,
            paths: &soft.paths,
            served: &soft.served,
            holders: &soft.holders,
        }
    }

    /// Returns the evidence (a survey) about the paths from users to the planes.
    pub(crate) fn survey(&self, cx: &'a Context) -> Option<Survey<'a>> {
        Survey::new(cx, self.paths, self.gateways.shown())
    }
}
