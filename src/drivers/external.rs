//! Targets implemented by a user's program or webhook. Both receive the same JSON, and exit codes
//! and HTTP statuses map to the same results.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use biplane_kernel::driver::{ConfigVersion, Failure, Observed, Stamp, Wanted, detail};
use biplane_model::{Epoch, whole_ms};
use biplane_net::headers::RequestHeaders;
use biplane_net::signature::signature;
use hyper::Method;
use serde::Deserialize;
use serde_json::json;

use super::http::{Call, Http};
use super::interface::{Reply, Target};
use super::settings::Transport;
use super::{command, disk};

/// Minimum length of a webhook's secret.
const SECRET_BYTES: usize = 16;

/// A target behind a program or a webhook.
#[derive(Debug)]
pub(super) struct External {
    pub(super) name: String,
    pub(super) transport: Transport,
    /// Whether the driver stores the epoch, because the program or webhook does not.
    pub(super) epoch_on_disk: bool,
    pub(super) http: Http,
    pub(super) timeout: Duration,
}

/// The response to `observe`, the call that asks what the target currently serves.
#[derive(Debug, Deserialize)]
struct ObserveResponse {
    epoch: Option<Epoch>,
    owner: Option<String>,
    group: Option<String>,
    config: Option<String>,
    plane: Option<String>,
    routes: Option<BTreeMap<String, u64>>,
}

/// The output of a successful call.
#[derive(Debug, Default)]
struct Output {
    text: String,
    /// The secrets of the request, which the text may quote.
    sent: RequestHeaders,
}

impl External {
    /// Makes one call, and returns the output of a successful one.
    async fn call(
        &self,
        action: &str,
        wanted: &Wanted,
        expected: Option<Epoch>,
    ) -> Result<Output, Failure> {
        let body = json!({
            "version": 1,
            "action": action,
            "target": self.name,
            "owner": wanted.owner,
            "group": wanted.group,
            "route": wanted.route,
            "expected": expected,
            "epoch": wanted.epoch,
            "config": wanted.config().to_string(),
            "plane": wanted.plane,
            "routes": wanted.weights,
            "upstream": wanted.upstream,
            "exclusive": wanted.exclusive,
            "deadline_ms": whole_ms(self.timeout),
        });
        let body = format!("{body}\n");
        match &self.transport {
            Transport::Program(words) => {
                let words = [&words[..], &[action.to_owned()]].concat();
                let ended = command::run(&words, body.as_bytes()).await?;
                match ended.status.code() {
                    Some(0) => Ok(Output { text: ended.output, ..Output::default() }),
                    Some(10) => Err(Failure::Newer),
                    Some(11) => Err(Failure::Foreign(ended.summary())),
                    Some(12) => Err(Failure::Denied(ended.summary())),
                    Some(13) => Err(Failure::Busy(ended.summary(), None)),
                    Some(14) => Err(Failure::Invalid(ended.summary())),
                    _ => Err(Failure::Unknown(ended.summary())),
                }
            }
            Transport::Webhook { url, secret: file, .. } => {
                let secret = disk::read_setting(file, "secret")?;
                let secret = secret.trim().as_bytes();
                if secret.len() < SECRET_BYTES {
                    let file = file.display();
                    let text = format!("{file} (`secret`) has fewer than {SECRET_BYTES} bytes");
                    return Err(Failure::Denied(text));
                }
                let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
                let headers = [
                    ("content-type", "application/json".to_owned()),
                    ("biplane-signature", signature(secret, now, body.as_bytes())),
                ];
                let call = Call {
                    method: Method::POST,
                    target: &url.path,
                    headers: &headers,
                    body,
                    secret: None,
                };
                let answer = self.http.send(url, call).await?;
                if answer.status.is_success() {
                    return Ok(Output { text: answer.body, sent: answer.sent });
                }
                Err(match answer.failure(&url.authority(), &answer.body) {
                    Failure::Invalid(text) if answer.status == 423 => Failure::Foreign(text),
                    failure => failure,
                })
            }
        }
    }
}

