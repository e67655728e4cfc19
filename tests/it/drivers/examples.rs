//! Tests the example programs in `config/drivers` against real servers. `examples.py` sets up the
//! servers, and calls the programs as a driver does.

use super::server::{find, output, run, shipped};
use crate::room::in_own_namespaces;

/// Each example, and the programs that its servers need.
const EXAMPLES: [(&str, &[&str]); 3] = [
    ("patroni", &["patroni", "etcd", "psql"]),
    ("mysql", &["mysqld", "mysql"]),
    ("windows-dns", &["samba", "samba-tool", "kinit", "nsupdate", "dig"]),
];

#[test]
fn example_programs_switch_real_servers() {
    if !rustix::process::geteuid().is_root() {
        return println!("SKIPPED: the example programs were not run (their servers need root)");
    }
    in_own_namespaces(|| {
        run("mount -t tmpfs room /run");
        let script = shipped("tests/it/drivers/examples.py");
        std::thread::scope(|scope| {
            for (name, programs) in EXAMPLES {
                if let Some(missing) = programs.iter().find(|program| find(program).is_none()) {
                    println!("SKIPPED: the example for {name} was not run (wants {missing})");
                    continue;
                }
                let command = format!("/usr/bin/python3 {script} {name}");
                scope.spawn(move || assert_eq!(output(&command).unwrap(), "passed\n"));
            }
        });
    });
}
