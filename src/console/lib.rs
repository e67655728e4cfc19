//! The web console's page, embedded in the program. The API serves these files, and the page uses
//! only the API.

use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};

macro_rules! files {
    ($($name:literal)*) => { &[$(($name, include_str!(concat!("page/", $name)))),*] };
}

const PAGE: &str = include_str!("page/index.html");
const FILES: &[(&str, &str)] = files!(
    "actions.js" "api.js" "audit.js" "cluster.js"
    "chart.css" "chart.js" "chart-data.js" "chart-plot.js"
    "uplot.css" "uplot.js" "uplot-license.txt"
    "compare.js" "confirm.js" "database.js" "dom.js" "format.js" "group.js" "history.js"
    "icon.svg" "live.js" "login.js" "main.js" "now.js" "outage.js" "parts.js"
    "picture.css" "picture.js"
    "practice.js" "ready.js" "settings.js" "sso.js" "style.css" "switchover.js" "users.js"
    "wall.js"
    "headline.js" "icons.js" "site.js" "standby.js" "states.js"
    "advanced.js" "alarms.js" "impact.js" "incident.js" "milestones.js"
);

/// One ETag for all files, so that browsers reload all of them after an upgrade.
pub static TAG: LazyLock<String> = LazyLock::new(|| {
    let texts = FILES.iter().map(|(_, text)| *text).chain([PAGE]);
    let hash = texts.fold(Sha256::new(), Sha256::chain_update).finalize();
    format!("\"{}\"", hex::encode(&hash[..12]))
});

/// Returns the text of a file in `page/`.
pub fn file(name: &str) -> Option<&'static str> {
    let mut files = FILES.iter().copied().chain([("index.html", PAGE)]);
    files.find(|(known, _)| *known == name).map(|(_, text)| text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_of_the_page_is_embedded_and_preloaded() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/page");
        for entry in std::fs::read_dir(folder).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            let embedded = FILES.iter().any(|(known, _)| *known == name);
            let named = PAGE.contains(&format!("\"/console/{name}\""));
            assert!(name == "index.html" || (embedded && named), "{name}");
        }
    }

    #[test]
    fn scripts_have_short_lines_and_use_no_html_apis() {
        // uPlot is a library, and is kept as its authors have published it.
        let own = FILES.iter().filter(|(name, _)| !name.starts_with("uplot"));
        for line in own.flat_map(|(_, text)| text.lines()) {
            assert!(line.chars().count() <= 140, "too long: {line}");
            assert!(!line.contains("HTML"), "text must stay text: {line}");
        }
    }
}
