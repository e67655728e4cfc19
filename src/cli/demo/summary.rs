//! The results of the demo, as text and as JSON.

use std::fmt::Write as _;

use serde::Serialize;

use super::log::Count;
use super::onlooker::Stages;

/// The result of one step of the scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Step {
    pub(super) name: &'static str,
    /// Whether the step was verified as users see it, through the gateway and DNS.
    pub(super) ok: bool,
    /// The duration of the step.
    pub(super) ms: u64,
    /// The unmet condition, if the step failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) missing: Option<String>,
}

/// An outage as users saw it, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Outage {
    /// From the first failed gateway request to the lasting recovery.
    pub(super) gateway: Option<u64>,
    /// From the fault until every running controller's DNS server answered with the new address.
    pub(super) dns: Option<u64>,
}

/// The durations of one automatic failover, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Timing {
    /// The outage for users.
    pub(super) outage_ms: Outage,
    /// The number of gateway requests that failed in this outage.
    pub(super) requests_lost: u64,
    /// The stages of the failover, as a client saw them.
    #[serde(flatten)]
    pub(super) stages: Stages,
}

/// The outage in which all health checks passed, as the users' POST requests saw it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct GreenOutage {
    /// From the fault to the last failed request.
    pub(super) outage_ms: Option<u64>,
    /// The number of POST requests that failed.
    pub(super) orders_lost: u64,
}

/// The results of the whole demo, as `--json` prints them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Summary {
    pub(super) steps: Vec<Step>,
    /// The first outage: the active plane alone.
    #[serde(flatten)]
    pub(super) plane: Timing,
    /// The second outage: the active plane and the leader at once.
    pub(super) plane_and_leader: Timing,
    /// The third outage: users fail, and the health checks pass.
    pub(super) checks_green: GreenOutage,
    /// Gateway requests over the whole scenario.
    pub(super) requests: Requests,
    /// The path of the client's log.
    pub(super) log: String,
}

/// Counts of gateway requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Requests {
    sent: u64,
    failed: u64,
}

impl From<Count> for Requests {
    fn from(Count { sent, failed }: Count) -> Self {
        Self { sent, failed }
    }
}

/// Returns whether at least one step ran and all steps succeeded.
pub(super) fn succeeded(steps: &[Step]) -> bool {
    !steps.is_empty() && steps.iter().all(|step| step.ok)
}

impl Summary {
    /// Renders the summary as human-readable text.
    pub(super) fn render(&self) -> String {
        let mut text = String::from("\nOn loopback, as the client saw it:\n");
        outage(&mut text, "active plane failed", &self.plane);
        outage(&mut text, "active plane and leader failed together", &self.plane_and_leader);
        let Requests { sent, failed } = self.requests;
        // Writing to a String cannot fail.
        if let GreenOutage { outage_ms: Some(ms), orders_lost } = self.checks_green {
            let _ = writeln!(
                text,
                "  users failed behind green checks: {} failed in {ms} ms",
                counted(orders_lost, "order")
            );
        }
        let _ = writeln!(
            text,
            "  page views (not orders), also between the outages: {sent} sent, {failed} failed"
        );
        let _ = writeln!(text, "  log of all requests: {}", self.log);
        text
    }
}

fn outage(text: &mut String, what: &str, timing: &Timing) {
    let format_ms = |ms: Option<u64>| ms.map_or_else(|| "?".to_owned(), |ms| format!("{ms} ms"));
    let Timing { outage_ms, requests_lost, stages } = timing;
    let Stages { detection_ms, decision_ms, routing_ms, verification_ms } = stages;
    // Only the sum is shown. The API does not answer during an election, so the client may see
    // a stage later than the DNS answers that follow from it.
    let verified = [*detection_ms, *decision_ms, *routing_ms, *verification_ms].into_iter().sum();
    let _ = writeln!(
        text,
        "  {what}: {} failed, outage {}\n    \
         all DNS servers updated after {}, reported as done after {}",
        counted(*requests_lost, "request"),
        format_ms(outage_ms.gateway),
        format_ms(outage_ms.dns),
        format_ms(verified),
    );
}

/// Returns `1 request` or `2 requests`.
fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_json_has_the_documented_fields() {
        let step = Step { name: "steady", ok: true, ms: 7, missing: None };
        let summary = Summary { steps: vec![step], ..Summary::default() };
        let json = serde_json::to_value(&summary).unwrap();
        assert_eq!(json["steps"], serde_json::json!([{"name": "steady", "ok": true, "ms": 7}]));
        assert_eq!(json["requests"], serde_json::json!({"sent": 0, "failed": 0}));
        let times = ["outage_ms", "detection_ms", "decision_ms", "routing_ms", "verification_ms"];
        for field in times {
            assert!(json.get(field).is_some(), "{field}: {json}");
        }
        assert!(
            json["outage_ms"].get("gateway").is_some() && json["outage_ms"].get("dns").is_some()
        );
    }

    #[test]
    fn summary_without_steps_or_with_a_failed_step_is_not_ok() {
        assert!(!succeeded(&[]));
        let step = |ok| Step { name: "steady", ok, ms: 7, missing: None };
        assert!(!succeeded(&[step(true), step(false)]));
    }

    #[test]
    fn outage_counts_in_the_singular_and_shows_no_detection_after_the_dns_change() {
        let [detection_ms, decision_ms, routing_ms, verification_ms] = [1922, 0, 0, 8].map(Some);
        let timing = Timing {
            outage_ms: Outage { gateway: Some(20), dns: Some(1726) },
            requests_lost: 1,
            stages: Stages { detection_ms, decision_ms, routing_ms, verification_ms },
        };
        let mut text = String::new();
        outage(&mut text, "east failed", &timing);
        assert!(text.contains("1 request failed, outage 20 ms"), "{text}");
        assert!(text.ends_with("after 1726 ms, reported as done after 1930 ms\n"), "{text}");
    }
}
