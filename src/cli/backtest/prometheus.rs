//! Fetches a history from Prometheus: the options, paging, and the mapping of series to services
//! and planes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use biplane_backtest::{
    Figure, Figures, History, Labels, Planes, Points, Series, date_time, quoted,
};
use biplane_io::probe::History as Server;
use biplane_net::identity::{read_token, webhook_tls};

use super::credentials::Credentials;
use crate::block_on;
use crate::exit::Failure;

/// Maximum number of steps in a backtest that reads from Prometheus.
const MAX_STEPS: u64 = 1_000_000;
/// Maximum number of values that one query of a backtest returns.
const MAX_VALUES: usize = 10_000_000;
/// Number of steps in the first page of a Prometheus query, which reveals how many series there
/// are.
const FIRST_PAGE: u64 = 100;
/// Maximum number of steps in each later page. Prometheus refuses more than 11,000.
const PAGE: u64 = 10_000;
/// Target number of values in one page of a Prometheus query, summed over all series.
const PAGE_VALUES: u64 = 500_000;
/// The number of requests assumed per step of a query, to turn a failure ratio into counts.
const REQUESTS: f64 = 10_000.0;
const DAY: u64 = 86_400;

/// Options that read the history from a Prometheus.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Prometheus")]
pub(super) struct Source {
    /// Read the history from this Prometheus, such as http://localhost:9090
    #[arg(long, value_name = "URL")]
    prometheus: Option<String>,
    /// Find unusual values in each series of this query
    #[arg(long, value_name = "QUERY", allow_hyphen_values = true, conflicts_with_all = ["latency", "failures", "rate"])]
    query: Option<String>,
    /// Compare the planes by median latency, in seconds: one query with a plane label, or PLANE=QUERY for each plane
    #[arg(long, value_name = "[PLANE=]QUERY")]
    latency: Vec<String>,
    /// Compare the planes by the share of failed requests, from 0 to 1. Written like --latency
    #[arg(long, value_name = "[PLANE=]QUERY")]
    failures: Vec<String>,
    /// Requests a second on both planes together, so that the comparison knows the load
    #[arg(long, value_name = "QUERY")]
    rate: Option<String>,
    /// Label that names the plane
    #[arg(long, value_name = "LABEL", default_value = "plane")]
    plane_label: String,
    /// Label that names the service
    #[arg(long, value_name = "LABEL", default_value = "service")]
    service_label: String,
    /// Start: a date, an RFC 3339 time, seconds since 1970, or a span before the end [default: 56d with --query, otherwise 7d]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    from: Option<Time>,
    /// End, written like --from; a span counts back from now [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    to: Option<Time>,
    /// Time between two values [default: 5m with --query, otherwise 1m]
    #[arg(long, value_name = "SPAN", value_parser = parse_step)]
    step: Option<u64>,
    /// File with a bearer token
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// CA certificate for https [default: those of the system]
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
}

/// An absolute time (Unix seconds), or a number of seconds before a reference time.
#[derive(Clone, Copy, Debug)]
enum Time {
    At(u64),
    Before(u64),
}

impl Time {
    const fn second(self, reference: u64) -> u64 {
        match self {
            Self::At(second) => second,
            Self::Before(span) => reference.saturating_sub(span),
        }
    }
}

fn parse_time(text: &str) -> Result<Time, &'static str> {
    let at = text
        .parse::<u32>()
        .map(u64::from)
        .ok()
        .or_else(|| date_time(text).map(|second| second as u64));
    (at.map(Time::At)
        .or_else(|| biplane_config::duration(text).map(|span| Time::Before(span.as_secs()))))
    .ok_or("write a time such as 2026-01-31T12:00:00Z, or a span such as 28d")
}

fn parse_step(text: &str) -> Result<u64, &'static str> {
    let step =
        biplane_config::duration(text).filter(|step| !step.is_zero() && step.subsec_nanos() == 0);
    step.map(|step| step.as_secs()).ok_or("write whole seconds, such as 10s or 5m")
}

