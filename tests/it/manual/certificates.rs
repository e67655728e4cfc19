//! Runs the commands of the guide to certificates against a cluster on one host.

use super::super::cluster::alone;
use super::super::room::in_a_room;
use super::tour::Step::{self, Await, Do, Fails, Page, Run, Until};
use super::tour::take;

pub(super) const TOUR: &[&[Step]] = &[&[
    Page("certificates"),
    Do("biplane init prod && export BIPLANE_DIR=$PWD/prod"),
    Do("for name in a b c; do biplane node prod/$name/node.toml 2> $name.log & done"),
    // The gateway has a copy of `ca.crt`, so it lags until it gets the new one.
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
fn the_commands_of_the_guide_to_certificates_work_on_a_cluster() {
    let _turn = alone();
    in_a_room(|| take(TOUR, &[]));
}
