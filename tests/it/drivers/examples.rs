//! Tests the example programs in `config/drivers` against real servers. `examples.py` sets up the
//! servers, and calls the programs as a driver does.

use super::server::{find, run, shell, shipped};
use crate::room::in_own_namespaces;

/// Each example, and the programs that its servers need.
const EXAMPLES: [(&str, &[&str]); 3] = [
    ("patroni", &["patroni", "etcd", "psql"]),
    ("mysql", &["mysqld", "mysql"]),
    ("windows-dns", &["samba", "samba-tool", "kinit", "nsupdate", "dig"]),
];

#[test]
#[ignore = "needs root and the servers of the examples"]
fn example_programs_switch_real_servers() {
    assert!(rustix::process::geteuid().is_root(), "this test needs root");
    in_own_namespaces(|| {
        run("mount -t tmpfs room /run");
        let script = shipped("tests/it/drivers/examples.py");
        std::thread::scope(|scope| {
            for (name, programs) in EXAMPLES {
                for program in programs.iter() {
                    assert!(find(program).is_some(), "the example for {name} needs {program}");
                }
                let mut command = shell(&format!("/usr/bin/python3 {script} {name}"));
                scope.spawn(move || {
                    let ended = command.output().unwrap();
                    let errors = String::from_utf8_lossy(&ended.stderr);
                    assert!(ended.stdout == b"passed\n", "{name}: {errors}");
                });
            }
        });
    });
}