/// Splits `[PLANE=]QUERY`. This is unambiguous, because no PromQL query begins with a name and a
/// single `=`.
fn plane_and_query(text: &str) -> (Option<&str>, &str) {
    let is_name = |name: &str| {
        !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "-_".contains(c))
    };
    match text.split_once('=') {
        Some((plane, query)) if is_name(plane) && !query.starts_with('=') => (Some(plane), query),
        _ => (None, text),
    }
}

type LabelSet = BTreeMap<String, String>;

/// A Prometheus server and the time range to query.
struct Session {
    server: Server,
    from: u64,
    to: u64,
    step: u64,
}

impl Session {
    /// Fetches every series of a query, page by page. Fails if there is none, unless
    /// `may_be_empty`. Adds a note if the server warns that the result may be partial.
    fn series(
        &self,
        query: &str,
        may_be_empty: bool,
        notes: &mut Vec<String>,
    ) -> Result<BTreeMap<LabelSet, Points>, Failure> {
        let mut all: BTreeMap<LabelSet, Points> = BTreeMap::new();
        let mut start = self.from;
        let mut steps = FIRST_PAGE;
        let mut values = 0;
        let mut warning = None;
        while start <= self.to {
            let end = self.to.min(start + (steps - 1) * self.step);
            let page = block_on(self.server.range(query, start..=end, self.step))?.map_err(|why| {
                let what = format!("Prometheus did not answer {}: {why}", quoted(query));
                Failure::failed(what, "check the query and the URL, and --token-file, --user, --header or --ca if the server needs them")
            })?;
            warning = warning.or(page.warning);
            for series in page.series.into_iter().filter(|series| !series.values.is_empty()) {
                values += series.values.len();
                let points = series
                    .values
                    .iter()
                    .map(|(second, text)| (*second, text.parse().unwrap_or(f64::NAN)));
                all.entry(series.metric).or_default().extend(points);
            }
            if values > MAX_VALUES {
                let what = format!("{} returns more than {MAX_VALUES} values", quoted(query));
                return Err(Failure::failed(
                    what,
                    "use a longer --step, a shorter time, or `sum by` fewer labels",
                ));
            }
            start += steps * self.step;
            // Until a series appears, the size of a page cannot be predicted, so use a moderate
            // one.
            steps = PAGE_VALUES
                .checked_div(all.len() as u64)
                .unwrap_or(PAGE / 10)
                .clamp(FIRST_PAGE, PAGE);
        }
        if all.is_empty() && !may_be_empty {
            let warned =
                warning.map(|it| format!(", and the server warns: {it}")).unwrap_or_default();
            let what = format!("{} has no values in that time{warned}", quoted(query));
            return Err(Failure::failed(
                what,
                "check the query, --from and --to, and how long Prometheus keeps data",
            ));
        }
        notes.extend(warning.map(|warning| {
            format!("The result of {} may be partial. The server warns: {warning}", quoted(query))
        }));
        Ok(all)
    }
}

impl Source {
    /// Fetches the history that the options describe.
    pub(super) fn fetch(
        &self,
        credentials: &Credentials,
        notes: &mut Vec<String>,
    ) -> Result<History, Failure> {
        if self.query.is_none() && self.latency.is_empty() && self.failures.is_empty() {
            let next =
                "add --query for unusual values, or --latency or --failures to compare the planes";
            return Err(Failure::usage("--prometheus needs a query", next));
        }
        let session = self.session(credentials)?;
        if let Some(query) = &self.query {
            let series = session.series(query, false, notes)?.into_iter();
            let series = series.map(|(labels, points)| Series { name: name_of(labels), points });
            return Ok(History::Signals(series.collect(), Labels::default()));
        }
        let mut figures = Figures::new();
        for query in &self.latency {
            self.add(&session, (query, Figure::Micros), &mut figures, notes)?;
        }
        for query in &self.failures {
            if self.add(&session, (query, Figure::Failed), &mut figures, notes)? == 0 {
                notes.push(format!("{} has no values in that time.", quoted(query)));
            }
        }
        let mut rates: BTreeMap<u64, f64> = BTreeMap::new();
        if let Some(query) = &self.rate {
            for (second, rate) in session.series(query, false, notes)?.into_values().flatten() {
                *rates.entry(second as u64).or_default() += rate.max(0.0);
            }
        }
        let rates = rates.into_iter().map(|(second, rate)| (second as f64, rate)).collect();
        Ok(History::Planes(Planes::new(figures, rates, REQUESTS)?))
    }

