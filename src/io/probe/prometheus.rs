//! The Prometheus probe: runs one instant query and compares each sample with the configured
//! bounds.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use biplane_model::{Endpoint, MetricSample, ProbeFault, PrometheusProbe};
use biplane_net::headers::escaped;
use hyper::header::HeaderMap;
use serde::Deserialize;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};

use super::fault::short;
use super::http;
use super::http::{GetRequest, Head};
use super::progress::Progress;

/// The fields of a Prometheus response that the probe uses.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InstantResponse {
    status: String,
    #[serde(default)]
    error_type: String,
    #[serde(default)]
    error: String,
    /// A federated store, such as Thanos, says here which of its sources did not answer.
    warnings: Option<Vec<String>>,
    data: Option<Data>,
}

/// The result of an instant query.
struct Answer {
    samples: Vec<Sample>,
    /// The server's reason why samples may be missing.
    warning: Option<String>,
}

/// Returns whether a warning may mean that data is missing. Prometheus begins its remarks about the
/// query itself, such as "metric might not be a counter", with `PromQL`.
pub(super) fn may_be_partial(warning: &str) -> bool {
    !warning.starts_with("PromQL ")
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Data {
    result_type: String,
    result: Value,
}

/// One sample of an instant vector.
#[derive(serde::Deserialize)]
struct Sample {
    #[serde(default)]
    metric: BTreeMap<String, String>,
    /// The timestamp and the value as text. `None` for a native histogram.
    value: Option<(Value, String)>,
}

impl Sample {
    fn text(&self) -> &str {
        self.value.as_ref().map_or("a histogram", |(_, text)| text)
    }
}

/// Runs the query, then checks its samples or collects them in `progress`.
pub(super) async fn ask<S>(
    stream: S,
    endpoint: &Endpoint,
    probe: &PrometheusProbe,
    (http2, headers): (bool, &HeaderMap),
    progress: &mut Progress,
) -> Result<(), ProbeFault>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let separator = if probe.path.contains('?') { '&' } else { '?' };
    let target = format!("{}{separator}query={}", probe.path, escaped(&probe.query));
    let authority = http::authority(endpoint, &probe.host, probe.tls);
    let question = GetRequest {
        target: &target,
        authority: &authority,
        tls: probe.tls,
        http2,
        keep_alive: false,
        headers,
    };
    let mut status = 0;
    let head = |head: &Head| {
        status = head.status;
        Ok(())
    };
    let body = http::fetch(stream, question, head, true, progress).await?;
    if body.is_cut() {
        let most = progress.body_limit() >> 10;
        let what = format!("more than {most} KiB of samples: let the query sum them up");
        return Err(ProbeFault::WrongAnswer(what));
    }
    let Answer { samples, warning } = read(status, &body.text)?;
    let warning = warning.map(|warning| short(progress.sent.hide(warning)));
    let Some(collected) = &mut progress.collected else {
        return with_warning(judge_samples(probe, &samples), warning, endpoint);
    };
    if let Some(warning) = warning {
        // Missing samples would look like a change of load or of failures on one plane.
        return wrong(format_args!("the result may be partial: {warning}"));
    }
    let labelled = |sample: &Sample| MetricSample {
        labels: collected
            .labels
            .each_ref()
            .map(|it| sample.metric.get(it).map(short).unwrap_or_default()),
        millionths: millionths(sample.text()),
    };
    collected.samples = samples.iter().map(labelled).collect();
    Ok(())
}

/// Adds the server's warning to a failure, or logs it if the check has passed.
///
/// A warning never changes the outcome. A metrics store that spans both planes warns when one of
/// them is lost, so discarding partial results would block the failover.
fn with_warning(
    outcome: Result<(), ProbeFault>,
    warning: Option<String>,
    server: &Endpoint,
) -> Result<(), ProbeFault> {
    static PASSED: AtomicU64 = AtomicU64::new(0);
    match (outcome, warning) {
        (Err(ProbeFault::WrongAnswer(why)), Some(warning)) => {
            wrong(format_args!("{why}; the result may be partial: {warning}"))
        }
        (Ok(()), Some(warning)) => {
            let so_far = PASSED.fetch_add(1, Ordering::Relaxed) + 1;
            if so_far.is_power_of_two() {
                tracing::warn!(%server, so_far, "a check passed on a result that may be partial: {warning}");
            }
            Ok(())
        }
        (outcome, _) => outcome,
    }
}

