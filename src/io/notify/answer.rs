//! Classifies a webhook's response: delivered, permanently refused, or to be retried (RFC 9110,
//! 15).

use std::time::{Duration, SystemTime};

use biplane_model::Url;
use biplane_net::headers::RequestHeaders;
use hyper::StatusCode;
use hyper::header::{HeaderMap, LOCATION, RETRY_AFTER};
use hyper::http::response::Parts;

use super::reply::{Expected, Reply};
use super::{limits, short};

/// The reason why delivery was not confirmed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DeliveryError {
    /// The receiver refuses this message permanently, so a retry is useless.
    #[error("{0}")]
    Refused(String),
    /// The receiver responds, but cannot accept the message at present.
    #[error("{why}")]
    Busy {
        why: String,
        /// The delay that the receiver requests before a retry, if any.
        after: Option<Duration>,
    },
    /// The receiver was not reached, or the outcome is unknown.
    #[error("{0}")]
    Failed(String),
}

impl From<String> for DeliveryError {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

impl DeliveryError {
    pub(super) fn shortened(self) -> Self {
        match self {
            Self::Refused(why) => Self::Refused(short(why)),
            Self::Busy { why, after } => Self::Busy { why: short(why), after },
            Self::Failed(why) => Self::Failed(short(why)),
        }
    }
}

/// Classifies a response. `said` is the start of its body. The secrets of `sent` are redacted from
/// the error, which every reader of the alarms can see.
pub(super) fn judge(
    head: &Parts,
    body: &str,
    address: &Url,
    sent: &RequestHeaders,
) -> Result<(), DeliveryError> {
    let status = head.status;
    if status.is_success() {
        return Ok(());
    }
    let words = quoted(body, sent);
    let host = address.authority();
    let why = format!("{host} answers with status {}{words}", status.as_u16());
    if status.is_redirection() {
        return Err(DeliveryError::Failed(match moved_to(&head.headers, address, sent) {
            Some(to) => format!(
                "{host} has moved to {to} (status {}): write that address as its `webhook`",
                status.as_u16()
            ),
            None => why,
        }));
    }
    let passes =
        [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_EARLY, StatusCode::TOO_MANY_REQUESTS];
    if status.is_client_error() && !passes.contains(&status) {
        return Err(DeliveryError::Refused(why));
    }
    Err(DeliveryError::Busy { why, after: retry_after(&head.headers, SystemTime::now()) })
}

/// Classifies the response of a chat service, whose body can overrule its status. `whole` is false
/// if the end of the body did not arrive.
pub(super) fn judge_chat(
    expected: Expected,
    head: &Parts,
    body: &str,
    whole: bool,
    address: &Url,
    sent: &RequestHeaders,
) -> Result<(), DeliveryError> {
    let (host, service) = (address.authority(), expected.service.name());
    // The controller never skips a message to a chat that has asked for a pause.
    let pause = || retry_after(&head.headers, SystemTime::now()).or(Some(limits::CHAT_PAUSE));
    match (expected.read(body, whole), judge(head, body, address, sent)) {
        (Reply::Busy(words), _) => {
            let why = format!("{host} asks to send later{}", quoted(&words, sent));
            Err(DeliveryError::Busy { why, after: pause() })
        }
        (_, Err(DeliveryError::Busy { why, .. }))
            if head.status == StatusCode::TOO_MANY_REQUESTS =>
        {
            Err(DeliveryError::Busy { why, after: pause() })
        }
        (_, Err(error)) => Err(error),
        (Reply::Accepted, Ok(())) => Ok(()),
        (Reply::Refused(words), Ok(())) => Err(DeliveryError::Refused(format!(
            "{host} refuses the message{}",
            quoted(&words, sent)
        ))),
        (Reply::Foreign, Ok(())) => Err(DeliveryError::Failed(format!(
            "{host} answers with status {}, but without a code of {service}{}",
            head.status.as_u16(),
            quoted(body, sent)
        ))),
    }
}

/// Returns a colon and the receiver's words on one line, without secrets. Empty if it said nothing.
fn quoted(body: &str, sent: &RequestHeaders) -> String {
    // The ellipsis lets `hide` find a secret that the size limit has cut.
    let cut = if body.len() >= limits::ANSWER_BYTES { "…" } else { "" };
    let words = sent.hide(format!("{body}{cut}")).split_whitespace().collect::<Vec<_>>().join(" ");
    if words.is_empty() { words } else { format!(": {words}") }
}

/// Returns the target of a redirect without its query and fragment, which may be secret.
fn moved_to(fields: &HeaderMap, address: &Url, sent: &RequestHeaders) -> Option<String> {
    let to = fields.get(LOCATION)?.to_str().ok()?;
    let to = to.split(['?', '#']).next().filter(|to| !to.is_empty())?;
    let scheme = if address.tls { "https" } else { "http" };
    let whole = match to.strip_prefix("//") {
        Some(rest) => format!("{scheme}://{rest}"),
        None if to.contains("://") => to.to_owned(),
        None => format!("{scheme}://{}/{}", address.authority(), to.trim_start_matches('/')),
    };
    Some(sent.hide(whole).chars().take(limits::MOVED_CHARS).collect())
}

/// Parses `Retry-After`, which is seconds or a date (RFC 9110, 10.2.3).
fn retry_after(fields: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = fields.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(Duration::from_secs(text.parse().unwrap_or(u64::MAX)));
    }
    let at = httpdate::parse_http_date(text).ok()?;
    Some(at.duration_since(now).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use biplane_kernel::ledger::{Chat, ChatService, Format};
    use hyper::Response;

    use super::*;

    #[expect(clippy::unwrap_in_result, reason = "invalid test input should panic")]
    fn judged(status: u16, fields: &[(&str, &str)], output: &str) -> Result<(), DeliveryError> {
        let mut answer = Response::builder().status(status);
        for (name, value) in fields {
            answer = answer.header(*name, *value);
        }
        let (head, ()) = answer.body(()).unwrap().into_parts();
        judge(
            &head,
            output,
            &Url::parse("http://hook.test:81/x").unwrap(),
            &RequestHeaders::default(),
        )
    }

    #[test]
    fn client_errors_are_permanent_and_transient_errors_are_retried() {
        for status in [400, 401, 403, 404, 410, 413, 415, 422, 499] {
            let why = judged(status, &[], "no_text\r\n").unwrap_err();
            assert!(
                matches!(&why, DeliveryError::Refused(why) if why.ends_with(": no_text")),
                "{why}"
            );
        }
        for status in [408, 425, 429, 500, 502, 503, 504] {
            let busy = judged(status, &[], "").unwrap_err();
            assert!(matches!(busy, DeliveryError::Busy { after: None, .. }), "{status}");
        }
        assert_eq!(judged(204, &[], ""), Ok(()));
    }

    #[test]
    fn retry_after_is_parsed_as_seconds_or_date() {
        let after = |text| match judged(429, &[("retry-after", text)], "") {
            Err(DeliveryError::Busy { after, .. }) => after,
            other => panic!("{other:?}"),
        };
        assert_eq!(after("5"), Some(Duration::from_secs(5)));
        assert_eq!(after("99999999999999999999999"), Some(Duration::from_secs(u64::MAX)));
        assert_eq!(after("Sun, 06 Nov 1994 08:49:37 GMT"), Some(Duration::ZERO));
        let soon = httpdate::fmt_http_date(SystemTime::now() + Duration::from_secs(90));
        let soon = after(&soon).unwrap();
        assert!((80..=90).contains(&soon.as_secs()), "{soon:?}");
        for none in ["", "soon", "-5", "5.5"] {
            assert_eq!(after(none), None, "{none}");
        }
    }

    #[test]
    fn chat_rate_limit_asks_for_a_pause_whatever_the_status() {
        let chat = Chat { service: ChatService::Feishu, at_vendor: true };
        let address = Url::parse("http://hook.test/").unwrap();
        let judged = |status: u16, output: &str| {
            let (head, ()) = Response::builder().status(status).body(()).unwrap().into_parts();
            let expected = Expected::of(chat, &Format::Feishu);
            judge_chat(expected, &head, output, true, &address, &RequestHeaders::default())
        };
        for (status, output) in [(200, r#"{"code":11232}"#), (400, r#"{"code":11232}"#), (429, "")]
        {
            let error = judged(status, output);
            assert!(matches!(error, Err(DeliveryError::Busy { after: Some(_), .. })), "{error:?}");
        }
        assert!(matches!(judged(200, r#"{"code":1}"#), Err(DeliveryError::Refused(_))));
        assert!(matches!(judged(502, r#"{"code":0}"#), Err(DeliveryError::Busy { .. })));
        assert!(matches!(judged(200, "<html>"), Err(DeliveryError::Failed(_))));
    }

    #[test]
    fn redirect_error_names_new_address() {
        let moved = |to: &str| judged(308, &[("location", to)], "").unwrap_err().to_string();
        for (to, shown) in [
            ("/new?token=x", "hook.test:81 has moved to http://hook.test:81/new ("),
            ("https://other.test/a", "moved to https://other.test/a ("),
            ("//other.test/a", "moved to http://other.test/a ("),
        ] {
            assert!(moved(to).contains(shown), "{}", moved(to));
        }
        // A long address is truncated.
        let shown = |chars: usize| {
            let to = format!("http://{}", "x".repeat(chars - "http://".len()));
            moved(&to).matches('x').count() + "http://".len()
        };
        assert_eq!(shown(limits::MOVED_CHARS), limits::MOVED_CHARS);
        assert_eq!(shown(limits::MOVED_CHARS + 1), limits::MOVED_CHARS);
        assert!(judged(302, &[], "").unwrap_err().to_string().contains("status 302"));
    }
}
