//! Configures real proxies and secondary DNS servers with the snippets of their guides. All follow
//! one cluster through a switchover, a paused leader, a gradual shift, their own restart, a
//! controller that leaves consensus, and the loss of the quorum.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[
    PREPARE,
    PULL,
    TRANSFERS,
    START,
    WRONG_KEYS,
    SWITCH,
    PAUSED_LEADER,
    SHIFT,
    AWAY,
    FULL_DISK,
    NO_QUORUM,
];

const PREPARE: &[Step] =
    &[Do(". \"$TESTS/shop.sh\" && . \"$TESTS/followers.sh\" && prepare_cluster")];

const PULL: &[Step] = &[
    Page("pull-interfaces"),
    InputOf("[pull]", "add_to_nodes"),
    InputOf("[routes.web]", "cat >> prod/cluster.toml"),
    InputOf("listen biplane", "write_haproxy"),
    InputOf("static_resources", "write_envoy"),
    InputOf("providers:", "write_traefik"),
    InputOf("routers:", "cat > routers.yml"),
];

const TRANSFERS: &[Step] = &[
    Do(". \"$TESTS/dns.sh\" && . \"$TESTS/secondaries.sh\" && prepare_secondaries"),
    Page("dns"),
    InputOf("name_servers", "cat >> prod/cluster.toml"),
    InputOf("_acme-challenge", "cat >> prod/cluster.toml"),
    Page("dns"),
    Run("tsig-keygen"),
    Do("share_key"),
    InputOf("[secondaries.", "add_to_nodes"),
    InputOf("type secondary", "write_named"),
    InputOf("remote:", "write_knot"),
    Run("import-tsig-key"),
];

const START: &[Step] = &[
    Do("start_cluster && start_servers"),
    Until("healthy 2"),
    Page("pull-interfaces"),
    Await("curl -si"),
    Until("proxies_on east && weights db 'east 100 west out' && gets 82 '20 east'"),
    Do("! curl -sS --interface 127.0.0.1 http://192.0.2.10:7430/readyz"),
    Do("metric a 'biplane_pull_connections_refused_total{why=\"not-allowed\"}'"),
];

const WRONG_KEYS: &[Step] = &[
    Until("secondaries_on east && same_zones"),
    Page("dns"),
    Await("dig -k"),
    Do("transfer a | grep 'status: REFUSED'"),
    Do("tsig-keygen transfer > wrong.key && transfer a -k wrong.key | grep BADSIG"),
    Do("tsig-keygen other > other.key && transfer a -k other.key | grep BADKEY"),
    Do("transfer a -k transfer.key -b 127.0.0.1 | grep 'status: REFUSED'"),
    Do("grep 'its TSIG signature is wrong' a.log"),
    Do("metric a 'biplane_dns_transfers_total{result=\"bad-key\"}'"),
];

const SWITCH: &[Step] = &[
    Do("start_users"),
    Until("[ -z \"$(grep -L east users-*)\" ]"),
    Do("biplane switch shop --to west"),
    Until("proxies_on west"),
    Do("users_moved"),
    Until("secondaries_on west && same_zones"),
    Until("got_differences"),
    Do("metric a 'biplane_dns_notifies_total{secondary=\"company\",result=\"confirmed\"}'"),
    Until("envoy_gets 200 web:1.1:1"),
    // Envoy asks with a version from a newer generation, as after a restore that these controllers
    // missed.
    Do("envoy_gets 503 web:2.1:1"),
    Do("metric a 'biplane_pull_requests_total{interface=\"agent-check\",result=\"answered\"}'"),
];

const PAUSED_LEADER: &[Step] = &[
    Until("paused=$(leader)"),
    Do("kill -STOP ${pid[$paused]}"),
    Until("biplane switch shop --to east || is_on shop east"),
    // BIND is not checked here: it waits for a minute if its first primary is the paused one.
    Until("proxies_on east && resolves www.gslb.example.com 192.0.2.20 192.0.2.{54,55}"),
    Do("wake_with_requests $paused west"),
    Do("resolves www.gslb.example.com 192.0.2.20 192.0.2.{54,55}"),
    Until("secondaries_on east"),
    Until("healthy 2 && health_is $paused shop '200 503'"),
];

const SHIFT: &[Step] = &[
    Until("biplane shift start shop --steps 25 --bake 1h --no-wait"),
    Until("weights web 'east 75 west 25' && health_is b shop '200 200'"),
    Until("! has traefik || gets 80 '15 east 5 west'"),
    Until("! has envoy || gets 83 '15 east 5 west'"),
    Until("same_zones && secondaries_on east"),
    Do("biplane shift abort"),
    Until("proxies_on east"),
];

const AWAY: &[Step] = &[
    Do("stop_servers && back=$((SECONDS + $(cat \"$TMPDIR/away\")))"),
    Until("biplane switch shop --to west"),
    Do("while ((SECONDS < back)); do sleep 0.2; done; start_servers"),
    Until("proxies_on west && secondaries_on west && same_zones"),
];

/// The controller that HAProxy queries first leaves consensus, and gets its routes from the others.
const FULL_DISK: &[Step] = &[
    Do("prlimit --pid ${pid[a]} --fsize=0"),
    // Any new log entry makes the controller write to its disk.
    Do("biplane freeze db &"),
    Until("grep 'has left consensus' a.log"),
    Until("biplane switch shop --to east || is_on shop east"),
    Until("health_is a shop '200 503' && health_is a db '200 503' && proxies_on east"),
    Until("metric a biplane_pull_current"),
    Until("secondaries_on east && same_zones"),
];

const NO_QUORUM: &[Step] = &[
    Do("kill -KILL ${pid[b]} ${pid[c]}"),
    Until("health_is a shop '200true 503true'"),
    Do("agent a shop/west | grep '^#' && ! curl -f http://192.0.2.10:7430/traefik"),
    Until("weights biplane 'a out b out c out'"),
    Do("proxies_on east && secondaries_on east"),
];

#[test]
#[ignore = "needs namespaces, traefik, envoy, haproxy and three DNS servers"]
fn proxies_and_secondaries_follow_the_cluster_through_faults() {
    in_own_namespaces(|| {
        crate::process::require_programs(&["traefik", "envoy"]);
        // The number of seconds for which the servers are stopped. It is passed in a file, because
        // the shell that runs the guides' commands does not inherit the test's environment.
        let away = std::env::var("BIPLANE_AWAY").unwrap_or_else(|_| "1".to_owned());
        std::fs::write(std::env::temp_dir().join("away"), away).unwrap();
        run_tour(
            TOUR,
            &[
                "python3", "curl", "jq", "ss", "prlimit", "haproxy", "dig", "named", "knotd",
                "pdnsutil",
            ],
        );
    });
}
