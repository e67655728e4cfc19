//! Tests that the audit log of a running cluster can be exported and verified, and that tampering
//! is detected.

use std::os::unix::fs::PermissionsExt as _;

use super::super::process::until;
use super::super::world::{EAST, LIMIT, NODES, World};
use super::config::run_ok;

#[test]
fn audit_export_is_complete_and_verify_detects_tampering() {
    let mut world = World::steady();
    run_ok(&world, &["switch", "shop", "--reason", "for the auditor"]);
    let noted = run_ok(&world, &["audit", "head"]);
    let noted = noted.lines().next().expect("a head").to_owned();
    run_ok(&world, &["switch", "shop", "--reason", "and back"]);
    // One member loses its audit files. The export must still be complete, from the other members'
    // files.
    world.kill_node(1);
    std::fs::remove_dir_all(world.file(&format!("{}/data/audit", NODES[1]))).unwrap();
    world.start_node(1);
    world.wait_until_healthy(EAST);

    let file = world.file("audit.jsonl").to_str().expect("ASCII").to_owned();
    // Retry, because the latest applied entries may not have reached the files yet.
    let output = until(LIMIT, || match world.biplane(&["audit", "export", &file]) {
        (Some(0), output) => Ok(output),
        (_, output) => {
            let _ = std::fs::remove_file(&file);
            Err(output)
        }
    });
    assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let (code, again) = world.biplane(&["audit", "export", &file]);
    assert!(
        code == Some(1) && again.contains("name a new file"),
        "evidence is not overwritten: {again}"
    );
    assert!(output.contains("entries, 2 to"), "from the first entry on: {output}");
    let output = run_ok(&world, &["audit", "verify", &file, "--head", &noted]);
    assert!(output.starts_with("complete and unchanged: "), "{output}");
    let whole = std::fs::read_to_string(&file).unwrap();
    assert!(whole.contains("for the auditor") && whole.contains("and back"));

    let verify = |text: &str| {
        std::fs::write(&file, text).unwrap();
        let (code, output) = world.biplane(&["audit", "verify", &file, "--head", &noted]);
        assert_eq!(code, Some(1), "{output}");
        output
    };
    let output = verify(&whole.replacen("for the auditor", "for the auditer", 1));
    assert!(output.contains("was changed: its hash does not match"), "{output}");
    let without: Vec<&str> =
        whole.lines().filter(|line| !line.contains("for the auditor")).collect();
    let output = verify(&(without.join("\n") + "\n"));
    assert!(output.contains("entries were removed or changed"), "{output}");
    let lines: Vec<&str> = whole.lines().collect();
    let output = verify(&(lines[..10].join("\n") + "\n"));
    assert!(
        output.contains("the end of the file is missing") && output.contains("the noted head"),
        "{output}"
    );
    world.wait_for_users_on(EAST);
}
