//! Runs `biplane demo --isolation` as a user would.

use std::time::Duration;

use serde_json::Value;

use crate::evidence::TestDir;
use crate::process::Running;

#[test]
#[ignore = "needs namespaces and nftables"]
fn isolation_drill_names_the_page_and_its_server_and_no_user_fails() {
    let keep = TestDir::new();
    let mut demo = Running::biplane(&[
        "demo",
        "--isolation",
        "--json",
        "--keep",
        keep.path().to_str().unwrap(),
    ]);
    let status = demo.ended(Duration::from_secs(300));
    let output = demo.said.join("\n");
    assert!(status.success(), "{output}\n{}", super::logs(keep.path()));
    let summary: Value = serde_json::from_str(&demo.printed.join("\n")).unwrap();
    let [finding] = summary["findings"].as_array().unwrap().as_slice() else { panic!("{summary}") };
    let finding = finding.as_str().unwrap();
    assert!(
        finding.contains("/cart of shop fails on west") && finding.contains("it needs 127.0.0.11:"),
        "{finding}"
    );
    assert!(
        summary["requests"].as_u64() > Some(50) && summary["requests_failed"] == 0,
        "{summary}"
    );
}
