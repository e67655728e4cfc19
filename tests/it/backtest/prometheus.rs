//! Backtests on histories read from a real Prometheus.
//!
//! A backtest runs the detection of unusual values and the plane comparison on past measurements.
//! Culprits are the services that most likely cause a problem.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use super::{beginnings, list, refusal, report};
use crate::evidence::TestDir;
use crate::process::Running;

/// 2024-01-01T00:00:00Z.
const START: i64 = 1_704_067_200;
/// The number of 20 s steps, which is more than Prometheus returns for one query.
const STEPS: i64 = 14_000;
const SLOW: std::ops::Range<i64> = 300..320;
const FAILING: std::ops::Range<i64> = 400..420;
/// The step from which the load is four times as high. This slows only east.
const BUSY: i64 = 500;

/// Returns an OpenMetrics history: 78 hours of `orders` with a peak near the end, and 200 minutes
/// of two services on two planes.
fn openmetrics() -> String {
    let mut text = String::new();
    let mut series =
        |name: String, steps: &mut dyn Iterator<Item = i64>, value: &dyn Fn(i64) -> i64| {
            steps.for_each(|step| {
                writeln!(text, "{name} {} {}", value(step), START + step * 20).unwrap()
            });
        };
    // Prometheus repeats a sample for five minutes, so a few samples yield many points.
    series("orders{shop=\"a&b\"}".into(), &mut (0..STEPS).step_by(10), &|step| {
        if step == 13_500 { 900 } else { 100 + step % 70 }
    });
    series("requests".into(), &mut (0..600), &|step| if step >= BUSY { 400 } else { 100 });
    let places = [("web", "east"), ("web", "west"), ("cart", "east"), ("cart", "west")];
    for (service, plane) in places {
        let millis = |step: i64| {
            let slow =
                (plane == "west" && SLOW.contains(&step)) || (plane == "east" && step >= BUSY);
            (if service == "web" { 30 } else { 20 }) + step % 2 + if slow { 60 } else { 0 }
        };
        series(format!("millis{{app=\"{service}\",plane=\"{plane}\"}}"), &mut (0..600), &millis);
    }
    for (service, plane) in places {
        let percent = |step| {
            if (service, plane) == ("web", "east") && FAILING.contains(&step) { 10 } else { 0 }
        };
        series(format!("failed{{app=\"{service}\",plane=\"{plane}\"}}"), &mut (0..600), &percent);
    }
    text + "# EOF\n"
}

/// Starts a Prometheus with the history from `openmetrics`, and returns it with its URL.
fn prometheus(dir: &Path) -> (Running, String) {
    crate::process::require_programs(&["prometheus", "promtool"]);
    fs::write(dir.join("history.txt"), openmetrics()).unwrap();
    fs::write(dir.join("prometheus.yml"), "").unwrap();
    let made = Command::new("promtool")
        .args([
            "tsdb",
            "create-blocks-from",
            "--max-block-duration=500h",
            "openmetrics",
            "history.txt",
            "data",
        ])
        .current_dir(dir)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let mut command = Command::new("setpriv");
    command
        .args([
            "--pdeathsig",
            "KILL",
            "prometheus",
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
        ])
        .args(["--storage.tsdb.retention.time=100y", "--web.route-prefix=/prom"])
        .arg(format!("--web.listen-address={address}"))
        .current_dir(dir);
    let mut process = Running::start(&mut command);
    process.wait_for_line("Server is ready to receive web requests", Duration::from_secs(60));
    (process, format!("http://{address}/prom/"))
}

/// Returns the plane, signal, first culprit and step of each alarm.
fn alarms(output: &Value) -> Value {
    let step = |alarm: &Value| (alarm["second"].as_i64().unwrap() - START) / 20;
    list(output, "alarms")
        .iter()
        .map(|a| json!([a["plane"], a["signal"], a["culprits"][0], step(a)]))
        .collect()
}

