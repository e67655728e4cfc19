//! Tests `biplane simulate --compare` on a few seeds. It runs the plane comparison on simulated
//! faults. `tests/campaign comparison` runs more.

use std::process::Command;

use serde_json::Value;

use super::list;
use crate::process::BIPLANE;

#[test]
fn comparison_detects_simulated_faults_without_blaming_wrong_plane() {
    let ended = Command::new(BIPLANE)
        .args(["simulate", "--compare", "--seeds", "40", "--json"])
        .output()
        .unwrap();
    assert!(ended.status.success(), "{ended:?}");
    let output: Value = serde_json::from_slice(&ended.stdout).unwrap();
    assert!(list(&output, "wrong_plane").is_empty() && list(&output, "false_alarms").is_empty());
    assert_eq!(output["calm_days"], 1);
    let kinds = output["faults"].as_object().unwrap();
    assert!(
        kinds.len() == 7 && kinds.values().all(|kind| kind["found"].as_u64() > Some(0)),
        "{output}"
    );
    assert!(kinds["slow_service"]["median_seconds"].as_u64().unwrap() <= 30, "{output}");
}
