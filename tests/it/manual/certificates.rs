//! Runs the commands of the certificates guide against a cluster on one host.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, Fails, Page, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[&[
    Page("certificates"),
    Do("biplane init prod && export BIPLANE_DIR=$PWD/prod"),
    Do("for name in a b c; do biplane controller prod/$name/controller.toml 2> $name.log & done"),
    // The gateway has its own copy of `ca.crt`, so it blocks the rotation until it gets the new
    // one.
    Do("mkdir edge && cp prod/{ca.crt,gateway.toml,gateway.token} edge"),
    Do("biplane gateway edge/gateway.toml 2> gateway.log &"),
    Until("biplane config show"),
    Await("certificate list"),
    Run("$ biplane certificate renew"),
    Run("rm -f ann.crt"),
    Await("prepare --authority"),
    Fails("--wait 0"),
    Do("cp prod/ca.crt edge"),
    Await("issue --authority prod\n"),
    Await("finish --authority"),
    Run("renew --authority prod --days"),
    Run("--offline"),
    Until("biplane status"),
]];

#[test]
#[ignore = "needs namespaces"]
fn certificates_guide_works_on_real_cluster() {
    in_own_namespaces(|| run_tour(TOUR, &[]));
}
