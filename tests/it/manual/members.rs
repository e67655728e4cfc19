//! Runs the commands of the guide to replacing controllers against a cluster on one host.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, Page, Replace, Run, Until};
use super::tour::run_tour;

const ALL_FOLLOW: &str = "[ \"$(biplane controller list | grep -cE 'leader|follower')\" = 3 ]";

pub(super) const TOUR: &[&[Step]] = &[&[
    Page("backup-and-recovery"),
    Do("biplane init prod && export BIPLANE_DIR=$PWD/prod"),
    Do(
        "for name in a b c; do biplane controller prod/$name/controller.toml 2> $name.log & done; c=$!",
    ),
    Until("biplane config show"),
    Do("kill -9 $c; rm -r prod/c/data"),
    Await("$ biplane controller list"),
    Do("! biplane controller replace c --authority nonesuch --out x 2> said && grep ca.crt said"),
    Do("biplane init other && ! biplane controller replace c --authority other --out x 2> said"),
    Do("grep 'is not that of controller a, b' said && test ! -e x"),
    Do("! biplane upgrade finish --lost d 2> said && grep 'no controller `d`' said"),
    Do("biplane upgrade check prod/a/controller.toml prod/gateway.toml | grep 'next: restart c'"),
    Do("cp -r prod/{a,b,cluster.toml} other && cp prod/b/member.* other/a"),
    Do(
        "! biplane upgrade check other/a/controller.toml > said && grep 'not a certificate for a' said",
    ),
    Do("biplane upgrade check other/b/controller.toml other/gateway.toml"),
    Do("cp prod/a/member.key other/b && ! biplane upgrade check other/b/controller.toml"),
    Do(": > other/ca.crt && ! biplane upgrade check other/gateway.toml"),
    // In the guide, the reader starts the new controller while the command waits.
    Do(
        "(until biplane controller list | grep -q planned; do sleep 0.2; done; exec biplane controller new-c/controller.toml) 2> new.log &",
    ),
    Await("--out new-c\n"),
    Until(ALL_FOLLOW),
    Replace("192.0.2.22", "127.0.0.22"),
    Await("--living --hold"),
    Do("biplane controller new-b/controller.toml 2> new-b.log &"),
    Run("controller promote"),
    Until(ALL_FOLLOW),
    // Log in with a controller's certificate. That login must not block a CA rotation after the
    // controller has left.
    Do(
        "curl -f --cacert prod/ca.crt --cert new-c/member.crt --key new-c/member.key https://127.0.0.1:7401/v1/status",
    ),
    Until(
        "biplane controller replace c --as d --living --address 127.0.0.23 --out new-d --no-wait",
    ),
    Do("biplane controller new-d/controller.toml 2> new-d.log &"),
    Until("biplane controller promote d"),
    Until(ALL_FOLLOW),
    Until("biplane certificate list > said && ! grep member-c said"),
    Replace("biplane-1.example.com", "localhost"),
    Await("controller move"),
]];

#[test]
#[ignore = "needs namespaces and curl"]
fn replacement_guide_works_on_real_cluster() {
    in_own_namespaces(|| run_tour(TOUR, &["curl"]));
}
