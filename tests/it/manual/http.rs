//! Runs the listeners from the guides to `http` mode in a real gateway, between curl and nginx.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, InputOf, Page, Run, Until};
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
    Do("cp prod/shop.crt valid.crt && expire shop && kill -USR2 $gateway"),
    Until("grep 'refuses a takeover' gateway.log && grep 'this one keeps running' gateway.log"),
    Do("mv valid.crt prod/shop.crt && kill -USR2 $gateway"),
    Until("grep 'gateway stopped: another process had taken over' gateway.log"),
    Until("biplane switch shop --to west || is_on shop west"),
    Until("grep -q west users"),
    Do("users_moved"),
];

#[test]
#[ignore = "needs namespaces, python3, curl, jq, nginx and openssl"]
fn no_request_fails_during_certificate_change_takeover_or_switchover() {
    in_own_namespaces(|| run_tour(&[TOUR], &["python3", "curl", "jq", "nginx", "openssl"]));
}

pub(super) const PUBLIC_SITE: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && . \"$TESTS/http.sh\" && prepare && prepare_public_site"),
    Page("public-sites"),
    InputOf("access_log =", "cat - prod/gateway.toml > logged && mv logged prod/gateway.toml"),
    Page("public-sites"),
    InputOf("error_page", "cat >> prod/gateway.toml"),
    InputOf("[upstreams.web]", "cat >> prod/gateway.toml"),
    Do("certify shop www.shop.example"),
    Do("biplane config check prod/gateway.toml 2>&1 | grep 'sorry.html: No such file'"),
    Do("echo 'Sorry, ${status}' > prod/sorry.html && start"),
    Until("healthy 1 && gets www /seen 'shop-east.cloud.example 127.0.0.1 2'"),
    Do(
        "curl -sI -H 'Host: www.shop.example' 127.0.0.1/a | grep 'location: https://www.shop.example/a'",
    ),
    Do("ask www / -I > head && grep strict-transport-security head && ! grep -i ^server head"),
    Do(
        "touch east/fails && gets www / 'west web 2' && gets www /export 'failed 2' && rm east/fails",
    ),
    Until("grep '\"retries\":1' /var/log/biplane-gateway/access.log"),
    Page("public-sites"),
    Run("jq -c"),
    Do(
        "ask www / --http1.1 -H \"X: $(printf %070000d 0)\" | grep 'too large' && counted 'error_responses_total.*431'",
    ),
    // Clients drain on east, which is then turned off.
    Do("start_downloads east"),
    Until("are_downloading east"),
    Until("biplane switch shop --to west || is_on shop west"),
    Do("are_downloading east && power_off 192.0.2.20"),
    Until("downloads_ended east && grep 'it is down, and not the active plane' gateway.log"),
    // The active plane is turned off, and no switchover follows.
    Do("start_downloads west"),
    Until("are_downloading west"),
    Do("power_off 198.51.100.20"),
    Until("downloads_ended west"),
    Do("counted 'interrupted_responses_total.* 2' && counted 'access_log_dropped_total 0'"),
    Do("gets www / 'Sorry, 502' && grep 'WARN.*check `upstream`' gateway.log"),
];

#[test]
#[ignore = "needs namespaces, python3, curl, jq, nginx, nft and openssl"]
fn public_site_works_and_no_client_waits_for_a_plane_that_is_off() {
    in_own_namespaces(|| {
        run_tour(&[PUBLIC_SITE], &["python3", "curl", "jq", "nginx", "nft", "openssl"])
    });
}
