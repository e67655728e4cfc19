//! Runs the listener from the guide to `http` mode in a real gateway, between curl and nginx.

use super::super::cluster::alone;
use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, InputOf, Page, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && . \"$TESTS/http.sh\" && prepare"),
    Page("http-mode"),
    InputOf("[[listen]]", "cat >> prod/gateway.toml"),
    InputOf("[upstreams.api]", "cat >> prod/gateway.toml"),
    Do("biplane config check prod/gateway.toml 2>&1 | grep 'shop.crt: No such file'"),
    Do("certify shop www.shop.example && expire shop"),
    Do("biplane config check prod/gateway.toml 2>&1 | grep 'shop.crt has expired'"),
    Do("certify shop www.shop.example && certify api api.shop.example && start"),
    Until("healthy 1 && gets www / 'east web 2'"),
    Do("gets www /api/orders 'east api 2' && gets api / 'east api 1.1' --http1.1"),
    // Requests to east fail while its health check keeps passing.
    Do(
        "touch east/fails && gets www / 'west web 2' && gets www / 'failed 2' -d order && rm east/fails",
    ),
    Do(
        "counted 'requests_total{route=\"web\",plane=\"east\",result=\"5xx\"} 2' && counted 'retries_total{route=\"web\",plane=\"east\"} [1-9]'",
    ),
    Do("counted 'request_duration_seconds_count{route=\"api\",plane=\"east\"} 2'"),
    Do(
        "ask www / -H 'Host: a@b' --http1.1 | grep 'valid Host' && counted 'error_responses_total{route=\"web\",status=\"400\"} 1'",
    ),
    Do("start_users"),
    Until("grep -q east users"),
    Do("before=$(serial) && certify shop www.shop.example"),
    Until("[ \"$(serial)\" != \"$before\" ]"),
    Do("kill -USR2 $gateway"),
    Until("grep 'gateway stopped: another process had taken over' gateway.log"),
    Until("biplane switch shop --to west || is_on shop west"),
    Until("grep -q west users"),
    Do("users_moved"),
];

#[test]
#[ignore = "needs namespaces, python3, curl, jq, nginx and openssl"]
fn no_request_fails_during_certificate_change_takeover_or_switchover() {
    let _turn = alone();
    in_own_namespaces(|| run_tour(&[TOUR], &["python3", "curl", "jq", "nginx", "openssl"]));
}
