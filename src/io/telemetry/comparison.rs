//! Exports the plane comparison as gauges.

use biplane_kernel::controller::{ComparisonResult, GroupComparison, ServiceMeasured};

use super::names::{
    COMPARISON_CAPACITY, COMPARISON_CULPRIT, COMPARISON_FAILURES, COMPARISON_LATENCY,
    COMPARISON_LOAD, COMPARISON_RESULT,
};
use super::status::number;

/// Maximum number of rows of the plane comparison that get their own gauges. A row is one service
/// as one source (checks, queries or gateways) measures it. Further rows are visible only through
/// the API.
pub const LABELLED_SERVICES: usize = 200;

/// Sets the comparison gauges for these groups.
pub fn record_comparison(groups: impl Iterator<Item = GroupComparison>) {
    let mut room = LABELLED_SERVICES;
    for compared in groups {
        let group = || compared.group.to_string();
        metrics::gauge!(COMPARISON_RESULT, "group" => group()).set(result(compared.summary.result));
        if let Some(capacity) = &compared.capacity {
            metrics::gauge!(COMPARISON_LOAD, "group" => group())
                .set(number(capacity.expected_milli) / 1e3);
            for (plane, proven) in &capacity.proven_milli {
                let labels = [("group", group()), ("plane", plane.to_string())];
                metrics::gauge!(COMPARISON_CAPACITY, &labels).set(number(*proven) / 1e3);
            }
        }
        for measured in compared.services.iter().take(room) {
            record_service(&compared, measured);
        }
        room = room.saturating_sub(compared.services.len());
    }
}

fn record_service(compared: &GroupComparison, measured: &ServiceMeasured) {
    let service = || measured.service.to_string();
    let rank =
        compared.summary.culprits.iter().zip(1_u32..).find(|(it, _)| **it == measured.service);
    metrics::gauge!(COMPARISON_CULPRIT, "service" => service())
        .set(rank.map_or(0, |(_, rank)| rank));
    for plane in [&compared.active, &compared.standby] {
        let source = measured.source.as_str().to_owned();
        let labels = [("service", service()), ("plane", plane.to_string()), ("source", source)];
        let seen = measured.planes.get(plane);
        let latency = seen.and_then(|it| it.latency_us).map_or(f64::NAN, |us| number(us) / 1e6);
        metrics::gauge!(COMPARISON_LATENCY, &labels).set(latency);
        let failed = seen.map_or(f64::NAN, |it| number(it.failures) / number(it.requests));
        metrics::gauge!(COMPARISON_FAILURES, &labels).set(failed);
    }
}

/// Returns the gauge value that the metric's help text documents.
const fn result(result: ComparisonResult) -> u32 {
    match result {
        ComparisonResult::Learning => 0,
        ComparisonResult::Usual => 1,
        ComparisonResult::ActiveWorse => 2,
        ComparisonResult::StandbyWorse => 3,
        ComparisonResult::Shared => 4,
    }
}
