//! Tests of `prometheus` checks against mock responses. The integration tests use a real
//! Prometheus.

use biplane_model::{Decimal, PrometheusProbe};

use super::*;

fn decimal(text: &str) -> Option<Decimal> {
    Decimal::try_from(text.to_owned()).ok()
}

fn query(above: &str, below: &str) -> PrometheusProbe {
    PrometheusProbe {
        query: "sum(rate(x[1m])) / 2 > 0".to_owned(),
        above: decimal(above),
        below: decimal(below),
        path: "/api/v1/query".to_owned(),
        ..PrometheusProbe::default()
    }
}

/// Starts a server that responds with this result type and result.
async fn prometheus_server(kind: &str, result: &str) -> SocketAddr {
    let body =
        format!(r#"{{"status":"success","data":{{"resultType":"{kind}","result":{result}}}}}"#);
    server(ok_with(&body)).await
}

#[tokio::test]
async fn query_is_sent_percent_encoded() {
    let (listener, address) = listen().await;
    let mut probing = probing();
    probing.start(at(address), ProbeKind::Prometheus(query("0", "")));
    let (mut stream, _) = listener.accept().await.expect("a probe");
    let request = read_request(&mut stream).await;
    let line =
        "GET /api/v1/query?query=sum%28rate%28x%5B1m%5D%29%29%20%2F%202%20%3E%200 HTTP/1.1\r\n";
    assert!(request.starts_with(line), "{request}");
    let body = r#"{"status":"success","data":{"resultType":"scalar","result":[1.5,"1"]}}"#;
    stream.write_all(ok_with(body).as_bytes()).await.expect("answers");
    let result = probing.result().await;
    assert_eq!(result.outcome, Ok(()));
    assert!(result.timings.first_byte > Duration::ZERO);
}

#[tokio::test]
async fn every_sample_is_checked_against_bounds() {
    let mut probing = probing();
    let mut output = async |kind: &str, result: &str, above: &str, below: &str| {
        let probe = ProbeKind::Prometheus(query(above, below));
        let outcome = probing.ask(prometheus_server(kind, result).await, probe).await;
        outcome.map_or_else(|fault| fault.to_string(), |()| "passed".to_owned())
    };
    assert_eq!(output("scalar", r#"[1,"0.951"]"#, "0.95", "").await, "passed");
    let equal = output("scalar", r#"[1,"0.95"]"#, "0.95", "").await;
    assert_eq!(equal, "wrong answer: the query is 0.95, not above 0.95");
    assert_eq!(output("scalar", r#"[1,"1e-7"]"#, "0", "0.000001").await, "passed");
    let both = output("scalar", r#"[1,"7"]"#, "-1.5", "6").await;
    assert_eq!(both, "wrong answer: the query is 7, not above -1.5 and below 6");
    for number in ["NaN", "a", ""] {
        let odd = output("scalar", &format!(r#"[1,"{number}"]"#), "", "5").await;
        assert_eq!(odd, format!("wrong answer: the query is {number}, not below 5"));
    }
    let infinite = output("scalar", r#"[1,"+Inf"]"#, "5", "").await;
    assert_eq!(infinite, "passed");

    let two = r#"[{"metric":{"__name__":"up","job":"web"},"value":[1,"1"]},
                  {"metric":{"job":"db"},"value":[1,"0"]}]"#;
    assert_eq!(output("vector", two, "-1", "").await, "passed");
    let one = output("vector", two, "0", "").await;
    assert_eq!(one, "wrong answer: {job=\"db\"} is 0, not above 0 (1 of 2 samples)");
    let none = output("vector", two, "", "-3").await;
    assert_eq!(none, "wrong answer: up{job=\"web\"} is 1, not below -3 (2 of 2 samples)");
    let empty = output("vector", "[]", "0", "").await;
    let nothing =
        "wrong answer: the query has no result: there is no value to compare with the limit";
    assert_eq!(empty, nothing);
    let histogram = output("vector", r#"[{"metric":{},"histogram":[1,{}]}]"#, "0", "").await;
    assert_eq!(histogram, "wrong answer: the query is a histogram, not above 0");
    let matrix = output("matrix", "[]", "0", "").await;
    assert!(matrix.contains("the query gives a matrix, not a scalar"), "{matrix}");
}

#[tokio::test]
async fn query_parse_error_does_not_count_against_target() {
    let refusal = r#"{"status":"error","errorType":"bad_data","error":"1:3: parse error"}"#;
    let refusal = format!("HTTP/1.1 400 Bad\r\ncontent-length: {}\r\n\r\n{refusal}", refusal.len());
    let address = server(refusal).await;
    let outcome = probing().ask(address, ProbeKind::Prometheus(query("0", ""))).await;
    let why = "Prometheus cannot read the query: 1:3: parse error".to_owned();
    assert_eq!(outcome, Err(ProbeFault::NotProbed(why)));
}

#[tokio::test]
async fn invalid_or_oversized_prometheus_response_fails_with_reason() {
    let mut probing = probing();
    let kind = || ProbeKind::Prometheus(query("0", ""));
    let busy = r#"{"status":"error","errorType":"timeout","error":"query timed out"}"#;
    let busy = format!("HTTP/1.1 503 Busy\r\ncontent-length: {}\r\n\r\n{busy}", busy.len());
    let deep = "[".repeat(60_000);
    let cases = [
        (busy, "status 503, error: timeout: query timed out"),
        (
            "HTTP/1.1 502 Bad Gateway\r\ncontent-length: 2\r\n\r\nno".to_owned(),
            "status 502, not 200",
        ),
        (ok_with("<html>"), "no answer of a Prometheus: "),
        (ok_with("{}"), "no answer of a Prometheus: "),
        (ok_with(&deep), "no answer of a Prometheus: "),
        (ok_with(r#"{"status":"success"}"#), "status 200, success: "),
        (ok_with(&" ".repeat(70_000)), "more than 64 KiB of samples: let the query sum them up"),
        ("SSH-2.0-OpenSSH_9.9\r\n\r\n".to_owned(), "no HTTP answer: "),
    ];
    for (answer, words) in cases {
        let address = server(answer).await;
        let output = wrong(probing.ask(address, kind()).await);
        assert!(output.starts_with(words), "{output}");
    }
    let (listener, address) = listen().await;
    probing.start(at(address), kind());
    let (mut stream, _) = listener.accept().await.expect("a probe");
    let flood = tokio::spawn(async move {
        read_request(&mut stream).await;
        let head = b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
        stream.write_all(head).await.expect("writes");
        while stream.write_all(b"10\r\n1234567890123456\r\n").await.is_ok() {}
    });
    let output = wrong(probing.result().await.outcome);
    assert!(output.starts_with("more than 64 KiB"), "{output}");
    let ended = tokio::time::timeout(Duration::from_secs(5), flood).await;
    assert!(ended.is_ok(), "the probe's socket was closed");
}

#[tokio::test]
async fn warning_of_partial_result_is_quoted_in_a_failure_and_changes_no_outcome() {
    let mut probing = probing();
    let mut outcome = async |warning: &str, above: &str| {
        let data = r#""data":{"resultType":"scalar","result":[1,"1"]}"#;
        let body = format!(r#"{{"status":"success","warnings":["{warning}"],{data}}}"#);
        probing.ask(server(ok_with(&body)).await, ProbeKind::Prometheus(query(above, ""))).await
    };
    assert_eq!(outcome("store east is down", "0").await, Ok(()));
    let partial = "the query is 1, not above 2; the result may be partial: store east is down";
    assert_eq!(wrong(outcome("store east is down", "2").await), partial);
    let remark = "PromQL info: metric might not be a counter";
    assert_eq!(wrong(outcome(remark, "2").await), "the query is 1, not above 2");
}

#[tokio::test]
async fn query_is_added_to_the_parameters_of_the_path() {
    let (listener, address) = listen().await;
    let probing = probing();
    let path = "/api/v1/query?partial_response=false".to_owned();
    probing.start(at(address), ProbeKind::Prometheus(PrometheusProbe { path, ..query("0", "") }));
    let request = read_request(&mut listener.accept().await.expect("a probe").0).await;
    assert!(request.starts_with("GET /api/v1/query?partial_response=false&query=sum"), "{request}");
}

#[tokio::test]
async fn plane_comparison_gets_no_samples_of_a_partial_result() {
    let data = r#""data":{"resultType":"scalar","result":[1,"1"]}"#;
    let body = format!(r#"{{"status":"success","warnings":["store east is down"],{data}}}"#);
    let endpoint = at(server(ok_with(&body)).await);
    let kind = ProbeKind::Prometheus(query("", ""));
    let target = ProbeTarget { endpoint, kind, timeout: TIMEOUT };
    let probing = probing();
    let samples = probing.runner.checks().query(target, Default::default()).await;
    assert_eq!(wrong(samples.map(drop)), "the result may be partial: store east is down");
}
