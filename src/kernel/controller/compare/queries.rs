//! Runs the queries of `[comparison.prometheus]` once in each period of measurement (window), and
//! sorts their samples by service and plane.
//!
//! The runtime runs each query, and reports the outcome in a *receipt*.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_model::{MetricSample, ServiceName};
use serde::{Deserialize, Serialize};

use super::group::Traffic;
use crate::controller::{Effect, EffectId, Receipt, ReceiptOutcome, Sink};
use crate::insight::Reading;
use crate::ledger::{Cluster, Metric, MetricSource};

/// A query in flight.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct PendingQuery {
    effect: EffectId,
    metric: Metric,
    /// The plane of the queried server, or `None` if one server covers both.
    plane: Option<usize>,
}

/// The metrics of one service on one plane: latency in microseconds, rates in millionths of a
/// request per second.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Values {
    latency: Option<u64>,
    requests: Option<u64>,
    failures: Option<u64>,
}

/// The results of one window.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Results {
    values: BTreeMap<ServiceName, [Values; 2]>,
    /// Whether the failures query succeeded, by plane. If so, a service without a sample has no
    /// failures.
    failures_known: [bool; 2],
    /// Problems with the queries, for display to operators.
    pub(super) problems: Vec<String>,
}

impl Results {
    /// Returns the service's traffic, or `None` if no query has a sample for it.
    pub(super) fn traffic(&self, service: &ServiceName, window: Duration) -> Option<Traffic> {
        let values = self.values.get(service)?;
        let count = |rate: u64| {
            let count = (u128::from(rate) * window.as_millis() + 500_000_000) / 1_000_000_000;
            u64::try_from(count).unwrap_or(u64::MAX)
        };
        let reading = |plane: usize| {
            let Values { latency, requests, failures } = values[plane];
            match requests.map(count) {
                Some(0) => Reading::default(),
                Some(all) if self.failures_known[plane] => {
                    let failures = failures.map_or(0, count).min(all);
                    Reading { median_us: latency, answers: all - failures, failures }
                }
                Some(_) | None => Reading { median_us: latency, ..Reading::default() },
            }
        };
        let rates = values.map(|it| it.requests.unwrap_or_default() / 1_000);
        Some(Traffic { rates, readings: [0, 1].map(reading) })
    }

    /// Returns whether the service's request rate is known on any plane.
    pub(super) fn knows_load(&self, service: &ServiceName) -> bool {
        self.values.get(service).is_some_and(|it| it.iter().any(|it| it.requests.is_some()))
    }
}

/// The queries of the open window.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Queries {
    /// The queries in flight, or `None` until they are started.
    asked: Option<Vec<PendingQuery>>,
    results: Results,
    /// The callees of each service, as last reported by each plane's server. Retained when a query
    /// fails.
    calls: [BTreeMap<ServiceName, BTreeSet<ServiceName>>; 2],
}

impl Queries {
    /// Starts the queries of this window, unless they are already started.
    pub(super) fn ask(&mut self, config: &Cluster, out: &mut Sink, timeout: Duration) {
        let Some(source) = config.comparison.prometheus.as_deref() else { return };
        if self.asked.is_some() {
            return;
        }
        let servers = if source.single().is_some() { vec![None] } else { vec![Some(0), Some(1)] };
        let asked = self.asked.insert(Vec::new());
        for (metric, query) in &source.queries {
            for plane in &servers {
                let name = &config.planes[plane.unwrap_or_default()].name;
                let Some(target) = source.target(name, query, timeout) else { continue };
                let effect = Effect::Query { target, labels: source.labels_of(*metric) };
                asked.push(PendingQuery {
                    effect: out.perform(effect, timeout),
                    metric: *metric,
                    plane: *plane,
                });
            }
        }
    }

