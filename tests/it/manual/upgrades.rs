//! Runs the upgrade guide on data directories of the last release. `tests/campaign upgrade` also
//! runs the binary of that release.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[&[
    Page("upgrades"),
    Do(". \"$TESTS/recovery.sh\" && unpack_released && start_nodes prod a b"),
    Until("biplane status --all | grep 'ruleset 15 waits for c'"),
    Until("{ biplane upgrade finish || true; } |& grep 'add --lost c'"),
    Do("start_nodes prod c"),
    Await("$ biplane status"),
    Await("upgrade check"),
    Do("echo 'nonsense = 1' > controller.toml && ! biplane upgrade check controller.toml"),
    Until("biplane upgrade check > said && ! grep warning said"),
    Until("biplane backup --check prod/b/data/before-ruleset-15.backup | grep 'ruleset 14'"),
    Await("$ biplane upgrade finish"),
    Until("biplane upgrade check > said && ! grep warning said"),
    Do("biplane events | grep 'admin finished the upgrade' && stop KILL a b c"),
    Run("--keep-ruleset"),
    InputOf("[upgrade]", "tee -a old/?/controller.toml"),
    Do("start_nodes old a b c"),
    Until("biplane status --all | grep 'from 14 to 15$'"),
]];

#[test]
#[ignore = "needs namespaces and xz"]
fn upgrade_waits_for_all_members_finishes_and_can_be_rolled_back() {
    in_own_namespaces(|| run_tour(TOUR, &["xz"]));
}
