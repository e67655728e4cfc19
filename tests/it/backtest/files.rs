//! Histories that the tests write themselves.

use std::fs;

use biplane::kernel::domain::WallTime;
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

/// Ten days of a daily wave, with a peak in hours 130 and 131 and a dip in hour 200.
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
    let said =
        report_of(&format!("# anomaly 460000 470000\n# anomaly 0 9\nsecond,orders\n{lines}"), &[]);
    let peak = json!({
        "second": 130 * HOUR, "until": 131 * HOUR, "series": "orders", "side": "high",
        "value": 400.0, "usual_low": 100.0, "usual_high": 192.0,
    });
    assert_eq!((&said["kind"], &said["alarms"][0]), (&json!("values"), &peak));
    assert_eq!(said["alarms"][1]["side"], "low");
    assert_eq!(said["score"], json!({ "anomalies": 2, "found": 1, "false_alarms": 1 }));
    assert_eq!(
        beginnings(&report_of(&format!("# judged from second 500000\n{lines}"), &[])),
        [200 * HOUR]
    );
}

#[test]
fn scale_sign_order_and_spelling_change_no_alarm() {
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

/// `web` calls `cart`. From row 50 to 59 `cart` is slow on west, and from row 80 to 89 both services fail on east.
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
fn planes_are_compared_and_calls_decide_the_culprit() {
    let said = report_of(&planes(), &["--calls", "web=cart"]);
    let [slow, failing] = list(&said, "alarms") else { panic!("{said}") };
    let told = |alarm: &Value| {
        json!([alarm["second"], alarm["until"], alarm["plane"], alarm["signal"], alarm["culprits"]])
    };
    assert_eq!(told(slow), json!([510, 590, "west", "latency", ["cart", "web"]]));
    assert_eq!(slow["values"], json!({ "east": 20_000, "west": 82_000 }));
    assert_eq!(told(failing), json!([820, 890, "east", "failures", ["cart"]]));
    assert_eq!(report_of(&planes(), &[])["alarms"][0]["culprits"], json!(["web", "cart"]));
    let unlearned = report_of(&planes(), &["--learn", "500"]);
    assert!(
        beginnings(&unlearned).is_empty()
            && unlearned["notes"].to_string().contains("nothing was judged")
    );
}

#[test]
fn incidents_are_ranked_without_their_known_cause() {
    let figures = |web: f64, cart: f64| json!({ "web": { "latency": [web, null, web, web] }, "cart": { "latency": [cart, cart, cart] } });
    let issue =
        |culprit| json!({ "worse": "latency", "culprit": culprit, "rows": figures(0.9, 0.7) });
    let text = json!({ "calls_whom": { "web": ["cart"] }, "well": figures(0.2, 0.1), "issues": [issue("cart"), issue("web")] });
    let said = report_of(&text.to_string(), &[]);
    assert_eq!(said["incidents"][1]["culprits"], json!(["cart", "web"]));
    assert_eq!(said["incidents"][1]["own_rises"], json!([0.6, 0.1]));
    assert_eq!(said["score"]["latency"], json!({ "incidents": 2, "first": 1, "among_three": 2 }));
}

#[test]
fn the_text_fits_a_terminal_and_holds_no_control_characters() {
    let values = "t,\u{1b}[2Jname\n".to_owned()
        + &hours(|second, value| format!("{},{value}\n", second + 1_700_000_000)).concat();
    for (text, part) in [(values, "2023-11-20T08:13:20Z"), (planes(), "west is worse")] {
        let shown = String::from_utf8(backtest(&[path(&file(&text))]).stdout).unwrap();
        assert!(shown.contains(part) && !shown.contains('\u{1b}'), "{shown}");
        assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    }
}

#[test]
fn a_wrong_file_or_option_is_refused_with_its_cause() {
    for (text, why) in [
        ("t,v\n0,1\n60,fast\n", "line 3: `fast`"),
        ("t,a.x.us,a.y.us,a.z.us\n0,1,1,1\n", "3 planes"),
        ("t,a.x.us,b.y.us\n0,1,1\n", "no service has values on both planes"),
        ("{\"issues\": 1}", "line 1"),
        ("{}", "no `issues`"),
    ] {
        let said = refusal(&[path(&file(text))], 1);
        assert!(said.contains(why) && said.contains("next:"), "{said}");
    }
    assert!(refusal(&[path(&file(&planes())), "--calls", "web=card"], 2).contains("`card`"));
    assert!(refusal(&["history.csv", "--query", "up"], 2).contains("cannot be used with"));
    let long = file("");
    long.as_file().set_len((64 << 20) + 1).unwrap();
    assert!(refusal(&[path(&long)], 1).contains("longer than 64 MiB"));
}