    /// Handles the receipt of a query. Returns false for any other receipt.
    pub(super) fn on_receipt(&mut self, config: &Cluster, receipt: &Receipt) -> bool {
        let Some(all) = &mut self.asked else { return false };
        let Some(place) = all.iter().position(|it| it.effect == receipt.id) else { return false };
        let asked = all.remove(place);
        match &receipt.outcome {
            Ok(ReceiptOutcome::Samples(samples)) => self.take(config, asked, samples),
            Ok(_) => {}
            Err(why) => self.note(config, asked, &format!("failed: {why}")),
        }
        true
    }

    fn take(&mut self, config: &Cluster, asked: PendingQuery, samples: &[MetricSample]) {
        let known = if asked.metric == Metric::Calls {
            self.take_calls(config, asked, samples)
        } else {
            samples.iter().filter(|sample| self.take_value(config, asked, sample).is_some()).count()
        };
        if asked.metric == Metric::Failures && (known > 0 || samples.is_empty()) {
            let planes = asked.plane.map_or(0..2, |plane| plane..plane + 1);
            self.results.failures_known[planes].fill(true);
        }
        let Some(source) = config.comparison.prometheus.as_deref() else { return };
        match samples.first() {
            Some(sample) if known == 0 => self.note(config, asked, &unknown(source, asked, sample)),
            None if asked.metric != Metric::Failures => self.note(config, asked, "has no result"),
            Some(_) | None => {}
        }
    }

    /// Records a sample. Returns `None` if its labels match no service and plane.
    fn take_value(
        &mut self,
        config: &Cluster,
        asked: PendingQuery,
        sample: &MetricSample,
    ) -> Option<()> {
        let [service, plane] = &sample.labels;
        let named =
            config.planes.iter().position(|it| plane.eq_ignore_ascii_case(it.name.as_str()));
        // One plane's server may also have samples of the other. Ignore them: that plane's own
        // server is queried too.
        let plane = match (asked.plane, named) {
            (Some(own), Some(named)) => (own == named).then_some(own)?,
            (own, named) => own.or(named)?,
        };
        let values =
            &mut self.results.values.entry(known_service(config, service)?).or_default()[plane];
        let add = |sum: Option<u64>| match (sum, sample.millionths) {
            (Some(sum), Some(more)) => Some(sum.saturating_add(more)),
            (sum, more) => sum.or(more),
        };
        match asked.metric {
            Metric::Latency => values.latency = values.latency.max(sample.millionths),
            Metric::Requests => values.requests = add(values.requests),
            Metric::Failures => values.failures = add(values.failures),
            Metric::Calls => {}
        }
        Some(())
    }

    /// Replaces the call graph. Returns the number of samples that name two known services.
    fn take_calls(
        &mut self,
        config: &Cluster,
        asked: PendingQuery,
        samples: &[MetricSample],
    ) -> usize {
        let calls = &mut self.calls[asked.plane.unwrap_or_default()];
        calls.clear();
        let mut known = 0;
        for MetricSample { labels, millionths } in samples {
            let [Some(caller), Some(callee)] =
                labels.each_ref().map(|it| known_service(config, it))
            else {
                continue;
            };
            known += 1;
            if millionths.is_some_and(|rate| rate > 0) {
                calls.entry(caller).or_default().insert(callee);
            }
        }
        known
    }

    fn note(&mut self, config: &Cluster, asked: PendingQuery, what: &str) {
        let plane = asked.plane.map(|plane| format!(" for {}", config.planes[plane].name));
        let key = asked.metric.key();
        let plane = plane.unwrap_or_default();
        self.results.problems.push(format!("the query `{key}`{plane} {what}"));
    }

    /// Returns the services that `caller` calls.
    pub(super) fn callees(&self, caller: &ServiceName) -> impl Iterator<Item = &ServiceName> {
        self.calls.iter().filter_map(move |calls| calls.get(caller)).flatten()
    }

    /// Ends the window. A receipt that comes later is ignored.
    pub(super) fn close(&mut self, config: &Cluster) -> Results {
        for late in self.asked.take().unwrap_or_default() {
            self.note(config, late, "was not answered within half a window");
        }
        let mut results = std::mem::take(&mut self.results);
        results.problems.sort();
        results
    }
}

