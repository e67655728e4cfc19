//! What a new configuration means for standing splits. It moves no users between the planes of a
//! split: only a shift or a switchover does.

use biplane_model::{GroupName, reasons};

use super::cluster::Group;
use super::succession::Succession;
use crate::ledger::split::percentages;
use crate::ledger::{Ledger, RefusalReason};

impl Succession<'_> {
    /// Refuses changes that would move some users of a split to the other plane at once.
    pub(super) fn check_splits(&self, ledger: &Ledger) -> Result<(), RefusalReason> {
        let busy = |group: &GroupName| {
            let is_split = ledger.routes().get(group).is_some_and(|route| route.home.is_some());
            if is_split { Err(RefusalReason::Split(group.clone())) } else { Ok(()) }
        };
        for (name, group) in &self.new.groups {
            // The name of a group is the seed from which each user's plane is computed.
            self.earlier(name).filter(|earlier| *earlier != name).map_or(Ok(()), busy)?;
            if group.exclusive.is_some() {
                busy(name)?;
            }
            if let Some(leader) = &group.follows {
                busy(name)?;
                busy(leader)?;
            }
        }
        let routes =
            self.new.routes.iter().filter_map(|(name, route)| {
                Some((&self.old.routes.get(name)?.group, &route.group))
            });
        let followed = super::apply::names(self.old);
        let names = super::apply::names(self.new).into_iter();
        let names = names.filter_map(|(name, (_, has))| Some((followed.get(name)?.1, has)));
        let mut reassigned = routes.chain(names).filter(|(had, has)| had != has);
        reassigned.try_for_each(|(had, has)| busy(had).and_then(|()| busy(has)))
    }

    /// Describes what an operator must do for a changed `split`, and which users change planes.
    pub(super) fn split_notes(&self, ledger: &Ledger) -> Vec<String> {
        let mut notes = Vec::new();
        for (name, is) in &self.new.groups {
            let was = self.old.groups.get(name);
            let is_changed = was.map_or(!is.split.is_empty(), |was| was.split != is.split);
            if is_changed && !is.split.is_empty() {
                let split = percentages(&is.split);
                notes.push(format!(
                    "no user of group {name} moves yet: `biplane shift start {name} --to-split` moves them to {split}"
                ));
            } else if is_changed && ledger.is_split(name) {
                let why = reasons::split_in_force(name);
                notes.push(format!("group {name} has no `split` any more, but {why}"));
            }
            let has_share = ledger.routes().get(name).is_some_and(|route| route.share > 0);
            let changes = |was: &Group| was.affinity != is.affinity;
            if let Some(was) = was.filter(|was| has_share && changes(was)) {
                notes.push(if was.affinity.sticky == is.affinity.sticky {
                    format!(
                        "the users of group {name} whose `pin` changes may change planes at once"
                    )
                } else {
                    format!(
                        "with the new `sticky`, any user of group {name} may change planes at once"
                    )
                });
            }
        }
        notes
    }
}
