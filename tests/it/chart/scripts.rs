//! Runs the scripts of the chart's pods with real controllers.

use super::{Desk, LIMIT};
use crate::process::{Running, until};
use crate::room::in_own_namespaces;

const BIRTH: &str = "env MEMBER=a DATA_DIR=prod/a/data sh config/chart/files/birth";

#[test]
#[ignore = "needs namespaces"]
fn empty_volume_waits_for_a_token_and_a_used_one_takes_none() {
    in_own_namespaces(|| {
        let desk = Desk::new();
        desk.run("biplane init prod --members a; mv prod/a/data/birth-token .");
        let wait = || {
            let mut waiting = Running::start(&mut desk.command(&format!("exec {BIRTH} wait")));
            waiting.wait_for_line("biplane controller replace a", LIMIT);
            waiting
        };
        let mut waiting = wait();
        desk.refuses(&format!("{BIRTH} put <prod/token"), "not a birth token");
        assert_eq!(desk.run("ls prod/a/data"), "");
        desk.run(&format!("{BIRTH} put <birth-token"));
        assert!(waiting.ended(LIMIT).success());

        let mut node = Running::start(&mut desk.command("exec biplane node prod/a/node.toml"));
        until(LIMIT, || desk.output("biplane --dir prod member list"));
        node.kill();
        assert_eq!(desk.run(&format!("{BIRTH} wait")), "");
        desk.refuses(&format!("{BIRTH} put <birth-token"), "is not empty");

        desk.run("rm -r prod/a/data/*");
        wait();
    });
}

#[test]
#[ignore = "needs namespaces"]
fn of_three_sites_that_upgrade_together_only_one_restarts() {
    in_own_namespaces(|| {
        let desk = Desk::new();
        // The cluster itself does not notice a stopped controller during this test.
        desk.run(r#"biplane init prod; printf '[timing]\nobserver_silence = "5m"\n' >>prod/cluster.toml"#);
        let names = ["a", "b", "c"];
        let nodes = names.map(|name| {
            Running::start(&mut desk.command(&format!("exec biplane node prod/{name}/node.toml")))
        });
        for name in names {
            until(LIMIT, || {
                desk.output(&format!("biplane --dir prod upgrade check --restart {name}"))
            });
        }
        desk.refuses("biplane --dir prod upgrade check --restart d", "name one of a, b, c");
        let script =
            "export BIPLANE_DIR=prod TURNS=3 TURN_SECONDS=12; sh config/chart/files/check-upgrade";
        desk.refuses(&format!("echo typo = 1 >node.toml; {script} node.toml"), "typo");

        // A controller that passes the check stops, and does not come back.
        let mut sites = [0, 1, 2].map(|turn| {
            let (name, pid) = (names[turn], nodes[turn].pid());
            let upgrade = format!(
                "export RESTART={name} TURN={turn}; {script} prod/cluster.toml; kill {pid}"
            );
            Running::start(&mut desk.command(&upgrade))
        });
        let held =
            sites.each_mut().map(|site| site.wait_for_line_or_exit("there is no quorum", LIMIT));
        assert_eq!(held.iter().filter(|held| **held).count(), 2, "{held:?}");
        until(LIMIT, || desk.output("biplane --dir prod config show"));
    });
}
