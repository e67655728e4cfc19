//! Judges the standby plane by its responses to copies of users' requests.

use super::finding::{Finding, ReadinessTopic};
use super::survey::{Survey, Target};
use crate::controller::compare::mirror::{MirrorSummary, PathCopies};

/// The check passes if the planes answer this share of the copies alike, in parts per million.
const ALIKE_PPM: u64 = 990_000;

impl Survey<'_> {
    /// Returns `None` if no gateway mirrors the group, or if both planes have users anyway.
    pub(super) fn mirrored(&self, target: Target<'_>) -> Option<Finding> {
        let route = self.ledger.routes().get(target.group).filter(|route| route.share == 0)?;
        let summary =
            MirrorSummary::of(self.reports, self.now, (target.group, route), target.plane)?;
        let text = summary.reason(&route.plane);
        // A redirect in place of a success fails users too, for example by sending them to a login.
        let is_redirected = |it: &PathCopies| it.active_status.is_some_and(|status| status < 300);
        Some(if !summary.failing.is_empty() || summary.differing.values().any(is_redirected) {
            let advice = "repair these paths on PLANE, whose log shows the copies with the header `Biplane-Mirror`";
            Finding::no(ReadinessTopic::Users, text, advice)
        } else if summary.copies.all() == 0 {
            let advice = "if the group has users, check `paths` of `mirror` in gateway.toml";
            Finding::unproven(ReadinessTopic::Users, text, advice)
        } else if summary.alike_ppm() < ALIKE_PPM || !summary.differing.is_empty() {
            Finding::note(ReadinessTopic::Users, text)
        } else {
            Finding::ok(ReadinessTopic::Users, text.to_string())
        })
    }
}
