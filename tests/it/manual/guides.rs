//! Runs the commands of the guides against one cluster, which has the addresses and groups of their
//! examples. `shop.toml` has its settings, and `shop.sh` has the shell functions that this test
//! calls.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, Fails, InputOf, OutputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] =
    &[DEPLOY, CONNECT, CONFIGURE, SWITCH, OUTAGE, PRACTISE, EXCLUSIVE, TWO_PEOPLE, AUDIT, MEMBERS];

const DEPLOY: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && start_planes"),
    Page("deployment"),
    Run("biplane init"),
    Do("add_groups && add_replication"),
    Run("config check"),
    // Controller `a` runs with a renewed certificate.
    Page("access-control"),
    Do("cd prod"),
    Replace("a.prod.", "a.biplane."),
    Run("openssl req"),
    Do("cd .."),
    Until("curl -f 192.0.2.20:8080 && curl -f 198.51.100.20:8080"),
    Do("start_controllers"),
    Page("deployment"),
    Await("prod status"),
    Until("healthy"),
];

const CONNECT: &[Step] = &[
    Page("access-control"),
    Run("mkdir ann"),
    Run("create shop-ci"),
    Replace("/safe/prod", "prod"),
    Run("biplane certificate"),
    InputOf(
        "certificate =",
        "cp prod/ca.crt . && grep -hv ^token prod/client.toml - > client.toml",
    ),
    Until("biplane --dir . status"),
    Do("cp -r ann bob && biplane token create bob --role operator > bob/token"),
    Page("assistants"),
    Run("mkdir assistant"),
    InputOf("mcpServers", "python3 -m json.tool"),
    Until("biplane --dir assistant switch shop --dry-run"),
    Page("gateways"),
    Do("cp prod/gateway.{toml,token} ."),
    Replace("curl", "curl -s"),
    Await("biplane gateway"),
    Page("agents"),
    Run("token create"),
    // The test's namespaces have no systemd, and share the host's cgroups.
    Replace(
        "units = [\"db\"]",
        "activate = ['/bin/true']\nfence = ['/bin/true']\ncheck = ['/bin/true']",
    ),
    InputOf("controllers =", "sed '1 i kill_hooks_by = \"process-group\"' > agent.toml"),
    Replace("agent agent.toml", "agent agent.toml 2> agent.log & east_agent=$!"),
    Run("config check"),
    Do("start_west_agent"),
    Replace("/run/biplane/", ""),
    Await("may-act"),
];

const CONFIGURE: &[Step] = &[
    Page("dns"),
    InputOf("name_servers", "cat prod/cluster.toml - > cluster.toml"),
    Run("config apply"),
    Await("+short @192"),
    Page("configuration-changes"),
    Run("> edited.toml"),
    Do("sed -i 's/^interval.*/interval = \"1x\"/' edited.toml"),
    Fails("check edited.toml"),
    Do("edit_configuration"),
    Run("diff edited.toml"),
    // Adding the zone has already created version 2.
    Replace("--version 1", "--version 2"),
    Run("apply edited.toml"),
    Replace("--kept 1", "--kept 2"),
    Run("--list"),
    Do("mkdir teams && biplane config show > teams/cluster.toml"),
    InputOf("[groups.refunds]", "cat > teams/pay.toml"),
    Replace("configuration 3", "configuration 4"),
    Run("check teams/pay.toml"),
    Do("rm teams/pay.toml"),
    Run("--allow-removal refunds"),
    Do("biplane config apply --kept 2 --yes"),
    Until("healthy"),
    Page("health-checks"),
    Replace("in 14 ms", "…"),
    Replace("in 38 ms", "…"),
    Await("--samples"),
];

const SWITCH: &[Step] = &[
    Page("plane-comparison"),
    Run("biplane compare"),
    Page("switchovers"),
    Await("west --dry-run"),
    Run("INC-4711"),
    Run("east is repaired"),
    Run("--forced"),
    Do("is_on shop west && biplane switch shop --to east"),
    Run("biplane freeze"),
    Run("biplane exclude"),
    Replace("biplane events --follow", "grep -q shop <(biplane events --follow)"),
    Run("biplane events"),
];

const OUTAGE: &[Step] = &[
    Page("troubleshooting"),
    Run("# what is wrong"),
    Run("freeze --all"),
    Do("rm east/healthz"),
    Replace("release 7", "database upgrade"),
    Await("conditions not met"),
    Page("alerting"),
    Await("$ biplane alarms"),
    Replace("ack a203-0", "ack $(biplane alarms | awk '$2 == \"ask\" { print $1 }')"),
    Run("biplane ack"),
    Page("switchovers"),
    Run("biplane pending"),
    Do("biplane thaw --all && touch east/healthz"),
    Replace("Biplane switched the route", "admin approved the failover"),
    // Two health votes decide, and the third may arrive later.
    Replace("by a, b, c", "by …"),
    Await("biplane report"),
    Page("troubleshooting"),
    Run("biplane report"),
    Until("healthy"),
    Page("failover-drills"),
    Run("biplane switch"),
];

