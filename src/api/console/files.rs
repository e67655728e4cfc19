//! Serves the console's files. They hold no data, so they need no login.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};

use crate::ApiState;
use crate::extract::Named;
use crate::problem::{Problem, ProblemKind};

const PAGE: &str = "index.html";

/// One file of the console.
#[derive(Clone, Copy, Debug)]
pub struct ConsoleFile {
    pub text: &'static str,
    /// The value of the header `ETag`.
    pub tag: &'static str,
}

/// `GET /`.
pub(crate) async fn page(
    State(state): State<Arc<ApiState>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    answer(&headers, "text/html; charset=utf-8", state.backend.console_file(PAGE))
}

/// `GET /console/{file}`.
pub(crate) async fn file(
    State(state): State<Arc<ApiState>>,
    Named(name): Named,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let kind = match name.rsplit('.').next() {
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("txt") => "text/plain; charset=utf-8",
        _ => "text/javascript; charset=utf-8",
    };
    answer(&headers, kind, state.backend.console_file(&name).filter(|_| name != PAGE))
}

fn answer(
    request: &HeaderMap,
    kind: &'static str,
    file: Option<ConsoleFile>,
) -> Result<Response, Problem> {
    let ConsoleFile { text, tag } = file.ok_or_else(|| {
        Problem::new(ProblemKind::NotFound, "the console has no such file", "reload the page")
    })?;
    let caching = [(header::ETAG, tag), (header::CACHE_CONTROL, "no-cache")];
    if request.get(header::IF_NONE_MATCH).is_some_and(|known| known == tag) {
        return Ok((StatusCode::NOT_MODIFIED, caching).into_response());
    }
    Ok((caching, [(header::CONTENT_TYPE, kind)], text).into_response())
}
