//! Checks that every code block in the manual is tested, or listed here with a reason.
//! `--nocapture` prints how each block is tested.
//!
//! A tour is a list of steps that runs code blocks of the manual in a shell.

use super::pages::{Excerpt, Manual};
use super::tour::{Step, resolve};
use super::{
    certbot, certificates, chats, dns, followers, guides, haproxy, hosts, http, incident,
    integrations, members, mysql, offline, patroni, postgresql, proxies, recipes, recovery,
    settings, tutorial, upgrades, valkey,
};

const EXAMPLE: &str = "run by tests/it/cluster/agents/guide.rs";
const BY_HAND: &str = "run by hand, with tests/it/manual/readme.sh";
const NOTATION: &str = "nothing to run: a diagram or a format";
const DRIVERS: &str = "tests/it/drivers sets up the real server in this way";
const KUBERNETES: &str = "run by tests/campaigns/kubernetes/run";
const STANDBY: &str = "run by tests/campaigns/production/standby.py; the output is not compared";
const FILES: &str = "tests/campaigns/files runs these commands; the output is not compared";
const ON_CALL: &str = "run by tests/campaigns/production/on_call.py";
const HOSTS: &str =
    "tests/campaigns/production/over_ssh.py runs these commands; the output is not compared";
const PACKAGE: &str = "run by tests/campaigns/package/run";

/// The blocks that no tour runs: the page, a part of the block's text, and the reason.
const LISTED: &[(&str, &str, &str)] = &[
    ("README", "tests/run", BY_HAND),
    ("access-control", "NAME ROLE SHA256", NOTATION),
    ("agents", "systemctl enable", "run by tests/it/cluster/systemd.rs"),
    ("alerting", "site east is unreachable", "caused by src/kernel/tests/controller/sites.rs"),
    ("database-maintenance", "server_login_retry", "run by tests/campaigns/databases"),
    ("confirmed-writes", "biplane status app", FILES),
    ("confirmed-writes", "biplane files list app", FILES),
    ("confirmed-writes", "iptables -t mangle", "sample output, not compared"),
    ("databases", "ERROR on west", "sample output, not compared"),
    ("deployment", "ROUND TRIP", "sample output, not compared"),
    ("docs/index", "cargo install", BY_HAND),
    ("files", "files move-in app", FILES),
    ("files", "files discard app original", FILES),
    ("files", "files move-out app", FILES),
    ("files", "files roll-back app", FILES),
    ("files", "files restore app", FILES),
    ("files", "is a link to", "caused by tests/campaigns/files"),
    ("docs/concepts", "controllers a, b, c", NOTATION),
    (
        "docs/SECURITY",
        "InaccessiblePaths=",
        "tests/campaigns/production/sandbox.py tests the same setting",
    ),
    ("drivers", "biplane driver --check", "run by tests/it/drivers"),
    ("drivers", "systemctl enable", "run by tests/it/cluster/systemd.rs"),
    ("drivers-dns", "update-policy", DRIVERS),
    ("drivers-dns", "update-owner", DRIVERS),
    ("drivers-dns", "pdnsutil", DRIVERS),
    ("drivers-files", "use_backend", DRIVERS),
    ("drivers-files", "process biplane", DRIVERS),
    ("drivers-files", "track_file", DRIVERS),
    ("drivers-programs", "deadline_ms", NOTATION),
    ("exclusive-groups", "mkdir try", EXAMPLE),
    ("exclusive-groups", "cat > activate", EXAMPLE),
    ("exclusive-groups", "biplane agent", EXAMPLE),
    ("exclusive-groups", "biplane switch job", EXAMPLE),
    ("failover-policy", "the DNS address 192.0.2.10", "sample output, not compared"),
    (
        "docs/quick-start/kubernetes",
        "podman push",
        "not run: tests/campaigns/kubernetes/cluster builds the image without a registry",
    ),
    ("docs/quick-start/kubernetes", "init trial", KUBERNETES),
    ("docs/quick-start/kubernetes", "-- biplane ready", KUBERNETES),
    ("docs/quick-start/kubernetes", "-- biplane drill start", KUBERNETES),
    ("docs/quick-start/kubernetes", "scale deployment", KUBERNETES),
    ("docs/quick-start/kubernetes", "delete namespace", KUBERNETES),
    ("hosts", "--notify", HOSTS),
    ("hosts", "--dry-run", HOSTS),
    ("hosts", "biplane ready", HOSTS),
    ("hosts", "$ biplane apply", HOSTS),
    ("hosts", "biplane host replace", HOSTS),
    ("isolation-drills", "# on a and b", STANDBY),
    ("isolation-drills", "$ biplane drill isolate", STANDBY),
    ("isolation-drills", "$ biplane dependencies", STANDBY),
    ("site-drills", "$ biplane drill site", STANDBY),
    ("site-drills", "report --audit", STANDBY),
    ("kubernetes", "init prod", KUBERNETES),
    ("kubernetes", "config check", KUBERNETES),
    ("kubernetes", "dnsService:", "tests/it/chart installs such values"),
    ("kubernetes", "apply -f prod/a/secrets.yaml", KUBERNETES),
    ("kubernetes", "--dir prod ready", KUBERNETES),
    ("kubernetes", "--dir prod drill start", KUBERNETES),
    ("kubernetes", "slices-east", KUBERNETES),
    ("kubernetes", "config diff", KUBERNETES),
    ("kubernetes", "--wait --timeout", KUBERNETES),
    ("kubernetes", "delete pvc data-biplane-c", KUBERNETES),
    ("kubernetes", "podSecurityContext", "tests/it/chart installs such values"),
    ("kubernetes", "claim: backups", "tests/it/chart installs such values"),
    ("kubernetes", "cp -c biplane", KUBERNETES),
    ("kubernetes", "maintenance=true", KUBERNETES),
    ("kubernetes", "biplane restore", KUBERNETES),
    ("kubernetes", "biplane recover", KUBERNETES),
    ("kubernetes", "first-start restored", KUBERNETES),
    ("kubernetes", "thaw --all", KUBERNETES),
    ("kubernetes", "controller replace", KUBERNETES),
    ("kubernetes", "certificate renew", KUBERNETES),
    ("kubernetes", "issuerRef", "tests/it/chart installs such values"),
    (
        "docs/quick-start/kubernetes",
        "docker compose",
        "not run: needs a Docker engine; tests/it/chart checks the file",
    ),
    ("monitoring", "promtool test rules tests/data/alerts-test.yml\n", "run by tests/it/alerts"),
    ("partial-outages", "users of shop fail on east", "sample output, not compared"),
    ("partial-outages", "requests failed for users", "sample output, not compared"),
    ("patroni", "listen orders-agent", "run by tests/campaigns/databases/pairs.py"),
    ("reboot", "work a --for", ON_CALL),
    ("reboot", "work a --end", ON_CALL),
    ("readiness", "NOT READY", "sample output, not compared"),
    ("single-sign-on", "$ biplane login", "run by tests/it/cluster/login.rs"),
    ("single-sign-on", "ann-spare-sso", "run by tests/it/cluster/login.rs"),
    ("teams", "approve --team", "run by tests/it/faults/teams.rs; the output is not compared"),
    ("packages", "config/package/build", PACKAGE),
    ("packages", "apt install", PACKAGE),
    ("packages", "systemctl restart", PACKAGE),
    ("packages", "tar -x", PACKAGE),
    ("packages", "podman build", PACKAGE),
    ("packages", "podman run", PACKAGE),
    ("packages", "podman healthcheck", PACKAGE),
];

