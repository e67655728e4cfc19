//! Reasons about upgrades.

use super::entry::{Entry, build, catalogue};

catalogue! {
    upgrade_finished(ruleset, by, lost) = "{by} finished the upgrade to ruleset {ruleset}[, without the lost {lost}]";
    upgrade_unfinished(ms) =
        "the controllers have run different versions for more than {ms:span}: upgrade the others, or go back. `biplane \
         upgrade check` lists them";
}
