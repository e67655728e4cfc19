//! Tests `biplane backtest` and `biplane simulate --compare` as processes.

mod files;
mod prometheus;
mod recorded;
mod simulated;

use std::process::{Command, Output};

use serde_json::Value;

use crate::process::BIPLANE;

fn backtest(args: &[&str]) -> Output {
    Command::new(BIPLANE).arg("backtest").args(args).output().unwrap()
}

/// Runs a backtest that must succeed, and returns its JSON report.
fn report(args: &[&str]) -> Value {
    let ended = backtest(&[args, &["--json"]].concat());
    assert!(ended.status.success(), "{ended:?}");
    serde_json::from_slice(&ended.stdout).unwrap()
}

/// Runs a backtest that must exit with `code`, and returns its error message.
fn refusal(args: &[&str], code: i32) -> String {
    let ended = backtest(args);
    assert_eq!(ended.status.code(), Some(code), "{ended:?}");
    String::from_utf8(ended.stderr).unwrap()
}

fn list<'a>(report: &'a Value, field: &str) -> &'a [Value] {
    report[field].as_array().unwrap_or_else(|| panic!("no {field} in {report}"))
}

/// Returns the start time of each alarm, in seconds.
fn beginnings(report: &Value) -> Vec<i64> {
    list(report, "alarms").iter().map(|alarm| alarm["second"].as_i64().unwrap()).collect()
}
