//! Backtests on synthetic history files.
//!
//! A backtest runs the detection of unusual values and the plane comparison on past measurements.
//! Culprits are the services that most likely cause a problem.

use std::fs;
use std::ops::Range;

use biplane_model::WallTime;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{backtest, beginnings, list, refusal, report};

const HOUR: i64 = 3_600;

fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    file
}

fn path(file: &NamedTempFile) -> &str {
    file.path().to_str().unwrap()
}

fn report_of(text: &str, options: &[&str]) -> Value {
    report(&[&[path(&file(text))], options].concat())
}

/// Returns ten days of hourly values with a daily cycle, a peak in hours 130 and 131, and a dip in
/// hour 200. `line` formats each time and value.
fn hours(line: impl Fn(i64, i64) -> String) -> Vec<String> {
    let value = |hour: i64| match hour {
        130 | 131 => 400,
        200 => 10,
        _ => 100 + 4 * (hour % 24),
    };
    (0..240).map(|hour| line(hour * HOUR, value(hour))).collect()
}

#[test]
fn unusual_values_are_listed_and_scored() {
    let lines = hours(|second, value| format!("{second},{value}\n")).concat();
    let output =
        report_of(&format!("# anomaly 460000 470000\n# anomaly 0 9\nsecond,orders\n{lines}"), &[]);
    let peak = json!({
        "second": 130 * HOUR, "until": 131 * HOUR, "series": "orders", "side": "high",
        "value": 400.0, "usual_low": 100.0, "usual_high": 192.0,
    });
    assert_eq!((&output["kind"], &output["alarms"][0]), (&json!("values"), &peak));
    assert_eq!(output["alarms"][1]["side"], "low");
    assert_eq!(output["score"], json!({ "anomalies": 2, "found": 1, "false_alarms": 1 }));
    assert_eq!(
        beginnings(&report_of(&format!("# judged from second 500000\n{lines}"), &[])),
        [200 * HOUR]
    );
}

#[test]
fn alarms_are_independent_of_scale_sign_order_and_format() {
    let plain = hours(|second, value| format!("{second},{value}\n"));
    let backwards: Vec<String> = plain.iter().rev().cloned().collect();
    for lines in [
        hours(|second, value| format!("{second},-{value}e-300\n")),
        hours(|second, value| format!("{second}.0,{value}E+305\n")),
        hours(|second, value| {
            format!("{second},0.000{value:03}\n{},NaN\n{},\n", second + 1, second + 2)
        }),
        hours(|second, value| format!("{},{value}\n", WallTime(second.unsigned_abs() * 1_000))),
        [
            vec!["\u{feff}Zeit;Wert\r\n".to_owned()],
            hours(|second, value| format!("{second};{value},5\r\n")),
        ]
        .concat(),
        [backwards, plain.clone()].concat(),
        plain
            .iter()
            .enumerate()
            .filter(|(at, _)| at % 7 != 3)
            .map(|(_, line)| line.clone())
            .collect(),
    ] {
        assert_eq!(
            beginnings(&report_of(&lines.concat(), &[])),
            [130 * HOUR, 200 * HOUR],
            "{}",
            lines[1]
        );
    }
    let freak = plain.concat() + "900000,1e300\n";
    assert_eq!(beginnings(&report_of(&freak, &[])), [130 * HOUR, 200 * HOUR, 900_000]);
}

/// Returns a history in which `web` calls `cart`. `cart` is slow on west in rows 50 to 59, and both
/// services fail on east in rows 80 to 89.
fn planes() -> String {
    let row = |row: i64| {
        let (slow, failed) = (
            if (50..60).contains(&row) { 60 } else { 0 },
            if (80..90).contains(&row) { 15 } else { 0 },
        );
        format!("{},30,{},20,{},{failed},0,{failed},0\n", row * 10, 35 + slow * 11 / 10, 22 + slow)
    };
    "second,web.east.ms,web.west.ms,cart.east.ms,cart.west.ms,web.east.failed,web.west.failed,cart.east.failed,cart.west.failed\n"
        .to_owned()
        + &(0..100).map(row).collect::<String>()
}

#[test]
fn plane_comparison_ranks_culprits_by_call_graph() {
    let output = report_of(&planes(), &["--calls", "web=cart"]);
    let [slow, failing] = list(&output, "alarms") else { panic!("{output}") };
    let reported = |alarm: &Value| {
        json!([alarm["second"], alarm["until"], alarm["plane"], alarm["signal"], alarm["culprits"]])
    };
    assert_eq!(reported(slow), json!([510, 590, "west", "latency", ["cart", "web"]]));
    assert_eq!(slow["values"], json!({ "east": 20_000, "west": 82_000 }));
    assert_eq!(reported(failing), json!([820, 890, "east", "failures", ["cart"]]));
    assert_eq!(report_of(&planes(), &[])["alarms"][0]["culprits"], json!(["web", "cart"]));
    let unlearned = report_of(&planes(), &["--learn", "500"]);
    assert!(
        beginnings(&unlearned).is_empty()
            && unlearned["notes"].to_string().contains("nothing was judged")
    );
}