const PRACTISE: &[Step] = &[
    Page("failover-drills"),
    Await("drill plan"),
    Replace("--goal 5s --stay 10m", "--goal 50s --stay 1s"),
    // The command polls, so it can miss the steps of such a short drill.
    Replace("d231-0: switch of shop, from east to west\n", ""),
    Replace("d231-0: shop is served by west after 1.1 s\nd231-0: shop returns to east", "…"),
    Run("--goal"),
    Page("gradual-shifts"),
    Await("shift plan"),
    Replace("--bake", "--no-wait --bake"),
    Run("--bake 10m"),
    Do("biplane shift abort"),
    Await("shift plan"),
    Replace("--bake", "--no-wait --bake"),
    Run("--trial"),
    Do("biplane shift abort"),
    Await("shift plan"),
];

const EXCLUSIVE: &[Step] = &[
    // By this point, the agent has run its `check` hook once, so its status includes a result.
    Page("agents"),
    Replace("cgroup", "process-group"),
    Replace("/run/biplane/", ""),
    Await("agent/status"),
    Page("switchover-hooks"),
    Do("echo 12s > lag && biplane switch db --no-wait"),
    Until("biplane explain last | grep 'db from east.*: fencing'"),
    // The block shows two ways to accept a loss. The first moves `db` to west, and the second moves
    // it back.
    Replace("skip ID", "skip last"),
    Replace("\nbiplane switch", "\nwait_for_db west && biplane switch"),
    Replace("--to west", "--to east"),
    Run("--accept-loss"),
    Do("wait_for_db east && echo 0s > lag"),
];

const TWO_PEOPLE: &[Step] = &[
    Page("switchovers"),
    Replace("$ biplane approve p310-0", "$ biplane approve $(request)"),
    Run("--with-approval"),
    Until("is_on ledger west"),
    // With the group `ledger` on west, the safety rule `small-west` keeps `shop` on east.
    Do("! biplane switch shop"),
    Page("failover-drills"),
    Replace("--override", "--stay 1s --override"),
    Run("--override"),
    Page("failover-policy"),
    Run("--override"),
    Replace("batch, reports", "ledger"),
    OutputOf("warning: rule", "biplane status"),
    Page("fencing"),
    Do("kill -9 $east_agent && biplane switch db --no-wait"),
    // With `on_loss = "keep"`, the wait has no upper bound.
    Replace(", at most 5105 ms", ""),
    Replace("[cooperative: west", "…[cooperative: east"),
    OutputOf("[cooperative:", "biplane status db"),
    Replace("$ biplane approve p214-0", "$ biplane approve $(request)"),
    Run("--certify-fenced"),
    Until("is_on db west && biplane explain last | grep 'db from east.*: not verified'"),
    Page("switchovers"),
    Run("biplane evacuate"),
    Until("is_on batch west"),
];

const AUDIT: &[Step] = &[
    Page("access-control"),
    Run("token revoke"),
    Until("! biplane --dir ann status"),
    Page("access-control"),
    Run("audit head"),
    Do("head=$(biplane audit head)"),
    Run("audit export"),
    Page("docs/reference/formats"),
    OutputOf("\"index\"", "cat log.jsonl"),
    Page("access-control"),
    Replace("2026-12-22", "yesterday"),
    Replace("2026-12-23", "tomorrow"),
    Replace("log.jsonl", "log.jsonl | jq -r '.[].by' > people"),
    Run("jq -c"),
    Do("grep -x admin people && grep -x ann people && ! grep null people"),
    Replace("2026-12-", "2020-12-"),
    Replace("log.jsonl", "log.jsonl > none && [ ! -s none ]"),
    Run("jq -c"),
    Replace("--head ", "--head $head # "),
    Run("audit verify"),
];

const MEMBERS: &[Step] = &[
    Page("observers"),
    InputOf("[observers.", "cat >> cluster.toml"),
    Run("biplane certificate"),
    Do("cp \"$TREE/config/observer.toml\" prod/probe-1 && cp -r prod/probe-1 ."),
    Replace(".toml", ".toml 2> observer.log &"),
    Run("biplane observer"),
    OutputOf("CONTROLLER", "biplane status --all"),
    OutputOf(
        "warning: automation",
        "sed s/third/west/ \"$TREE/config/cluster.toml\" > two.toml && biplane config check two.toml",
    ),
];

#[test]
#[ignore = "needs namespaces, python3, curl, dig, openssl and jq"]
fn guide_commands_work_on_real_cluster() {
    in_own_namespaces(|| run_tour(TOUR, &["python3", "curl", "dig", "openssl", "jq"]));
}
