//! Writes a scenario as text that parses back to the same run.

use super::words::{controller_word, time};
use super::{Scenario, settings, verb};

/// Returns the whole file, with `remarks` as leading comments.
pub(super) fn write(scenario: &Scenario, remarks: &[String]) -> String {
    let mut lines: Vec<String> = remarks.iter().map(|remark| remark_line(remark)).collect();
    lines.push(format!("seed {}", scenario.params.seed));
    lines.extend(settings::write(&scenario.params));
    for (at, action) in &scenario.actions {
        lines.push(format!("at {} {}", time(*at), verb::write(action)));
    }
    lines.extend(scenario.on_lines().iter().map(ToString::to_string));
    lines.push(format!("run {}", time(scenario.length)));
    lines.extend(scenario.expectations.iter().map(|(_, expectation)| expectation.to_string()));
    if scenario.promises {
        lines.push("must keep every promise".to_owned());
    }
    if let Some(core) = &scenario.rest {
        let controllers: Vec<&str> = core.iter().map(|place| controller_word(*place)).collect();
        lines.push(format!("must rest {}", controllers.join(" ")));
    }
    lines.join("\n") + "\n"
}

/// Formats a remark as a single comment line, even if it contains control characters.
fn remark_line(remark: &str) -> String {
    let plain: String = remark.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    format!("# {plain}")
}
