//! Runs the guide to backup and recovery. Two of three disks are lost, both old controllers return,
//! and finally all disks are lost.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, Fails, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[BACK_UP, RECOVER, OLD_CONTROLLER, REOPEN, RESTORE];

const DATA: Step = Replace("/var/lib/biplane", "prod/a/data");

const BACK_UP: &[Step] = &[
    Page("backup-and-recovery"),
    Do(". \"$TESTS/recovery.sh\" && create_cluster"),
    Replace("/var/backups/biplane", "../../backups"),
    Replace("1h", "1s"),
    Replace("24", "2"),
    InputOf("[backup]", "cat >> prod/a/controller.toml"),
    // A file in place of the directory makes the first backups fail.
    Do("touch backups && start_nodes prod a b c && start probe observer prod/probe/observer.toml"),
    Do("start gateway gateway prod/gateway.toml"),
    Do("for plane in east west; do start $plane agent prod/agent-$plane.toml; done"),
    Until("test -e runs-east && curl -f 127.0.0.1:7480"),
    Do("for who in ann bob; do mkdir $who && cp prod/{ca.crt,client.toml} $who; done"),
    Until("test -s ann/token || biplane token create ann --role operator > ann/token"),
    Until("test -s bob/token || biplane token create bob --role operator > bob/token"),
    Await("$ biplane backup shop.backup"),
    Do("[ $(stat -c %a shop.backup) = 600 ] && ! biplane --dir ann backup ann.backup"),
    Do("! biplane backup prod/ca.key && grep 'PRIVATE KEY' prod/ca.key"),
    Do("head -c -1 shop.backup > cut; { biplane backup --check cut || true; } |& grep damaged"),
    Run("--isolated"),
    Do("biplane restore shop.backup trial2 --isolated --routes backup > trial.txt"),
    Do(
        "grep 'dir trial2 switch db' trial.txt && ! grep -E 'biplane (switch|token|thaw)' trial.txt",
    ),
    Do(
        "{ biplane restore shop.backup x --authority prod --routes backup || true; } |& grep answers",
    ),
    Until("alarm backup"),
    Do("rm backups"),
    Until("biplane switch web --to west --dry-run"),
    Do("biplane switch web --to west"),
    Until("[ $(curl 127.0.0.1:7480) = west ]"),
    Until("biplane backup --check $(ls backups/biplane-a-*Z.backup | tail -1)"),
    Until("curl --cacert prod/ca.crt https://127.0.0.1:7401/metrics | grep ^biplane_backup_age"),
    Until(
        "curl --cacert prod/ca.crt https://127.0.0.1:7401/metrics | grep '^biplane_backup_failures_total [1-9]'",
    ),
    Do("use_gateway & user=$!"),
    Do("head=$(biplane audit head | grep -oE '[0-9a-f]{64}')"),
    // A linearizable read at `a` ensures that `a` has applied all of the above.
    Until(
        "curl -f --cacert prod/ca.crt --oauth2-bearer $(cat prod/token) https://127.0.0.1:7401/v1/status",
    ),
];

const RECOVER: &[Step] = &[
    Do("stop KILL b c && mkdir lost && cp -r prod/{b,c,cluster.toml} lost"),
    Do("refuses() { { biplane \"${@:2}\" && return 1; true; } 2>&1 | grep \"$1\"; }"),
    Do("refuses 'in use' recover new --authority prod --from prod/a/data --lost b,c"),
    Do("stop TERM a"),
    Do("refuses majority recover new --authority prod --from prod/a/data --from prod/c/data"),
    Do("refuses exactly recover new --authority prod --from prod/a/data --lost b"),
    Do("refuses 'ca.key: --authority' recover new --from prod/a/data --lost b,c"),
    Do("biplane init stale"),
    Do("refuses 'CA of controller a' recover new --authority stale --from prod/a/data --lost b,c"),
    Do("! refuses 'CA of' recover new --authority prod --from prod/a/data --lost b,c"),
    DATA,
    Fails("--lost b,c --look 127.0.0.1:7460\n"),
    Do("test ! -e new && test ! -e prod/restores"),
    Do("mkdir new.incomplete-1 new.incomplete-mine"),
    DATA,
    Run("--lost b,c --look 127.0.0.1:7460 --routes"),
    Do("test ! -e new.incomplete-1 && test -e new.incomplete-mine"),
    Do("refuses 'are complete' recover new --authority prod --from prod/a/data --lost b,c"),
    Do("refuses sealed node prod/a/controller.toml && grep '^# The cluster file' new/cluster.toml"),
    DATA,
    Replace("biplane:biplane", "$(id -u)"),
    Replace("/etc/biplane", "prod"),
    Replace("systemctl start biplane-controller", "start_nodes prod a"),
    Run("chown"),
    Do("start_nodes new b c && stop TERM probe && start probe observer prod/probe/observer.toml"),
    Await("$ biplane status"),
    Until("biplane status --all | grep 'a up, b up, c up, probe up\\|probe up, a up, b up, c up'"),
    Until("curl 127.0.0.1:7460/routes | grep '\"2.2\"' && test ! -e runs-east"),
    Do(": > started"),
];

