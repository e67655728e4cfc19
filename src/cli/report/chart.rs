//! Draws a group's chart around an event for the HTML reports. They contain no script, so this is a
//! still picture of the data that the console shows.

use std::fmt::Write as _;

use biplane_api::{Chart, ChartHealth, ChartSeries, ChartValues, MarkKind, Period};
use biplane_model::WallTime;

use super::incident::format_utc;
use crate::block_on;
use crate::client::reach::Reach;
use crate::output::page::text;

/// The milliseconds that the chart shows before and after the event.
const AROUND_MS: u64 = 120_000;
/// The size of the picture's parts, in SVG units.
const WIDTH: f64 = 900.0;
const LABELS: f64 = 70.0;
const PANEL: f64 = 80.0;
const ROW: f64 = 20.0;

/// One quantity over time.
struct Panel {
    title: &'static str,
    value: fn(&ChartValues, usize) -> Option<f64>,
}

const RATE: Panel = Panel {
    title: "Requests a second",
    value: |values, step| values.per_second.get(step).copied().map(f64::from),
};
const FAILED: Panel = Panel {
    title: "Failed, in %",
    value: |values, step| {
        let all = values.requests.get(step).filter(|all| **all > 0)?;
        Some(100.0 * f64::from(*values.failed.get(step)?) / f64::from(*all))
    },
};
const MEDIAN: Panel = Panel {
    title: "Median response time, in ms",
    value: |values, step| Some(f64::from((*values.median_us.get(step)?)?) / 1000.0),
};

/// Returns the section with the chart of an event. `ended` is `None` if the event is not over. The
/// section is empty if the controller has no chart of the group.
pub(crate) fn around(
    reach: &Reach,
    group: &str,
    began: WallTime,
    ended: Option<WallTime>,
) -> String {
    let until = ended.map(|ended| format!("&until={}", ended.0 + AROUND_MS)).unwrap_or_default();
    let path =
        format!("/v1/groups/{group}/chart?from={}{until}", began.0.saturating_sub(AROUND_MS));
    let chart = block_on(reach.show::<Chart>(&path)).ok().and_then(Result::ok);
    chart.map(|chart| section(&chart)).unwrap_or_default()
}

fn section(chart: &Chart) -> String {
    let Chart { period, recorded, .. } = chart;
    let controller = chart.controller.as_ref().map(|it| text(it.as_str())).unwrap_or_default();
    let heading = "<h2>Traffic and health</h2>\n";
    let has = format!("Controller {controller} has data since {}", format_utc(recorded.since));
    if recorded.since >= period.until {
        return format!("{heading}<p>This is too old for a chart. {has}.</p>\n");
    }
    let (series, panels, source) = match recorded.gateways.as_ref().filter(|it| !it.at.is_empty()) {
        Some(series) => (Some(series), &[RATE, FAILED, MEDIAN][..], "the gateways"),
        None => (recorded.checks.as_ref(), &[FAILED, MEDIAN][..], "health checks, not from users"),
    };
    let mut picture = Picture { chart, svg: String::new(), top: ROW };
    picture.health();
    if let Some(series) = series {
        panels.iter().for_each(|panel| picture.panel(series, panel));
    }
    picture.marks_and_times();
    let key =
        chart.planes.iter().zip(["solid", "dashed"]).map(|(it, line)| format!("{it} is {line}"));
    format!(
        "{heading}<svg viewBox=\"0 0 {WIDTH} {}\" role=\"img\" aria-label=\"Traffic and health\">\n\
         {}</svg>\n<p>The line of {}. The values come from {source}. {has}; a gap has none.</p>\n",
        picture.top + ROW,
        picture.svg,
        key.collect::<Vec<_>>().join(", that of "),
    )
}

/// A picture that grows downwards. It holds only names of planes and numbers, which need no
/// escaping.
struct Picture<'a> {
    chart: &'a Chart,
    svg: String,
    /// The top of the next part.
    top: f64,
}