#[test]
fn incident_ranking_ignores_the_labelled_culprit() {
    let figures = |web: f64, cart: f64| json!({ "web": { "latency": [web, null, web, web] }, "cart": { "latency": [cart, cart, cart] } });
    let issue =
        |culprit| json!({ "worse": "latency", "culprit": culprit, "rows": figures(0.9, 0.7) });
    let text = json!({ "calls_whom": { "web": ["cart"] }, "well": figures(0.2, 0.1), "issues": [issue("cart"), issue("web")] });
    let output = report_of(&text.to_string(), &[]);
    assert_eq!(output["incidents"][1]["culprits"], json!(["cart", "web"]));
    assert_eq!(output["incidents"][1]["own_rises"], json!([0.6, 0.1]));
    assert_eq!(output["score"]["latency"], json!({ "incidents": 2, "first": 1, "among_three": 2 }));
}

#[test]
fn text_report_fits_80_columns_without_control_characters() {
    let values = "t,\u{1b}[2Jname\n".to_owned()
        + &hours(|second, value| format!("{},{value}\n", second + 1_700_000_000)).concat();
    for (text, part) in [(values, "2023-11-20T08:13:20Z"), (planes(), "west is worse")] {
        let shown = String::from_utf8(backtest(&[path(&file(&text))]).stdout).unwrap();
        assert!(shown.contains(part) && !shown.contains('\u{1b}'), "{shown}");
        assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    }
}

#[test]
fn invalid_file_or_option_is_refused_with_reason() {
    for (text, why) in [
        ("t,v\n0,1\n60,fast\n", "line 3: `fast`"),
        ("t,a.x.us,a.y.us,a.z.us\n0,1,1,1\n", "3 planes"),
        ("t,a.x.us,b.y.us\n0,1,1\n", "no service has values on both planes"),
        ("{\"issues\": 1}", "line 1"),
        ("{}", "no `issues`"),
    ] {
        let output = refusal(&[path(&file(text))], 1);
        assert!(output.contains(why) && output.contains("next:"), "{output}");
    }
    assert!(refusal(&[path(&file(&planes())), "--calls", "web=card"], 2).contains("`card`"));
    assert!(refusal(&["history.csv", "--query", "up"], 2).contains("cannot be used with"));
    let long = file("");
    long.as_file().set_len((64 << 20) + 1).unwrap();
    assert!(refusal(&[path(&long)], 1).contains("longer than 64 MiB"));
}

/// Returns a CSV file that covers half an hour in windows of 10 s.
fn windows(header: &str, cells: impl Fn(i64) -> String) -> String {
    let rows = (0..180).map(|row| format!("{},{}\n", row * 10, cells(row * 10)));
    format!("time,{header}\n{}", rows.collect::<String>())
}

/// Returns `slow` if `second` is in `during`, and `usual` otherwise.
fn latency(second: i64, usual: i64, slow: i64, during: Range<i64>) -> i64 {
    if during.contains(&second) { slow } else { usual }
}

fn text_of(text: &str) -> String {
    String::from_utf8(backtest(&[path(&file(text))]).stdout).unwrap()
}

const TWO_SERVICES: &str = "a.east.ms,a.west.ms,b.east.ms,b.west.ms";

#[test]
fn second_fault_on_same_plane_gets_separate_alarm() {
    let services = |cells: &dyn Fn(i64) -> (i64, i64)| -> Vec<Value> {
        let text = windows(TWO_SERVICES, |at| format!("{},20,{},20", cells(at).0, cells(at).1));
        list(&report_of(&text, &[]), "alarms").iter().map(|it| it["service"].clone()).collect()
    };
    let in_a_row = |at| (latency(at, 19, 59, 600..720), latency(at, 20, 920, 700..900));
    assert_eq!(services(&in_a_row), ["a", "b"]);
    let in_turns = |at: i64| {
        let swing = at / 30 % 2 * 20;
        (latency(at, 20, 60 + swing, 600..900), latency(at, 20, 80 - swing, 600..900))
    };
    assert_eq!(services(&in_turns).len(), 1);
}