/// Parses the response to `observe`. `stores_epoch` is true if the program or webhook is
/// responsible for the stamp.
fn parse_observed(
    answer: &Output,
    wanted: &Wanted,
    stores_epoch: bool,
) -> Result<Observed, Failure> {
    let object: Result<serde_json::Map<_, _>, _> = serde_json::from_str(&answer.text);
    let shown = object.and_then(|object| serde_json::from_value::<ObserveResponse>(object.into()));
    let shown = shown.map_err(|error| {
        let error = detail(&answer.sent.hide(error.to_string()));
        Failure::Invalid(format!(
            "the answer to `observe` is not the expected JSON object: {error}"
        ))
    })?;
    let stamp = shown.epoch.filter(|_| stores_epoch).map(|epoch| Stamp {
        owner: shown.owner.unwrap_or_else(|| wanted.owner.clone()),
        group: shown.group.unwrap_or_else(|| wanted.group.to_string()),
        epoch,
        config: shown.config.as_deref().and_then(ConfigVersion::parse),
    });
    let matches = match shown.routes {
        Some(routes) => {
            let found = routes.iter().filter(|(_, weight)| **weight > 0);
            let found = found.map(|(plane, weight)| (plane.as_str(), *weight));
            found.eq(wanted.serving().map(|(plane, weight)| (plane.as_str(), weight.into())))
        }
        None => shown.plane.as_deref() == Some(wanted.plane.as_str()),
    };
    Ok(Observed { stamp, matches, ..Observed::default() })
}

impl Target for External {
    fn observe<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, Observed> {
        Box::pin(async {
            parse_observed(&self.call("observe", wanted, None).await?, wanted, !self.epoch_on_disk)
        })
    }

    fn apply<'a>(&'a self, wanted: &'a Wanted, expected: &'a Observed) -> Reply<'a, ()> {
        let expected = expected.stamp.as_ref().map(|stamp| stamp.epoch);
        Box::pin(async move { self.call("apply", wanted, expected).await.map(drop) })
    }

    fn check<'a>(&'a self, wanted: &'a Wanted) -> Reply<'a, ()> {
        Box::pin(async { self.call("check", wanted, None).await.map(drop) })
    }
}

#[cfg(test)]
mod tests {
    use biplane_net::names::Names;
    use biplane_net::outbound::Outbound;

    use super::super::interface::tests::wanted;
    use super::*;

    fn output(text: &str) -> Output {
        Output { text: text.to_owned(), ..Output::default() }
    }

    #[test]
    fn unexpected_answer_is_quoted_without_the_secrets_of_the_request() {
        let mut answer = output(r#"{"routes": "no handler for /hook?key=url-key-1"}"#);
        answer.sent.add_secret("url-key-1");
        let failure = parse_observed(&answer, &wanted(1, "east", 0), true).unwrap_err();
        assert!(format!("{failure:?}").contains("/hook?key=***"), "{failure:?}");
    }

    #[test]
    fn observe_compares_weights_if_present_or_else_plane() {
        for (answer, share, matches) in [
            (r#"{"plane": "east"}"#, 25, true),
            (r#"{"plane": "west"}"#, 0, false),
            (r#"{"routes": {"east": 100}}"#, 0, true),
            (r#"{"routes": {"east": 75, "west": 25}}"#, 25, true),
            (r#"{"plane": "east", "routes": {"east": 100, "west": 0}}"#, 25, false),
            ("{}", 0, false),
        ] {
            let seen = parse_observed(&output(answer), &wanted(1, "east", share), true).unwrap();
            assert_eq!(seen.matches, matches, "{answer}");
        }
        for wrong in ["", "ok", "[]", r#"{"epoch": 7}"#, r#"{"routes": {"east": -1}}"#] {
            let seen = parse_observed(&output(wrong), &wanted(1, "east", 0), true);
            assert!(matches!(seen, Err(Failure::Invalid(_))), "{wrong}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn exit_codes_map_to_failure_kinds() {
        let results = ["newer", "foreign", "denied", "busy", "invalid", "unknown"];
        for (code, result) in (10..).zip(results) {
            let script = format!("echo $0 is wrong >&2; exit {code}");
            let timeout = Duration::from_secs(60);
            let external = External {
                name: "x".to_owned(),
                transport: Transport::Program(["/bin/sh", "-c", &script].map(str::to_owned).into()),
                epoch_on_disk: false,
                http: Http::new(Outbound::new(Names::of_servers(&[]), None), None, timeout),
                timeout,
            };
            let failure = external.check(&wanted(1, "east", 0)).await.unwrap_err();
            assert_eq!(failure.word(), result);
            assert!(code == 10 || failure.to_string().contains(&format!("exit status {code}")));
        }
    }
}
