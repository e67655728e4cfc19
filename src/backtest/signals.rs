//! Finds unusual values in single signals, and scores them against known anomalies.
//!
//! A signal is the time series of one metric. The kernel's detection rule (`Range`) learns its
//! usual values. An alarm here is a period that the rule would have reported.

use biplane_kernel::insight::{Range, Side};
use serde::Serialize;

use super::scale::Scale;
use super::words::{Second, count, detail, number, paragraph};

const WEEK: f64 = 7.0 * 86_400.0;
/// Length of the learning phase, in which the rule reports nothing.
pub(super) const LEARNING_SECONDS: f64 = 2.0 * 86_400.0;

/// Returns the difference between the latest and the earliest time, or 0 if there are none.
pub(super) fn span(seconds: impl Iterator<Item = f64> + Clone) -> f64 {
    let first = seconds.clone().reduce(f64::min);
    let last = seconds.reduce(f64::max);
    first.zip(last).map_or(0.0, |(first, last)| last - first)
}

/// The time series of one signal. NaN marks a missing value.
#[derive(Debug)]
pub struct Series {
    /// The name shown in the report.
    pub name: String,
    /// Pairs of time in seconds and value, in any order.
    pub points: Vec<(f64, f64)>,
}

/// The known anomalies, from the comments of a file.
#[derive(Debug, Default, PartialEq)]
pub struct Labels {
    /// From `# judged from second N`. Earlier values are used only for learning.
    judged_from: Option<f64>,
    /// From lines of the form `# anomaly FROM TO`.
    anomalies: Vec<(f64, f64)>,
}

impl Labels {
    pub(super) fn of<'a>(comments: impl Iterator<Item = &'a str>) -> Self {
        let time = |word: &str| {
            word.parse()
                .ok()
                .filter(|n: &f64| n.is_finite())
                .or_else(|| super::cells::date_time(word))
        };
        let mut labels = Self::default();
        for comment in comments {
            let comment = comment.trim_matches(['#', ' ', '\t', '"', ',', ';']).to_lowercase();
            match comment.split_whitespace().collect::<Vec<_>>()[..] {
                ["judged", "from", "second", from] | ["judged", "from", from] => {
                    labels.judged_from = time(from)
                }
                ["anomaly", from, to] => labels.anomalies.extend(time(from).zip(time(to))),
                _ => {}
            }
        }
        labels
    }

    /// Matches each alarm to the known anomalies by its start time. `alarms` must be sorted by
    /// time.
    fn score(&self, alarms: &[Alarm]) -> Option<Score> {
        if *self == Self::default() {
            return None;
        }
        let mut anomalies = self.anomalies.clone();
        anomalies.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut found = 0;
        let mut inside = 0;
        let mut counted = 0;
        for (from, to) in anomalies {
            let first = alarms.partition_point(|alarm| alarm.second.0 < from);
            let end = alarms.partition_point(|alarm| alarm.second.0 <= to);
            found += usize::from(end > first);
            inside += end.saturating_sub(first.max(counted));
            counted = counted.max(end);
        }
        Some(Score { anomalies: self.anomalies.len(), found, false_alarms: alarms.len() - inside })
    }
}

/// A run of unusual values with fewer than 12 usual values between any two of them.
#[derive(Debug, Serialize)]
struct Alarm {
    /// Time of the first unusual value.
    second: Second,
    /// Time of the last unusual value.
    until: Second,
    series: String,
    /// This field and the next three describe the first value.
    side: Side,
    value: f64,
    usual_low: f64,
    usual_high: f64,
}

#[derive(Debug, Serialize)]
struct Score {
    anomalies: usize,
    found: usize,
    false_alarms: usize,
}

#[derive(Debug, Serialize)]
pub struct Report {
    series: usize,
    values: usize,
    /// The evaluated time, summed over all series.
    weeks: f64,
    alarms: Vec<Alarm>,
    /// Present only if the file lists its known anomalies.
    #[serde(skip_serializing_if = "Option::is_none")]
    score: Option<Score>,
}

pub(super) fn judge(all: Vec<Series>, labels: &Labels, notes: &mut Vec<String>) -> Report {
    let mut report =
        Report { series: all.len(), values: 0, weeks: 0.0, alarms: Vec::new(), score: None };
    let mut missing = 0;
    let mut longest = 0.0_f64;
    for mut series in all {
        missing += series.points.extract_if(.., |(_, value)| !value.is_finite()).count();
        // Sorted by value too, so that the order of the lines never matters.
        series.points.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.total_cmp(&b.1)));
        series.points.dedup();
        longest = longest.max(span(series.points.iter().map(|(second, _)| *second)));
        report.add(&series, labels.judged_from.unwrap_or(f64::NEG_INFINITY));
    }
    report.alarms.sort_by(|a, b| a.second.0.total_cmp(&b.second.0));
    report.score = labels.score(&report.alarms);
    if missing > 0 {
        notes.push(format!("{} left out.", count(missing, "missing value")));
    }
    if report.weeks == 0.0 {
        let covered = Second(0.0).until(Second(longest));
        notes.push(if longest >= LEARNING_SECONDS && labels.judged_from.is_some() {
            format!("nothing was judged: the times cover {covered}, but none follows both the two days of learning and `# judged from`.")
        } else {
            format!("nothing was judged: the times cover {covered}, and the rule first learns from two days with values.")
        });
    }
    report
}

impl Report {
    fn add(&mut self, Series { name, points }: &Series, judged_from: f64) {
        let Some(&(start, _)) = points.first() else { return };
        let scale = Scale::of(points.iter().map(|(_, value)| *value));
        let mut range = Range::default();
        let mut last = start;
        let mut open = false;
        for &(second, value) in points {
            let unusual = range.observe((second - start) as u64, scale.whole(value));
            let judged = second >= judged_from && range.usual().is_some();
            self.weeks += if judged { (second - last.max(judged_from)) / WEEK } else { 0.0 };
            last = second;
            let Some(unusual) = unusual.filter(|_| judged) else { continue };
            if unusual.begins {
                let [usual_low, usual_high] = unusual.usual.map(|end| scale.back(end));
                let second = Second(second);
                let series = name.clone();
                let side = unusual.side;
                self.alarms.push(Alarm {
                    second,
                    until: second,
                    series,
                    side,
                    value,
                    usual_low,
                    usual_high,
                });
                open = true;
            } else if let Some(alarm) = self.alarms.last_mut().filter(|_| open) {
                alarm.until = Second(second);
            }
        }
        self.values += points.len();
    }

    pub(super) fn text(&self) -> String {
        let mut text = String::new();
        for alarm in &self.alarms {
            let side = if alarm.side == Side::High { "high" } else { "low" };
            let lasts = if alarm.until > alarm.second {
                format!(" for {}", alarm.second.until(alarm.until))
            } else {
                String::new()
            };
            text += &paragraph(&format!(
                "{}: {} is unusually {side}{lasts}",
                alarm.second.text(),
                alarm.series
            ));
            let [value, low, high] = [alarm.value, alarm.usual_low, alarm.usual_high].map(number);
            text += &detail(&format!("{value}; usually {low} to {high}"));
        }
        text += &paragraph(&format!(
            "{} in {} of {} series; {:.1} weeks judged.",
            count(self.alarms.len(), "unusual period"),
            count(self.values, "value"),
            self.series,
            self.weeks
        ));
        if let Some(Score { anomalies, found, false_alarms }) = self.score {
            text += &format!(
                "Known anomalies: {found} of {anomalies} found, with {}.\n",
                count(false_alarms, "false alarm")
            );
        }
        text
    }
}
