//! Runs the scripts of the chart's pods with real controllers.

use std::net::TcpListener;

use super::{Desk, LIMIT};
use crate::process::{Running, until};
use crate::room::in_own_namespaces;

const BIRTH: &str = "env MEMBER=a DATA_DIR=prod/a/data sh config/chart/files/birth";

#[test]
#[ignore = "needs namespaces"]
fn empty_volume_waits_for_a_token_and_a_used_one_takes_none() {
    in_own_namespaces(|| {
        let desk = Desk::new();
        desk.run("biplane init prod --controllers a; mv prod/a/data/birth-token .");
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

        let mut node =
            Running::start(&mut desk.command("exec biplane controller prod/a/controller.toml"));
        until(LIMIT, || desk.output("biplane --dir prod controller list"));
        node.kill();
        assert_eq!(desk.run(&format!("{BIRTH} wait")), "");
        desk.refuses(&format!("{BIRTH} put <birth-token"), "is not empty");

        desk.run("rm -r prod/a/data/*");
        wait();
    });
}

#[test]
#[ignore = "needs namespaces"]
fn restored_store_reaches_an_empty_volume_whole_or_not_at_all() {
    in_own_namespaces(|| {
        let desk = Desk::new();
        desk.run("biplane init prod --controllers a");
        let mut old =
            Running::start(&mut desk.command("exec biplane controller prod/a/controller.toml"));
        // A new cluster logs the text of its file a moment after the configuration.
        let backup = "biplane --dir prod backup shop.backup; biplane backup --check --show-config shop.backup";
        until(LIMIT, || desk.output(backup));
        let restore =
            "biplane restore shop.backup new --kubernetes --authority prod --routes backup";
        desk.refuses(restore, "controller a answers");
        old.kill();

        // A load balancer without a pod behind it accepts a connection, and closes it.
        let peer = desk.run(r#"sed -n 's/^peer = "\(.*\)"/\1/p' prod/cluster.toml"#);
        let balancer = TcpListener::bind(peer.trim()).unwrap();
        balancer.set_nonblocking(true).unwrap();
        let mut restoring = desk.command(&format!("{restore} >restored")).spawn().unwrap();
        until(LIMIT, || {
            drop(balancer.accept());
            restoring.try_wait().unwrap().ok_or_else(|| "the restore runs".to_owned())
        });
        drop(balancer);
        desk.run("grep -F 'first-start new/NAME' restored");

        let unpack = "MEMBER=a DATA_DIR=new/a/data sh config/chart/files/birth unpack";
        desk.run(
            "tar -czf whole -C new/a/data .; tar -czf part -C new/a/data audit; rm -r new/a/data/*",
        );
        for input in ["head -c -4 whole", "cat part"] {
            desk.refuses(&format!("{input} | {unpack}"), "not a complete data directory");
            assert_eq!(desk.run("ls new/a/data"), "");
        }
        // This is what an interrupted attempt leaves.
        desk.run("mkdir new/a/data/{incoming,audit}; touch new/a/data/audit/half");
        desk.run(&format!("{unpack} <whole; [ ! -e new/a/data/audit/half ]"));
        assert_eq!(desk.run("ls new/a/data"), "audit\nbiplane.redb\n");
        desk.refuses(&format!("{unpack} <whole"), "is not empty");

        let _new =
            Running::start(&mut desk.command("exec biplane controller new/a/controller.toml"));
        for (secret, command) in [("viewer", "upgrade check"), ("admin", "thaw --all")] {
            desk.run(&format!("grep -A4 biplane-{secret}-token new/a/secrets.yaml | awk 'END {{ print $1 }}' >new/token"));
            until(LIMIT, || desk.output(&format!("biplane --dir new {command}")));
        }
    });
}

#[test]
#[ignore = "needs namespaces"]
fn change_without_a_restart_passes_during_an_outage_and_a_switchover() {
    in_own_namespaces(|| {
        let desk = Desk::new();
        desk.run(
            r#"biplane init prod; mkdir hooks installed
               printf '#!/bin/sh\nexec sleep 300\n' | install /dev/stdin hooks/slow
               printf '[groups.web.hooks]\nbefore = ["%s"]\nbefore_timeout = "5m"\n' $PWD/hooks/slow >>prod/cluster.toml
               sed -i "1i exec = ['$PWD/hooks']" prod/?/controller.toml"#,
        );
        let _planes =
            ["127.0.0.11:7490", "127.0.0.12:7490"].map(|at| TcpListener::bind(at).unwrap());
        desk.run(
            r#"sed -i -e 's/^kind = "http"/kind = "tcp"/' -e '/^path = /d' prod/cluster.toml"#,
        );
        let mut nodes = ["a", "b", "c"].map(|name| {
            Running::start(
                &mut desk.command(&format!("exec biplane controller prod/{name}/controller.toml")),
            )
        });
        until(LIMIT, || desk.output("biplane --dir prod config show"));
        nodes[2].kill();
        until(LIMIT, || desk.output("biplane --dir prod controller list | grep '^c .* lost'"));
        until(LIMIT, || desk.output("biplane --dir prod switch web --to west --no-wait"));
        desk.run("biplane --dir prod upgrade check");

        let job = "BIPLANE_DIR=prod INSTALLED_DIR=installed NEW_POD=new RESTART=a TURN_SECONDS=0 \
                   sh config/chart/files/check-upgrade controller.toml";
        desk.run("{ cat prod/a/controller.toml; printf '[backup]\\ndirectory = \"controller.toml\"\\n'; } >controller.toml");
        let first = desk.run(job);
        assert!(first.contains("first installation") && first.contains("warning: "), "{first}");
        // An older chart has left no digest.
        for change in ["touch installed/birth", "echo old >installed/pod"] {
            desk.run(change);
            let refused = desk.output(job).unwrap_err();
            assert!(
                refused.contains("no quorum") && refused.contains("has not ended"),
                "{refused}"
            );
        }
        for digest in ["new", "stopped"] {
            desk.run(&format!("printf {digest} >installed/pod; {job}"));
        }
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
            Running::start(
                &mut desk.command(&format!("exec biplane controller prod/{name}/controller.toml")),
            )
        });
        for name in names {
            until(LIMIT, || {
                desk.output(&format!("biplane --dir prod upgrade check --restart {name}"))
            });
        }
        desk.refuses("biplane --dir prod upgrade check --restart d", "name one of a, b, c");
        let script =
            "export BIPLANE_DIR=prod TURNS=3 TURN_SECONDS=12; sh config/chart/files/check-upgrade";
        desk.refuses(&format!("echo typo = 1 >controller.toml; {script} controller.toml"), "typo");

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