/// Returns the blocks that a tour or `LISTED` names, with how each is tested. Panics if one does
/// not exist.
fn named(manual: &Manual) -> Vec<(&Excerpt, &'static str)> {
    let tours = [
        tutorial::TOUR,
        guides::TOUR,
        incident::TOUR,
        offline::TOUR,
        integrations::TOUR,
        dns::TOUR,
        dns::ROUTE_53,
        followers::TOUR,
        proxies::HAPROXY,
        proxies::NGINX,
        hosts::SSH,
        hosts::SYSTEMD,
        &[http::TOUR, http::PUBLIC_SITE, certbot::TOUR],
        certificates::TOUR,
        recovery::TOUR,
        upgrades::TOUR,
        members::TOUR,
        valkey::TOUR,
        mysql::TOUR,
        postgresql::TOUR,
        patroni::TOUR,
        &[chats::TOUR, haproxy::TOUR],
        recipes::FAILOVER,
        recipes::TOOLS,
        recipes::GROWTH,
    ]
    .concat();
    let mut named = Vec::new();
    let mut replaced = false;
    for (step, block) in resolve(manual, &tours) {
        replaced |= matches!(step, Step::Replace(..));
        let Some(block) = block else { continue };
        let how = match (step, std::mem::take(&mut replaced)) {
            (Step::InputOf(..), _) => "given to a program",
            (Step::OutputOf(..), _) => "compared with real output",
            (_, true) => "run with replacements",
            (_, false) => "run as written",
        };
        named.push((block, how));
    }
    for (page, part, reason) in LISTED {
        let block = manual.block(page, part);
        assert_eq!(coverage(block, &named), None, "{}", block.fault("remove it from LISTED"));
        named.push((block, reason));
    }
    let pages = ["production", "stateless", "moving-address", "applications", "drill-journeys"];
    let production = manual
        .blocks
        .iter()
        .filter(|block| pages.contains(&block.page.as_str()) && block.text.starts_with("# on "));
    named.extend(production.map(|block| (block, "run by tests/campaigns/production")));
    named
}

fn coverage(block: &Excerpt, named: &[(&Excerpt, &'static str)]) -> Option<&'static str> {
    let how = named.iter().find(|(other, _)| *other == block).map(|(_, how)| *how);
    how.or_else(|| settings::covers(block).then_some("read as configuration"))
}

#[test]
fn every_block_is_checked_or_listed() {
    let manual = Manual::read();
    let named = named(&manual);
    let mut faults = Vec::new();
    for block in &manual.blocks {
        match coverage(block, &named) {
            Some(how) => println!("{}", block.fault(how)),
            None => faults.push(block.fault(format!(
                "no test runs this block, and it is not valid TOML: correct it, add it to a tour, or list it in {}",
                file!()
            ))),
        }
    }
    super::assert_none(&faults);
}

#[test]
fn unchecked_block_is_detected() {
    for page in ["biplane status", "[goals]\ndrill = 90d"] {
        assert_eq!(coverage(&Manual::of_block("page", page).blocks[0], &[]), None, "{page}");
    }
}
