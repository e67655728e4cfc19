//! Runs the quick start for web servers as written. The test adds only waits and checks.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, OutputOf, Page, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[&[
    Page("docs/quick-start/web-servers"),
    Run("mkdir -p try"),
    Until("curl -f 127.0.0.11:7490 && curl -f 127.0.0.12:7490"),
    Run("biplane init prod\n"),
    OutputOf("[services.web]", "cat prod/cluster.toml"),
    Run("$ sed"),
    Run("for name in"),
    Await("$ biplane status"),
    Await("\nhello from east"),
    Await("$ kill $east"),
    Await("$ biplane explain last"),
    Do("biplane report last"),
    Await("--dry-run"),
    Until("curl 127.0.0.1:7480 | grep 'hello from east'"),
    Run("jobs -p"),
    Run("--controllers"),
    Do("grep 192.0.2.10:8080 prod/cluster.toml && grep 192.0.2.10:5300 prod/cluster.toml"),
]];

#[test]
#[ignore = "needs namespaces, python3, curl and dig"]
fn tutorial_leads_through_failover_and_back() {
    in_own_namespaces(|| run_tour(TOUR, &["python3", "curl", "dig"]));
}
