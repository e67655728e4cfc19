//! The console's files, embedded in the binary. They hold no data, so they need no login.

use std::sync::LazyLock;

use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use biplane_kernel::domain::bits::hex;
use sha2::{Digest as _, Sha256};

use crate::api::extract::Named;
use crate::api::problem::{Problem, ProblemKind};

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
    "practice.js" "ready.js" "settings.js" "sso.js" "style.css" "switchover.js" "wall.js"
    "headline.js" "icons.js" "site.js" "states.js"
);

/// One ETag for all files, so that browsers reload all of them after an upgrade.
static TAG: LazyLock<String> = LazyLock::new(|| {
    let texts = FILES.iter().map(|(_, text)| *text).chain([PAGE]);
    let hash = texts.fold(Sha256::new(), Sha256::chain_update).finalize();
    format!("\"{}\"", hex(&hash[..12]))
});

/// `GET /`.
pub(in crate::api) async fn page(headers: HeaderMap) -> Response {
    answer(&headers, "text/html; charset=utf-8", PAGE)
}

/// `GET /console/{file}`.
pub(in crate::api) async fn file(
    Named(name): Named,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (name, text) = FILES.iter().find(|(known, _)| *known == name).ok_or_else(|| {
        Problem::new(ProblemKind::NotFound, "the console has no such file", "reload the page")
    })?;
    let kind = match name.rsplit('.').next() {
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("txt") => "text/plain; charset=utf-8",
        _ => "text/javascript; charset=utf-8",
    };
    Ok(answer(&headers, kind, text))
}

fn answer(request: &HeaderMap, kind: &'static str, text: &'static str) -> Response {
    let caching = [(header::ETAG, TAG.as_str()), (header::CACHE_CONTROL, "no-cache")];
    if request.get(header::IF_NONE_MATCH).is_some_and(|known| *known == *TAG) {
        return (StatusCode::NOT_MODIFIED, caching).into_response();
    }
    (caching, [(header::CONTENT_TYPE, kind)], text).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_of_the_page_is_embedded_and_preloaded() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/api/console/page");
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
