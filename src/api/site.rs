//! Protection against cross-site request forgery.
//!
//! A browser automatically adds a client certificate or the console's cookie to every request, even
//! to one made by another site's page. It never adds a bearer token, so a request with one is
//! deliberate.

use axum::http::{HeaderMap, HeaderName, Method, header};

use super::problem::{Problem, ProblemKind};

/// The Fetch Metadata header that relates the requesting page to the target. Pages cannot set it.
pub(super) const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Rejects a request that changes something, has no bearer token, and was made by a page of another
/// site. Programs other than browsers send neither `Sec-Fetch-Site` nor `Origin`, and pass.
///
/// # Errors
/// 403, with the site that the browser named.
pub(super) fn refuse_foreign(method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
    let reads = matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
    if reads || headers.contains_key(header::AUTHORIZATION) {
        return Ok(());
    }
    let foreign = if headers.contains_key(&FETCH_SITE) {
        first_bad_value(headers, &FETCH_SITE, |site| site == "same-origin")
    } else {
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
        first_bad_value(headers, &header::ORIGIN, |origin| {
            // The API is served only over TLS.
            origin
                .strip_prefix("https://")
                .zip(host)
                .is_some_and(|(a, b)| a.eq_ignore_ascii_case(b))
        })
    };
    let Some(foreign) = foreign else { return Ok(()) };
    Err(Problem::new(
        ProblemKind::Forbidden,
        format!("a web page of another site made this request ({foreign}); nothing was changed"),
        "send `Authorization: Bearer TOKEN`, or make the request from a page of this address",
    ))
}

/// Returns the first value of a header that is not `good`, formatted for a message.
fn first_bad_value(
    headers: &HeaderMap,
    name: &HeaderName,
    good: impl Fn(&str) -> bool,
) -> Option<String> {
    let bad = headers.get_all(name).iter().find(|value| !value.to_str().is_ok_and(&good))?;
    let shown: String = String::from_utf8_lossy(bad.as_bytes()).chars().take(100).collect();
    Some(format!("{name}: {shown}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the status of a request with these headers, if it is rejected.
    fn refused(method: &Method, lines: &[(&str, &str)]) -> Option<u16> {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, "127.0.0.1:7401".parse().expect("a value"));
        for (name, value) in lines {
            let name: HeaderName = name.parse().expect("a name");
            headers.append(name, value.parse().expect("a value"));
        }
        refuse_foreign(method, &headers).err().map(|problem| problem.status)
    }

    #[test]
    fn cross_site_writes_are_rejected_and_reads_pass() {
        for foreign in [
            &[("sec-fetch-site", "cross-site")][..],
            &[("sec-fetch-site", "same-site"), ("origin", "https://127.0.0.1:7401")],
            &[("sec-fetch-site", "none")],
            &[("sec-fetch-site", "same-origin"), ("sec-fetch-site", "cross-site")],
            &[("origin", "https://elsewhere.example")],
            &[("origin", "https://127.0.0.1:7402")],
            &[("origin", "http://127.0.0.1:7401")],
            &[("origin", "null")],
            &[("origin", "")],
        ] {
            assert_eq!(refused(&Method::POST, foreign), Some(403), "{foreign:?}");
            assert_eq!(refused(&Method::DELETE, foreign), Some(403), "{foreign:?}");
            assert_eq!(refused(&Method::GET, foreign), None, "{foreign:?} reads");
        }
    }

    #[test]
    fn same_origin_pages_non_browsers_and_bearer_tokens_pass() {
        for own in [
            &[][..],
            &[("sec-fetch-site", "same-origin"), ("origin", "https://a.test")],
            &[("origin", "https://127.0.0.1:7401")],
            &[("sec-fetch-site", "cross-site"), ("authorization", "Bearer x")],
        ] {
            assert_eq!(refused(&Method::POST, own), None, "{own:?}");
        }
    }
}