impl Picture<'_> {
    fn x(&self, at: WallTime) -> f64 {
        let Period { from, until } = self.chart.period;
        let share = at.0.saturating_sub(from.0) as f64 / until.0.saturating_sub(from.0) as f64;
        LABELS + share.min(1.0) * (WIDTH - LABELS)
    }

    fn label(&mut self, x: f64, y: f64, anchor: &str, words: &str) {
        let place = format!("x=\"{x:.0}\" y=\"{y:.0}\" text-anchor=\"{anchor}\"");
        let _ = writeln!(self.svg, "<text {place}>{words}</text>");
    }

    fn health(&mut self) {
        let chart = self.chart;
        for plane in &chart.planes {
            self.label(LABELS - 8.0, self.top + 11.0, "end", plane.as_str());
            for known in chart.recorded.health.get(plane).into_iter().flatten() {
                let (class, y, height) = match known.health {
                    ChartHealth::Up => ("succeeded", self.top + 5.0, 4),
                    ChartHealth::Down | ChartHealth::UsersFail => ("failed", self.top, 14),
                    _ => ("open", self.top + 3.0, 8),
                };
                let x = self.x(known.period.from);
                let width = (self.x(known.period.until) - x).max(1.0);
                let place =
                    format!("x=\"{x:.1}\" y=\"{y}\" width=\"{width:.1}\" height=\"{height}\"");
                let _ = writeln!(self.svg, "<rect class=\"{class}\" {place}/>");
            }
            self.top += ROW;
        }
    }

    fn panel(&mut self, series: &ChartSeries, panel: &Panel) {
        let planes = self.chart.planes.iter().filter_map(|plane| series.planes.get(plane));
        let values = |plane| (0..series.at.len()).map(|step| (panel.value)(plane, step)).collect();
        let lines: Vec<Vec<Option<f64>>> = planes.map(values).collect();
        let most = lines.iter().flatten().flatten().copied().fold(1.0, f64::max).ceil();
        let bottom = self.top + 1.5 * ROW + PANEL;
        self.label(LABELS, self.top + ROW, "start", panel.title);
        self.label(LABELS - 8.0, bottom - PANEL + 4.0, "end", &most.to_string());
        self.label(LABELS - 8.0, bottom + 4.0, "end", "0");
        let axes = format!("M{LABELS} {bottom}H{WIDTH}M{LABELS} {}H{WIDTH}", bottom - PANEL);
        let _ = writeln!(self.svg, "<path class=\"base\" d=\"{axes}\"/>");
        // Health checks may be rarer than steps, which is no gap.
        let longest = series.step_ms + series.every_ms * 3 / 2;
        for (class, line) in ["first", "second"].into_iter().zip(lines) {
            let mut path = String::new();
            let mut previous: Option<WallTime> = None;
            for (at, value) in series.at.iter().zip(line) {
                let Some(value) = value else { continue };
                let gap = |it: WallTime| at.0.saturating_sub(it.0) > longest;
                let pen = if previous.replace(*at).is_none_or(gap) { 'M' } else { 'L' };
                let x = self.x(WallTime(at.0 + series.step_ms / 2));
                // `h0` makes a value between two gaps a dot.
                let _ = write!(path, "{pen}{x:.1} {:.1}h0", bottom - value / most * PANEL);
            }
            let _ = writeln!(self.svg, "<path class=\"line {class}\" d=\"{path}\"/>");
        }
        self.top = bottom + ROW / 2.0;
    }

    fn marks_and_times(&mut self) {
        let chart = self.chart;
        for mark in chart.marks.iter().filter(|mark| mark.kind != MarkKind::Drill) {
            let x = self.x(mark.at);
            let _ = writeln!(self.svg, "<path class=\"mark\" d=\"M{x:.1} 15V{}\"/>", self.top);
            self.label(x, 11.0, "middle", &format!("to {}", mark.to));
        }
        self.label(LABELS, self.top + 12.0, "start", &format_utc(chart.period.from));
        self.label(WIDTH, self.top + 12.0, "end", &format_utc(chart.period.until));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn chart(since: u64) -> Chart {
        let values = json!({
            "requests": [5, 5, 5], "failed": [0, 0, 5], "per_second": [], "median_us": [900, 900, null],
            "p99_us": [900, 900, null],
        });
        let checks = json!({ "step_ms": 5000, "every_ms": 1000, "at": [0, 5000, 20000], "planes": { "east": values } });
        let chart = json!({
            "group": "shop", "controller": "a", "planes": ["east", "west"], "from": 0, "until": 83_000,
            "since": since, "checks": checks, "over_limit": false, "health": {}, "marks": [],
        });
        serde_json::from_value(chart).unwrap()
    }

    #[test]
    fn line_is_broken_where_nothing_was_measured() {
        let section = section(&chart(0));
        assert!(section.contains("d=\"M95.0 170.0h0L145.0 170.0h0M295.0 90.0h0\""), "{section}");
        assert!(section.contains("not from users") && !section.contains("Requests a second"));
    }

    #[test]
    fn event_before_the_recorded_time_has_no_picture() {
        let section = section(&chart(90_000));
        assert!(section.contains("too old for a chart") && !section.contains("<svg"), "{section}");
    }
}
