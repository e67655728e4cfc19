//! Builds self-contained HTML pages, which can be archived or read without access to the cluster.

use crate::output::render::printable;

const STYLE: &str = include_str!("page.css");

/// Returns a complete HTML document. `title` is escaped; `body` must already be markup.
pub(crate) fn page(title: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>{}</title>\n\
         <style>\n{STYLE}</style>\n</head>\n<body>\n{body}\
         <footer>Created by biplane {} from the cluster's log. Times are in cluster time.</footer>\n</body>\n</html>\n",
        text(title),
        env!("CARGO_PKG_VERSION")
    )
}

/// Escapes a text for HTML.
pub(crate) fn text(words: &str) -> String {
    let words = printable(words);
    words.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
