//! Runs the recipes with Prometheus, msmtp, Ansible, OpenTofu and BIND.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

const START: Step = Do(". \"$TESTS/shop.sh\" && . \"$TESTS/recipes.sh\"");
const ADD: &str = "cat >> prod/cluster.toml";

/// One cluster has all checks of the page, its receiver and its signed zone. Then east fails each
/// of the checks.
pub(super) const FAILOVER: &[&[Step]] = &[CHECKS, MAIL, DNSSEC, EAST_FAILS];

const CHECKS: &[Step] = &[
    START,
    Do("start_planes && create_cluster && automate && start_monitoring && start_probed_servers"),
    Page("recipes"),
    InputOf("checks.replicas", ADD),
    InputOf("checks.alerts", ADD),
    Await("metrics/job/worker"),
    Do("start_workers"),
    Replace("below = 120", "below = 6"),
    InputOf("checks.heartbeat", ADD),
    InputOf("/dev/udp", "install_program checks/udp"),
    InputOf("--data-raw", "install_program checks/post"),
    Replace("/usr/lib/biplane", "/mnt/home"),
    InputOf("checks.ping", ADD),
    Do("sed -i \"1 i exec = ['$PWD/checks']\" prod/?/controller.toml"),
];

const MAIL: &[Step] = &[
    Do("start_mail_server"),
    InputOf("msmtp", "install_program biplane-mail"),
    InputOf("program = true", ADD),
    Replace("/usr/local/bin", "/mnt/home"),
    InputOf("program = [", "tee -a prod/?/controller.toml"),
];

const DNSSEC: &[Step] = &[
    Do(". \"$TESTS/dns.sh\" && . \"$TESTS/secondaries.sh\" && prepare_dns && mkdir named"),
    Page("dns"),
    InputOf("name_servers", ADD),
    Page("dns"),
    Run("tsig-keygen"),
    Do("share_key"),
    Replace(", \"192.0.2.54\", \"192.0.2.55\"", ""),
    InputOf("[secondaries.", "tee -a prod/?/controller.toml"),
    Until("monitoring_is_ready"),
    Do("start_controllers"),
    Until("healthy 1 && checks_are east up && checks_are west up"),
    Page("recipes"),
    InputOf("dnssec-policy", "write_named"),
    Do("start_named &> named.log &"),
    Replace("-f - gslb.example.com", "-f - gslb.example.com | tee zone.ds"),
    Await("dnssec-dsfromkey"),
    Until("validates 192.0.2.53 192.0.2.20"),
    Do("! validates 192.0.2.10 192.0.2.20"),
];

const EAST_FAILS: &[Step] = &[
    Await("notify test mail"),
    Do("break_east"),
    Until("checks_are east down && checks_are west up && is_on shop west"),
    Until("validates 192.0.2.53 198.51.100.20"),
    Until("mailed 'failover cleared' 'shop has moved from east to west'"),
    Do("kill $mail_server; wait $mail_server; ! biplane notify test mail"),
];

#[test]
#[ignore = "needs namespaces, prometheus, its pushgateway, msmtp, aiosmtpd, bind, jq and curl"]
fn failover_by_the_checks_of_the_recipes_is_mailed_and_signed() {
    let tools =
        ["prometheus", "prometheus-pushgateway", "msmtp", "aiosmtpd", "named", "delv", "jq"];
    in_own_namespaces(|| run_tour(FAILOVER, &tools));
}

/// Controller `a` has a certificate as from cert-manager, and tools change the configuration.
pub(super) const TOOLS: &[&[Step]] = &[&[
    START,
    Do("start_planes && create_cluster && create_issuer"),
    Page("recipes"),
    InputOf("kind: Certificate", "cat > certificate.yml && issue first"),
    Replace("/etc/biplane", "/mnt/home"),
    InputOf("tls.crt", "replace_keys prod/a/controller.toml"),
    Do("biplane config check --strict prod/a/controller.toml && start_controllers"),
    Until("healthy 1 && presents first"),
    Do("issue second"),
    Until("presents second && healthy 1"),
    InputOf("ansible.builtin", "cat > playbook.yml"),
    Do("biplane config show > cluster.toml && play 0 && add_route web 8080 cluster.toml"),
    Do("play 1 --check && is_version 1 && play 2 && is_version 2 && play 0"),
    // A change by hand is undone, unless that would remove something.
    Do("sed 's/^mode = .*/&\\npreferred_plane = \"west\"/' cluster.toml > by-hand.toml"),
    Do("biplane config apply by-hand.toml && play 2 && is_version 4"),
    InputOf("terraform_data", "cat > main.tf"),
    Do("add_route api 8080 cluster.toml && tofu init && tofu apply -auto-approve && is_version 5"),
    Do("tofu plan -detailed-exitcode"),
    Do("cp by-hand.toml cluster.toml && ! tofu apply -auto-approve && ! play 2 && is_version 5"),
]];

#[test]
#[ignore = "needs namespaces, ansible, tofu, openssl and jq"]
fn cluster_with_certificate_as_from_cert_manager_is_configured_by_ansible_and_opentofu() {
    in_own_namespaces(|| run_tour(TOOLS, &["ansible-playbook", "tofu", "openssl", "jq"]));
}

pub(super) const GROWTH: &[&[Step]] = &[
    &[
        START,
        Do("start_planes && create_single && start_members prod a && start_gateway"),
        Until("served_by east && all_see_both_planes 'a up'"),
        Page("recipes"),
        Run("config show"),
        InputOf("[controllers.b]", "cat >> grown.toml"),
    ],
    RESTORE,
    &[
        Do("start_members grown a b c"),
        Until("all_see_both_planes 'a up, b up, c up'"),
        Run("thaw --all"),
        Do("restart_gateway && biplane config show > edited.toml"),
        Do("automate edited.toml && biplane config apply edited.toml"),
        // The first controller dies together with its plane.
        Do("kill_members a && mv east/healthz east/broken"),
        Until("served_by west"),
        Do("mv east/broken east/healthz && mv grown three && rm grow.backup"),
        Until("biplane explain last | grep ': done'"),
        Run("config show"),
        Do("add_two_members >> grown.toml"),
    ],
    RESTORE,
    &[
        Do("start_members grown a b c d e"),
        Until("all_see_both_planes 'a up, b up, c up, d up, e up' && served_by west"),
        Run("thaw --all"),
        // Only five controllers survive the loss of two.
        Do("restart_gateway && kill_members b d && mv west/healthz west/broken"),
        Until("served_by east"),
    ],
];

const RESTORE: &[Step] = &[
    Run("biplane backup"),
    Do("plane=$(curl -fsS 127.0.0.1:7480) && stop_members"),
    Run("biplane restore"),
    Run("cp grown"),
    Do("served_by $plane"),
];

#[test]
#[ignore = "needs namespaces, python3 and curl"]
fn cluster_grows_from_one_to_three_to_five_controllers_and_fails_over() {
    in_own_namespaces(|| run_tour(GROWTH, &["python3", "curl"]));
}