fn known_service(config: &Cluster, label: &str) -> Option<ServiceName> {
    ServiceName::new(&label.to_ascii_lowercase()).ok().filter(|it| config.services.contains_key(it))
}

fn unknown(source: &MetricSource, asked: PendingQuery, sample: &MetricSample) -> String {
    let ([one, other], [first, second]) = (source.labels_of(asked.metric), &sample.labels);
    format!(
        "has no sample with names from cluster.toml; one has {one}={first:?} and {other}={second:?}. Check `labels` under \
         [comparison.prometheus]"
    )
}

#[cfg(test)]
mod tests {
    use biplane_model::{Endpoint, PrometheusProbe};

    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::ledger::MetricLabels;

    /// Returns a configuration with a server per plane and queries for latency, requests and
    /// failures.
    fn config() -> Cluster {
        let server = |name: &str| (plane(name), Endpoint { host: name.to_owned(), port: 9090 });
        let [service, plane, client, callee] = ["app", "dc", "", ""].map(str::to_owned);
        let mut config = shared();
        config.comparison.prometheus = Some(Box::new(MetricSource {
            endpoints: [server("east"), server("west")].into(),
            request: PrometheusProbe::default(),
            queries: Metric::ALL
                .into_iter()
                .take(3)
                .map(|(key, it)| (it, key.to_owned()))
                .collect(),
            labels: MetricLabels { service, plane, client, server: callee },
        }));
        config
    }

    /// Service, plane and value.
    type Row = (&'static str, &'static str, u64);

    /// Runs one window in which the six queries return these samples (`None`: no response).
    fn window(answers: [Option<&[Row]>; 6]) -> Results {
        let config = config();
        let mut f = Fixture::new(shared());
        let mut queries = Queries::default();
        queries.ask(&config, &mut f.out, MS);
        queries.ask(&config, &mut f.out, MS);
        for (id, samples) in f.effects::<6>().into_iter().zip(answers) {
            let sample = |(service, plane, value): &Row| MetricSample {
                labels: [service, plane].map(|it| (*it).to_owned()),
                millionths: Some(*value),
            };
            let Some(samples) = samples else { continue };
            let outcome = ReceiptOutcome::Samples(samples.iter().map(sample).collect());
            assert!(queries.on_receipt(&config, &passed(id, outcome)));
        }
        queries.close(&config)
    }

    #[test]
    fn samples_are_attributed_to_their_servers_plane() {
        let results = window([
            Some(&[("Web", "", 30_000), ("web", "west", 999), ("other", "", 1)]),
            Some(&[("web", "WEST", 20_000)]),
            Some(&[("web", "", 60_000_000), ("web", "", 40_000_000)]),
            Some(&[("web", "", 5_000_000)]),
            Some(&[("web", "", 2_500_000)]),
            Some(&[]),
        ]);
        let traffic = results.traffic(&ServiceName::new("web").unwrap(), MS * 10_000).unwrap();
        let reading = |us, answers, failures| Reading { median_us: Some(us), answers, failures };
        assert_eq!(traffic.readings, [reading(30_000, 975, 25), reading(20_000, 50, 0)]);
        assert_eq!((traffic.rates, results.problems.len()), ([100_000, 5_000], 0));
    }

    #[test]
    fn empty_or_unanswered_query_is_reported_not_counted_as_success() {
        let rate = Some(&[("web", "", 5_000_000)][..]);
        let results = window([Some(&[("wep", "", 1)]), Some(&[]), rate, rate, None, Some(&[])]);
        let traffic = results.traffic(&ServiceName::new("web").unwrap(), MS * 10_000).unwrap();
        assert_eq!(traffic.readings.map(|it| it.answers), [0, 50]);
        let wanted = [
            "`failures` for east was not answered",
            "one has app=\"wep\"",
            "`latency` for west has no result",
        ];
        assert_eq!(results.problems.len(), wanted.len());
        assert!(
            results.problems.iter().zip(wanted).all(|(it, part)| it.contains(part)),
            "{results:?}"
        );
    }
}