#[test]
#[ignore = "needs prometheus and promtool"]
fn history_is_read_from_prometheus_in_pages() {
    let dir = TestDir::new();
    let (mut process, url) = prometheus(dir.path());
    let end = (START + (STEPS - 1) * 20).to_string();
    let long = ["--prometheus", &url, "--step", "20s", "--from", "2024-01-01", "--to", &end];
    let output = report(&[&long[..], &["--query", "orders{shop=\"a&b\"}"]].concat());
    assert_eq!(
        (&output["values"], beginnings(&output)),
        (&json!(STEPS), vec![START + 13_500 * 20])
    );
    assert_eq!(output["alarms"][0]["series"], "orders{shop=\"a&b\"}");

    let short =
        ["--prometheus", &url, "--step", "20s", "--from", "199m", "--to", "2024-01-01T03:19:00Z"];
    let with =
        |options: &[&'static str]| [&short[..], &["--service-label", "app"], options].concat();
    let (slow, failing) =
        (json!(["west", "latency", "cart", 301]), json!(["east", "failures", "web", 402]));
    let labelled = with(&[
        "--latency",
        "millis / 1000",
        "--failures",
        "failed / 100",
        "--rate",
        "requests",
        "--calls",
        "web=cart",
    ]);
    assert_eq!(alarms(&report(&labelled)), json!([slow, failing]));
    let each = with(&[
        "--latency",
        "east=sum by (app) (millis{plane=\"east\"}) / 1000",
        "--latency",
        "west=sum by (app) (millis{plane=\"west\"}) / 1000",
        "--calls",
        "web=cart",
    ]);
    // Without `--rate`, the higher load looks like a fault.
    assert_eq!(alarms(&report(&each)), json!([slow, ["east", "latency", "cart", BUSY + 1]]));

    for (args, why) in [
        (with(&["--query", "sum("]), "parse error"),
        (with(&["--query", "nothing"]), "no values in that time"),
        (with(&["--latency", "requests"]), "without the label `plane`"),
        (with(&["--failures", "failed"]), "not a share"),
        ([&short[..], &["--latency", "millis"]].concat(), "several series"),
        (vec!["--prometheus", url.trim_end_matches("prom/"), "--query", "up"], "HTTP status 404"),
    ] {
        let output = refusal(&args, 1);
        assert!(output.contains(why), "{output}");
    }
    assert!(refusal(&short, 2).contains("needs a query"));
    assert!(
        refusal(&["--prometheus", &url, "--query", "up", "--step", "1s"], 2)
            .contains("1000000 steps")
    );
    let secret = refusal(&["--prometheus", &url.replace("//", "//me:hush@"), "--query", "up"], 2);
    assert!(secret.contains("password") && !secret.contains("hush"), "{secret}");
    process.kill();
}

/// Starts a server that, like a federated store with tenants, demands these header lines and warns
/// that its result is partial. Returns its URL.
fn partial_store(demands: &'static [&'static str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let values: Vec<Value> = (0..90).map(|step| json!([START + step * 60, "1"])).collect();
    let data = json!({ "resultType": "matrix", "result": [{ "metric": {}, "values": values }] });
    let body = json!({ "status": "success", "warnings": ["store west is down"], "data": data });
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let known = demands.iter().all(|due| head.iter().any(|line| line == due));
            let (status, body) = if known { (200, body.to_string()) } else { (401, String::new()) };
            let length = body.len();
            write!(stream, "HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n\r\n{body}")
                .unwrap();
        }
    });
    url
}

#[test]
fn login_and_headers_are_sent_and_a_partial_result_is_noted() {
    let url = partial_store(&[
        "authorization: Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==",
        "x-scope-orgid: shop",
        "x-api-key: open sesame",
    ]);
    let dir = TestDir::new();
    let secret = dir.path().join("secret").display().to_string();
    fs::write(&secret, "\u{feff}open sesame\r\n").unwrap();
    let key = format!("X-Api-Key={secret}");
    let end = (START + 89 * 60).to_string();
    let query =
        ["--prometheus", &url, "--query", "up", "--step", "1m", "--from", "89m", "--to", &end];
    let login = ["--user", "Aladdin", "--password-file", &secret];
    let headers = ["--header", "X-Scope-OrgID: shop", "--header-file", &key];
    let output = report(&[&query[..], &login, &headers].concat());
    assert!(
        output["notes"].to_string().contains("The server warns: store west is down"),
        "{output}"
    );

    assert!(refusal(&[&query[..], &login].concat(), 1).contains("401"));
    let twice = [&query[..], &login, &["--header", "Authorization=x"]].concat();
    assert!(refusal(&twice, 2).contains("two options"));
    assert!(refusal(&[&query[..], &login[..2]].concat(), 2).contains("--password-file"));
    assert!(refusal(&["history.csv", "--header", "a=b"], 2).contains("cannot be used with"));
}