const OLD_CONTROLLER: &[Step] = &[
    Do("start_old_controllers"),
    Until("old_status"),
    // A client that has not contacted the new cluster yet tries the old majority first.
    Do("mkdir carl && cp prod/{ca.crt,client.toml,token} carl"),
    Do("sed -i 's/^controllers = ./&\"127.0.0.1:7409\", /' carl/client.toml"),
    Until("biplane --dir carl status --all | grep '^web .* 2[.]2'"),
    Do("sed -i 's/^controllers = .*/controllers = [\"127.0.0.1:7409\"]/' carl/client.toml"),
    Until("refuses 'before a restore' --dir carl freeze web --reason try-1"),
    Until("old_status > old.json && ! grep try-1 old.json"),
    Until("rm -f carl/generation && biplane --dir carl freeze web --reason try-2"),
    Until("old_status | grep try-2"),
    // After their restart, the agent and the gateway can know of the restore only from their disks.
    Until("grep '\"2[.]' prod/db-west/fenced.json && grep '\"2[.]' prod/gateway-1/routes.json"),
    Until("ignores_old west agent prod/agent-west.toml"),
    Do("touch enough && wait $user && [ \"$(sort -u answers)\" = west ]"),
    Until("ignores_old gateway gateway prod/gateway.toml"),
    Do("stop KILL old-b old-c && old_c_is_stopped && grep 'this controller stops' old-c.log"),
    Do("refuses 'never starts again' node lost/c/controller.toml"),
    Do("keep_returning & returning=$!"),
    Until("alarm old-controller"),
];

const REOPEN: &[Step] = &[
    Until("refuses 'use --certify-fenced west' switch db --certify-fenced east --no-wait"),
    Replace(
        "$ biplane approve p4311744580-0",
        "$ biplane approve $(biplane pending | awk '$2 == \"open\" { print $1 }')",
    ),
    Run("--certify-fenced"),
    // Sleep longer than the wait for leases. A slow machine only makes this check weaker.
    Do("sleep 5 && test ! -s started && touch off && wait $returning"),
    Until("test -e runs-east"),
    Do("biplane token list | grep ann && biplane ack $(alarm restore)"),
    Run("biplane thaw --all"),
    Until("[ $(curl 127.0.0.1:7480) = west ]"),
    Do("[ \"$(sort -u started)\" = east ]"),
    Do("biplane audit export log.jsonl && biplane audit verify log.jsonl --head $head"),
];

const RESTORE: &[Step] = &[
    Do("stop KILL a b c"),
    Do("refuses moved restore shop.backup x --authority prod --look prod/a/data --routes backup"),
    // Restore without the file `restores`, and with another cluster's CA. Only the gateway knows of
    // generation 2.
    Do("biplane init other && sed -i -E 's/:74([0-9])/:84\\1/' other/cluster.toml"),
    Do(
        "biplane restore shop.backup y --authority other --look 127.0.0.1:7460 --routes newest > y.txt",
    ),
    Do("grep 'generation 3' y.txt && grep 'describes another cluster' y.txt"),
    Do("grep 'confirms the route of db[.]' y.txt && grep 'Then it starts on east' y.txt"),
    Run("shop.backup restored"),
    Do("start_nodes restored a b c"),
    Until("curl 127.0.0.1:7460/routes | grep '\"3.1\"' && [ $(curl 127.0.0.1:7480) = west ]"),
    Until("biplane --dir ann status"),
    // The first configuration is older than the restore, and lists the former controllers.
    Do("biplane config show | sed '/^checks.port/s/ }/, fall = 7 }/' > changed.toml"),
    Until("biplane config apply changed.toml && biplane config show | grep 'fall = 7'"),
    Until("biplane config apply --kept 1"),
    Until("biplane config show > active.toml && ! grep 'fall = 7' active.toml"),
    Do("biplane audit export later.jsonl && biplane audit verify later.jsonl"),
    Do("refuses 'lost by the restore' audit verify later.jsonl --head $head"),
];

#[test]
#[ignore = "needs namespaces, python3 and curl"]
fn recovery_and_restore_work_without_moving_traffic() {
    in_own_namespaces(|| run_tour(TOUR, &["python3", "curl"]));
}