#[test]
fn overlapping_faults_on_both_planes_are_reported_separately() {
    let text = windows(TWO_SERVICES, |at| {
        format!("{},20,20,{}", latency(at, 19, 59, 600..720), latency(at, 20, 110, 650..900))
    });
    let output = report_of(&text, &[]);
    let [shared] = list(&output, "shared") else { panic!("{output}") };
    let both = list(shared, "separate").iter().map(|it| json!([it["plane"], it["service"]]));
    assert_eq!(both.collect::<Vec<_>>(), [json!(["east", "a"]), json!(["west", "b"])]);
    assert!(shared["plane"].is_null() && shared["service"].is_string(), "{shared}");
    let shown = text_of(&text);
    assert!(shown.contains("of its own") && shown.matches("b answers in").count() == 2, "{shown}");
}

#[test]
fn date_and_time_may_be_separate_fields() {
    for (header, date, between, after) in [
        ("date,time,orders\n", "1970-01-DD", ",", ","),
        ("", "1970-01-DD", " ", " "),
        ("time orders\n", "1970-01-DD", " ", " "),
        ("date time orders\n", "1970-01-DD", " ", " "),
        ("Zeit;orders\n", "DD.01.1970", " ", ";"),
    ] {
        let lines = hours(|second, value| {
            let date = date.replace("DD", &format!("{:02}", second / HOUR / 24 + 1));
            format!("{date}{between}{:02}:00:00{after}{value}\n", second / HOUR % 24)
        });
        let output = report_of(&(header.to_owned() + &lines.concat()), &[]);
        assert_eq!(beginnings(&output), [130 * HOUR, 200 * HOUR], "{header}");
        assert_eq!(
            output["alarms"][0]["series"],
            if header.is_empty() { "value" } else { "orders" }
        );
        assert_eq!(output["notes"], json!([]));
    }
}

#[test]
fn ambiguous_file_is_refused_with_reason() {
    for (text, why) in [
        ("t;v\n0;900\n60;4.800\n", "line 3: the point in `4.800`"),
        ("time,host,v\n0,a,1\n0,b,9\n", "differ in column `host`"),
        ("time,v\n3/1/2026 0:00,1\n", "the date `3/1/2026`"),
        (",time,v\n0,2026-03-01,1\n1,2026-03-02,1\n", "times are in column 2"),
        ("name,tags,time,v\ncpu,,1772323200,1\n", "times are in column 3"),
        (r#"{"status":"success","data":{"resultType":"matrix"}}"#, "answer of Prometheus"),
    ] {
        let output = refusal(&[path(&file(text))], 1);
        assert!(output.split_whitespace().collect::<Vec<_>>().join(" ").contains(why), "{output}");
    }
}

#[test]
fn notes_explain_skipped_or_ambiguous_data() {
    let silent = |cell: &str| {
        windows("a.east.ms,a.west.ms", |at| {
            format!("{},20", if (600..720).contains(&at) { cell } else { "20" })
        })
    };
    let lonely = windows("a.east.ms,a.west.ms,b.east.ms,bb.west.ms", |_| "9,9,9,9".to_owned());
    let gap = "no values on `east` in 12 windows between second 600 and second 710";
    let days = "day,v\n20260301,1\n20260331,1\n";
    for (text, note) in [
        (&*silent(""), gap),
        (&silent("0"), gap),
        (&lonely, "on both planes: `b`, `bb`"),
        (days, "the times cover 30 s"),
        (days, "write them as 2026-01-31"),
        ("t,cart_east_ms,cart_west_ms\n0,1,1\n", "as `cart.west.ms`"),
        ("t,host,v\n0,a,1\n1,b,9\n2,a,1\n", "column `host` were read as one series"),
        ("t,host,v\n0,1,1\n0,2,9\n", "the time repeats"),
        ("t;v\n0;1.200\n60;4.800\n", "read as a decimal point"),
    ] {
        let notes = report_of(text, &[])["notes"].to_string();
        assert!(notes.contains(note), "{note}: {notes}");
    }
    assert!(text_of(&lonely).contains("windows of 1 service."));
    let in_turns = windows("a.east.ms,a.west.ms", |at| format!("20,\n{},,20", at + 3));
    assert_eq!(report_of(&in_turns, &[])["notes"], json!([]));
}

#[test]
fn ranking_reports_whether_it_is_weighted_by_calls() {
    let well = |calls: u32| json!({ "ms": [1, 1, 1], "calls": [calls] });
    let issue = json!({ "worse": "ms", "rows": { "a": { "ms": [3] }, "b": { "ms": [9] } } });
    let text = json!({ "well": { "a": well(100), "b": well(1) }, "issues": [issue] }).to_string();
    let output = &report_of(&text, &[])["incidents"][0];
    assert_eq!((&output["own_rises"], &output["weighted"]), (&json!([2.0, 8.0]), &json!(true)));
    assert!(text_of(&text).contains("own rise times calls"));
    assert!(!text_of(&text.replace("calls", "other")).contains("calls"));
}
