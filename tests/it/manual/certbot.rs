//! Runs the guide to certbot against Pebble, an ACME authority for tests.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, InputOf, Page, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && . \"$TESTS/http.sh\" && . \"$TESTS/certbot.sh\""),
    Do("prepare && private_host && start_authority && install_gateway && start_as_installed"),
    Until("healthy 1 && fetch_root && curl -fsS http://127.0.0.1:7460/readyz"),
    Page("public-sites"),
    Run("install -d"),
    InputOf("acme_webroot", "cat >> /etc/biplane/gateway.toml"),
    Until("redirects"),
    InputOf("#!/bin/sh", "cat > /etc/biplane/deploy-certificate"),
    Run("certbot certonly"),
    InputOf("shop.pem", "cat >> /etc/biplane/gateway.toml"),
    Until("gets www / 'east web 2' && serves_issue 1"),
    Do("start_users"),
    Until("users_got_more"),
    Run("certbot renew"),
    Until("serves_issue 2"),
    Do("mark_users"),
    Until("users_got_more"),
    Do("users_moved"),
    Do("stat -c '%U:%G %a' /etc/biplane/shop.pem | grep -x 'root:biplane 640'"),
];

#[test]
#[ignore = "needs root, certbot, pebble, curl, nginx and openssl"]
fn certbot_issues_and_renews_certificate_without_failed_request() {
    in_own_namespaces(|| run_tour(&[TOUR], &["certbot", "pebble", "curl", "nginx", "openssl"]));
}
