//! Every code block is checked, or listed here with a reason. `--nocapture` prints how each block is checked.

use super::pages::{Excerpt, Manual};
use super::tour::{Step, resolve};
use super::{commands, dns, guides, integrations, proxies, settings, tutorial};

const EXAMPLE: &str = "run by tests/it/cluster/agents/guide.rs";
const UNIT: &str = "run by tests/it/cluster/systemd.rs";
const SYSTEMD: &str = "not covered: needs a running systemd";
const PROGRAM: &str = "not covered: for a program or service that tests/run does not install";
const OUTPUT: &str = "not covered: sample output of a situation that no tour sets up";
const NOTATION: &str = "not covered: a diagram, formula or format";

/// Blocks that this module does not check completely: page, part of the text, reason.
const LISTED: &[(&str, &str, &str)] = &[
    ("README", "cargo install", "not covered: a release build"),
    ("README", "tests/run", "not covered: it runs this test"),
    ("README", "──▶", NOTATION),
    ("getting-started", "scp", "not covered: needs a second host with ssh"),
    ("access-control", "NAME ROLE SHA256", NOTATION),
    ("agents", "systemctl enable", UNIT),
    ("agents", "\"watchdog\"", OUTPUT),
    ("alerting", "shop fails over", OUTPUT),
    ("alerting", "POST /hooks", NOTATION),
    ("alerting", "hmac.new", "not covered: a fragment of the reader's own program"),
    ("alerting", "open_alarms", OUTPUT),
    ("audit-log", "jq -c", PROGRAM),
    ("audit-log", "\"index\"", NOTATION),
    ("deployment", "--now biplane-node", UNIT),
    ("deployment", "--now biplane-gateway", SYSTEMD),
    ("deployment", "--now biplane-observer", SYSTEMD),
    ("exclusive-groups", "mkdir try", EXAMPLE),
    ("exclusive-groups", "cat > activate", EXAMPLE),
    ("exclusive-groups", "biplane agent", EXAMPLE),
    ("exclusive-groups", "biplane switch job", EXAMPLE),
    ("exclusive-groups", "REQUEST", OUTPUT),
    ("exclusive-groups", "groups.db.lease", OUTPUT),
    ("fencing", "W = length", NOTATION),
    ("fencing", "[cooperative:", OUTPUT),
    ("gateways", "systemctl", SYSTEMD),
    ("monitoring", "promtool test", "not covered: tests/it/alerts runs the same rule tests"),
    ("monitoring", "journalctl", SYSTEMD),
];

/// The blocks that a tour or the list names. Panics if one of them is gone.
fn named(manual: &Manual) -> Vec<(&Excerpt, &'static str)> {
    let tours = [
        tutorial::TOUR,
        guides::TOUR,
        integrations::TOUR,
        dns::TOUR,
        dns::ROUTE_53,
        proxies::HAPROXY,
        proxies::NGINX,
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
    named
}

fn coverage(block: &Excerpt, named: &[(&Excerpt, &'static str)]) -> Option<&'static str> {
    let how = named.iter().find(|(other, _)| *other == block).map(|(_, how)| *how);
    how.or_else(|| settings::covers(block).then_some("read as configuration"))
        .or_else(|| commands::covers(block).then_some("only parsed"))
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
                "neither valid TOML nor `biplane` commands: correct it, add it to a tour, or list it in {}",
                file!()
            ))),
        }
    }
    super::assert_none(&faults);
}

#[test]
fn an_unchecked_block_is_found() {
    for page in ["    biplan status", "    biplane status | less", "    [goals]\n    drill = 90d"] {
        assert_eq!(coverage(&Manual::of("page", page).blocks[0], &[]), None, "{page}");
    }
}
