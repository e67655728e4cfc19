//! Checks that scenarios of the simulator show each documented failure mode of an exclusive group.

use super::{manual, root};

/// Returns one column of the only table in `text`, without its header. The first has the number 1.
fn column(text: &str, number: usize) -> Vec<&str> {
    let rows = text.lines().filter(|line| line.starts_with("| ")).skip(1);
    rows.map(|row| row.split('|').nth(number).unwrap().trim()).collect()
}

#[test]
fn every_documented_failure_mode_names_existing_scenarios() {
    let manual = manual();
    let page = &manual["docs/reference/failure-modes.md"];
    let failures = column(page.split_once("## Exclusive groups").unwrap().1, 1);
    assert!(failures.len() >= 15, "{failures:?}");

    let scenarios = &manual["docs/development/failure-modes.md"];
    assert_eq!(column(scenarios, 1), failures);
    for (failure, cell) in failures.iter().zip(column(scenarios, 2)) {
        assert!(cell.contains('`'), "no scenario: {failure}");
        for name in cell.split('`').skip(1).step_by(2) {
            assert!(root().join(format!("simulations/{name}.txt")).is_file(), "{name}");
        }
    }
    for file in std::fs::read_dir(root().join("simulations")).unwrap() {
        let name = file.unwrap().file_name().into_string().unwrap();
        let span = format!("`{}`", name.trim_end_matches(".txt"));
        assert!(!name.starts_with("outcome-") || scenarios.contains(&span), "{name} is no row");
    }
}
