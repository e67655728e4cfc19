//! Runs the guide to database hooks with two real Valkey servers, while a client keeps writing.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[SET_UP, SWITCH, RESTART, NO_CONTROLLERS, KILL, RETURN];

const SET_UP: &[Step] = &[
    Page("database-hooks"),
    Do(". \"$TESTS/valkey.sh\" && cp \"$TREE/config/valkey-hooks\" ."),
    Run("mkdir east west"),
    InputOf("[databases.cache]", "cat > cache.toml"),
    Replace("$m.log & done", "$m.log & controllers+=($!); done"),
    Run("biplane init template"),
    InputOf("name = \"cache-east\"", "sed \"s|/srv/try|$PWD|g\" > agent-east.toml"),
    // Adoption must not interrupt the primary.
    Do("write_numbers & writer=$!"),
    Run("> agent-west.toml"),
    Until("curl -f 127.0.0.1:7471/may-act/cache && role 7472 standby"),
    Do("keeps_writing 0"),
];

const SWITCH: &[Step] = &[
    // A worker that reconnects would end at this error.
    Do(
        "until valkey-cli -p 6382 ROLE | grep -q master; do valkey-cli -p 6381 SET job 1; sleep 0.05; done &> worker & worker=$!",
    ),
    Await("biplane switch cache"),
    Do("wait $worker; grep -q refused worker && ! grep READONLY worker"),
    Until("role 7472 primary && role 7471 standby"),
    Do("has_all 6382"),
];

const RESTART: &[Step] = &[
    Do("rm -f refused"),
    Run("wait $west"),
    // This outlasts the lease of the first process.
    Do("keeps_writing 6 && role 7472 primary"),
];

const NO_CONTROLLERS: &[Step] = &[
    Do("kill -STOP ${controllers[@]}"),
    Do("keeps_writing 10"),
    Do("kill -CONT ${controllers[@]}"),
    Until("biplane switch cache --to east --dry-run"),
    Do("keeps_writing 0 && role 7472 primary"),
];

const KILL: &[Step] = &[
    Until("biplane status | grep 'loses at most'"),
    Run("kill -9 $west"),
    Until("valkey-cli -p 6382 ROLE | grep slave"),
    Until("role 7471 primary"),
    Do("grep 'no agent has renewed its lease' agent-west.log && has_all 6381"),
];

const RETURN: &[Step] = &[
    Do("biplane agent agent-west.toml 2>> agent-west.log &"),
    Until("role 7472 standby"),
    Do("touch enough && wait $writer"),
    Until("has_all 6382"),
];

#[test]
#[ignore = "needs namespaces, Valkey and curl"]
fn valkey_keeps_its_writes_through_switch_restart_and_failover() {
    in_own_namespaces(|| run_tour(TOUR, &["valkey-server", "valkey-cli", "curl"]));
}
