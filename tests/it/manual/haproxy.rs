//! Runs the quick start for HAProxy as written. The test adds only waits and checks.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Run};
use super::tour::run_tour;

/// Runs a block as one script, as its here-documents need.
const PASTE: &str = "eval \"$(cat)\"";

pub(super) const TOUR: &[Step] = &[
    Page("docs/quick-start/haproxy"),
    Run("mkdir -p try"),
    InputOf("cat > haproxy.cfg", PASTE),
    InputOf("cat > driver.toml", PASTE),
    Await("$ biplane ready"),
    Do("grep -c web-east web.map | grep -x 100 && biplane driver --check driver.toml"),
    // This HAProxy has no health checks and no backup servers, so only the map can move users.
    Await("$ kill $east"),
    Run("jobs -p"),
];

#[test]
#[ignore = "needs namespaces, python3, curl and haproxy"]
fn haproxy_quick_start_leads_through_failover() {
    in_own_namespaces(|| run_tour(&[TOUR], &["python3", "curl", "haproxy"]));
}
