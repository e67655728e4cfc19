//! Tests the detection rules on recorded data in `../shared/insight`. The data is not part of the
//! repository, so the tests are ignored by default.
//!
//! Culprits are the services that most likely cause a problem.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::{beginnings, list, report};

fn data(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../shared/insight").join(name);
    assert!(path.exists(), "this test needs the public data set {}", path.display());
    path
}

#[test]
#[ignore = "needs the public data sets in ../shared/insight"]
fn unusual_values_find_14_of_23_anomalies_with_at_most_9_false_alarms() {
    let dir = data("signals");
    let (mut anomalies, mut found, mut false_alarms, mut weeks) = (0, 0, 0, Vec::new());
    for file in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        let (text, output) =
            (fs::read_to_string(&file).unwrap(), report(&[file.to_str().unwrap()]));
        let windows: Vec<_> =
            (text.lines().filter_map(|line| line.strip_prefix("# anomaly ")?.split_once(' ')))
                .map(|(from, to)| from.parse::<i64>().unwrap()..=to.parse().unwrap())
                .collect();
        let alarms = beginnings(&output);
        let hits =
            windows.iter().filter(|window| alarms.iter().any(|at| window.contains(at))).count();
        let misses =
            alarms.iter().filter(|at| !windows.iter().any(|window| window.contains(at))).count();
        assert_eq!(
            output["score"],
            json!({ "anomalies": windows.len(), "found": hits, "false_alarms": misses })
        );
        (anomalies, found, false_alarms) =
            (anomalies + windows.len(), found + hits, false_alarms + misses);
        weeks.push(output["weeks"].as_f64().unwrap());
    }
    let weeks: f64 = weeks.iter().sum();
    println!("{found} of {anomalies} anomalies, {false_alarms} false alarms in {weeks:.1} weeks");
    assert!(anomalies == 23 && found >= 14 && false_alarms <= 9 && weeks > 57.0);
}

#[test]
#[ignore = "needs the public data sets in ../shared/insight"]
fn culprit_ranks_first_in_8_failure_and_6_latency_incidents_of_8() {
    let file = data("services.json");
    let output = report(&[file.to_str().unwrap()]);
    println!("{}", output["score"]);
    assert_eq!(output["score"]["failed"], json!({ "incidents": 8, "first": 8, "among_three": 8 }));
    let latency = &output["score"]["latency"];
    assert!(
        latency["incidents"] == 8
            && latency["first"].as_u64() >= Some(6)
            && latency["among_three"] == 8
    );
}

#[test]
#[ignore = "needs the public data sets in ../shared/insight"]
fn comparison_blames_only_the_slowed_plane() {
    let file = data("planes.csv");
    let (text, output) = (
        fs::read_to_string(&file).unwrap(),
        report(&[file.to_str().unwrap(), "--calls", "web=cart"]),
    );
    let rows = text
        .lines()
        .filter_map(|line| Some((line.split(',').next()?.parse().ok()?, line.rsplit(',').next()?)));
    let rows: Vec<(i64, &str)> = rows.collect();
    // Returns the injected slowdowns in each row (a time window) that a reported problem spans. It
    // includes those of the preceding row, whose effect carries over.
    let during = |finding: &Value| -> Vec<String> {
        let seconds = finding["second"].as_i64().unwrap()..=finding["until"].as_i64().unwrap();
        let pairs = rows.windows(2).filter(|pair| seconds.contains(&pair[1].0));
        pairs.map(|pair| format!("{} {}", pair[0].1, pair[1].1)).collect()
    };
    let mut named = Vec::new();
    for alarm in list(&output, "alarms") {
        let (plane, slower) = (alarm["plane"].as_str().unwrap(), during(alarm));
        assert!(slower.iter().all(|slower| slower.contains(plane)), "{alarm}: {slower:?}");
        let culprit = format!("{plane}.{}=", alarm["culprits"][0].as_str().unwrap());
        assert!(
            slower[0].contains(&culprit) || slower[0].contains(&format!("{plane}=")),
            "{alarm}"
        );
        named.push(slower[0].clone());
    }
    let mut shared = Vec::new();
    for finding in list(&output, "shared") {
        let slower = during(finding);
        assert!(
            slower.iter().all(|slower| slower.contains("all=") || slower.contains("store=")),
            "{finding}"
        );
        shared.push(slower[0].clone());
    }
    let twice = |found: &[String], fault: &str| {
        found.iter().filter(|slower| slower.contains(fault)).count() >= 2
    };
    assert!(
        ["east.cart=3", "west.pay=2", "west=2", "east.web=3"]
            .iter()
            .all(|fault| twice(&named, fault)),
        "{named:?}"
    );
    assert!(["store=4", "all=2", "all=3"].iter().all(|fault| twice(&shared, fault)), "{shared:?}");
}