    fn session(&self, credentials: &Credentials) -> Result<Session, Failure> {
        let (span, step) = if self.query.is_some() { (56 * DAY, 300) } else { (7 * DAY, 60) };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let to = self.to.map_or(now, |to| to.second(now));
        let from = self.from.unwrap_or(Time::Before(span)).second(to);
        let step = self.step.unwrap_or(step);
        if from >= to {
            return Err(Failure::usage("--from is not before --to", "name an earlier start"));
        }
        if (to - from) / step > MAX_STEPS {
            let what = format!("that time has more than {MAX_STEPS} steps");
            return Err(Failure::usage(what, "use a longer --step, or a shorter time"));
        }
        let unread = |error: &dyn std::fmt::Display| {
            Failure::failed(error.to_string(), "check --ca and --token-file")
        };
        let tls = webhook_tls(self.ca.as_deref()).map_err(|error| unread(&error))?;
        let token = self
            .token_file
            .as_deref()
            .map(read_token)
            .transpose()
            .map_err(|error| unread(&error))?;
        let server = Server::new(self.prometheus.as_deref().unwrap_or_default(), tls, token)
            .map_err(|why| {
                Failure::usage(
                    format!("--prometheus {why}"),
                    "write a URL such as http://localhost:9090",
                )
            })?;
        let server = server.with_headers(credentials.read(self.token_file.is_some())?);
        Ok(Session { server, from, to, step })
    }

    /// Adds the series of one `--latency` or `--failures` query to `figures`, and returns their
    /// number.
    fn add(
        &self,
        session: &Session,
        (text, figure): (&str, Figure),
        figures: &mut Figures,
        notes: &mut Vec<String>,
    ) -> Result<usize, Failure> {
        let (plane, query) = plane_and_query(text);
        let all = session.series(query, figure == Figure::Failed, notes)?;
        let count = all.len();
        let factor = if figure == Figure::Failed { REQUESTS } else { 1e6 };
        for (labels, mut points) in all {
            let Some(plane) = plane.or_else(|| labels.get(&self.plane_label).map(String::as_str))
            else {
                let what = format!(
                    "{} returns a series without the label `{}`",
                    quoted(query),
                    self.plane_label
                );
                return Err(Failure::failed(
                    what,
                    "name the label with --plane-label, or write PLANE=QUERY for each plane",
                ));
            };
            if figure == Figure::Failed
                && points.iter().any(|(_, share)| share.is_finite() && *share > 1.5)
            {
                let what =
                    format!("{} returns values above 1, so it is not a share", quoted(query));
                return Err(Failure::failed(what, "divide failed requests by all requests"));
            }
            points.iter_mut().for_each(|(_, value)| *value *= factor);
            let service = labels.get(&self.service_label).map_or("service", String::as_str);
            if figures.insert((service.to_owned(), plane.to_owned(), figure), points).is_some() {
                let what = format!(
                    "{} returns several series for {} on {}",
                    quoted(query),
                    quoted(service),
                    quoted(plane)
                );
                return Err(Failure::failed(
                    what,
                    "aggregate by service and plane, or name the label with --service-label",
                ));
            }
        }
        Ok(count)
    }
}

/// Formats the name of a series in Prometheus notation.
fn name_of(mut labels: LabelSet) -> String {
    let name = labels.remove("__name__");
    let pairs: Vec<String> =
        labels.iter().map(|(label, value)| format!("{label}={value:?}")).collect();
    match name {
        name if pairs.is_empty() => name.unwrap_or_else(|| "value".to_owned()),
        name => format!("{}{{{}}}", name.unwrap_or_default(), pairs.join(",")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plane_prefix_is_not_confused_with_promql_operators() {
        assert_eq!(plane_and_query("eu-1=up{a=\"b\"}"), (Some("eu-1"), "up{a=\"b\"}"));
        for query in ["up{a=\"b\"}", "up==1", "up!=1", "up >= 1", "=up"] {
            assert_eq!(plane_and_query(query), (None, query));
        }
    }
}