/// Parses a value into millionths. Returns `None` if it is negative or not finite; the median of
/// zero requests, for example, is NaN.
#[expect(clippy::float_arithmetic, reason = "Prometheus values are floats")]
fn millionths(text: &str) -> Option<u64> {
    let value = text.parse::<f64>().ok().filter(|it| it.is_finite() && *it >= 0.0)?;
    Some((value * 1e6).round() as u64)
}

fn wrong<T>(what: impl ToString) -> Result<T, ProbeFault> {
    Err(ProbeFault::WrongAnswer(short(what)))
}

fn read(status: u16, body: &[u8]) -> Result<Answer, ProbeFault> {
    let answer: InstantResponse = match serde_json::from_slice(body) {
        Ok(answer) => answer,
        Err(_) if status != 200 => return wrong(format_args!("status {status}, not 200")),
        Err(error) => return wrong(format_args!("no answer of a Prometheus: {error}")),
    };
    if status == 400 && answer.error_type == "bad_data" {
        // A mistake in the cluster file does not count against the target.
        let why = format_args!("Prometheus cannot read the query: {}", answer.error);
        return Err(ProbeFault::NotProbed(short(why)));
    }
    let Some(data) = answer.data.filter(|_| status == 200 && answer.status == "success") else {
        let kind = answer.error_type;
        let error = answer.error;
        return wrong(format_args!("status {status}, {}: {kind}: {error}", answer.status));
    };
    let warning = answer.warnings.into_iter().flatten().find(|warning| may_be_partial(warning));
    Ok(Answer { samples: samples(data)?, warning })
}

fn samples(data: Data) -> Result<Vec<Sample>, ProbeFault> {
    let unread = |error: serde_json::Error| {
        ProbeFault::WrongAnswer(short(format_args!("no answer of a Prometheus: {error}")))
    };
    match data.result_type.as_str() {
        "scalar" => {
            let value = Some(serde_json::from_value(data.result).map_err(unread)?);
            Ok(vec![Sample { metric: BTreeMap::new(), value }])
        }
        "vector" => serde_json::from_value(data.result).map_err(unread),
        other => {
            wrong(format_args!("the query gives a {other}, not a scalar or an instant vector"))
        }
    }
}

fn name_of(metric: &BTreeMap<String, String>) -> String {
    let name = metric.get("__name__").map_or("", String::as_str);
    let labels: Vec<String> = metric
        .iter()
        .filter(|(label, _)| *label != "__name__")
        .map(|(label, value)| format!("{label}=\"{value}\""))
        .collect();
    match (name, labels.is_empty()) {
        ("", true) => "the query".to_owned(),
        (name, true) => name.to_owned(),
        (name, false) => format!("{name}{{{}}}", labels.join(",")),
    }
}

fn judge_samples(probe: &PrometheusProbe, samples: &[Sample]) -> Result<(), ProbeFault> {
    if samples.is_empty() {
        return wrong("the query has no result: there is no value to compare with the limit");
    }
    let bad: Vec<_> = samples.iter().filter(|sample| !fits(probe, sample.text())).collect();
    let Some(first) = bad.first() else { return Ok(()) };
    let name = name_of(&first.metric);
    let value = first.text();
    let demanded = match (probe.above, probe.below) {
        (Some(above), Some(below)) => format!("above {above} and below {below}"),
        (Some(above), None) => format!("above {above}"),
        (None, Some(below)) => format!("below {below}"),
        (None, None) => "held against anything".to_owned(),
    };
    let bad = bad.len();
    let all = samples.len();
    let of = if all > 1 { format!(" ({bad} of {all} samples)") } else { String::new() };
    wrong(format_args!("{name} is {value}, not {demanded}{of}"))
}

/// Returns whether a value is within the bounds. A value that is not a number never is.
fn fits(probe: &PrometheusProbe, value: &str) -> bool {
    let number = |text: &str| text.parse::<f64>().ok();
    let Some(value) = number(value) else { return false };
    let bound = |bound: Option<biplane_model::Decimal>| number(&bound?.to_string());
    let above = bound(probe.above);
    let below = bound(probe.below);
    (above.is_some() || below.is_some())
        && above.is_none_or(|above| value > above)
        && below.is_none_or(|below| value < below)
}
