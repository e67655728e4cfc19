//! Gets short-lived credentials from STS, a container endpoint or a program.
//!
//! Failures reach logs and alarms, so they quote no successful answer and no output of a program.

use std::path::Path;
use std::time::{Duration, SystemTime};

use biplane_kernel::driver::Failure;
use biplane_model::{Url, span_words};
use biplane_net::program::describe;
use hyper::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tokio::time::timeout;

use super::Credentials;
use super::source::{ContainerToken, Issuer};
use crate::disk::read_setting;
use crate::http::{Call, Http, Response};
use crate::{command, xml};

/// Credentials from an issuer.
#[derive(Clone)]
pub(super) struct Issued {
    pub(super) credentials: Credentials,
    /// `None` if the issuer names no end.
    pub(super) expires: Option<SystemTime>,
}

/// The means to reach issuers.
#[derive(Debug)]
pub(crate) struct IssuerClient {
    /// The client for STS, which uses the driver's outgoing proxy.
    pub(crate) sts: Http,
    /// The client for container endpoints. They are local, so it uses no proxy.
    pub(crate) container: Http,
    pub(crate) timeout: Duration,
}

impl IssuerClient {
    /// Asks `issuer` once. The failure is `Denied` if an operator must act, and else `Unknown`.
    pub(super) async fn ask(&self, issuer: &Issuer) -> Result<Issued, Failure> {
        let answer = async {
            match issuer {
                Issuer::WebIdentity { sts, role, session, token_file } => {
                    self.assume_role(sts, role, session, token_file).await
                }
                Issuer::Container { url, token } => self.ask_container(url, token.as_ref()).await,
                Issuer::Process(words) => run_process(words).await,
            }
        };
        let late = |_| Err(Failure::Unknown(format!("no answer in {}", span_words(self.timeout))));
        timeout(self.timeout, answer).await.unwrap_or_else(late).map_err(|failure| {
            let text = format!("no AWS credentials from {issuer}: {failure}");
            if failure.is_lasting() { Failure::Denied(text) } else { Failure::Unknown(text) }
        })
    }

    /// Calls AssumeRoleWithWebIdentity, which needs no signature.
    async fn assume_role(
        &self,
        sts: &Url,
        role: &str,
        session: &str,
        token_file: &Path,
    ) -> Result<Issued, Failure> {
        let token = read_token(token_file, "web_identity_token_file")?;
        let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let body = format!(
            "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}\
             &WebIdentityToken={}",
            encode(role),
            encode(session),
            encode(&token)
        );
        let headers = [("content-type", "application/x-www-form-urlencoded".to_owned())];
        let call = Call {
            method: Method::POST,
            target: &sts.path,
            headers: &headers,
            body,
            secret: Some(&token),
        };
        let answer = self.sts.send(sts, call).await?;
        let field = |name: &str| xml::texts(&answer.body, name).into_iter().next();
        if answer.status.is_success() {
            return issued(field, "SessionToken");
        }
        let [code, message] = ["Code", "Message"].map(|name| field(name).unwrap_or_default());
        let failure = refusal(&answer, "STS", &format!("{code} {message}"));
        Err(match &*code {
            // STS gives these the status 400, although they pass by themselves.
            "Throttling" | "IDPCommunicationError" => Failure::Unknown(failure.to_string()),
            _ => failure,
        })
    }

    async fn ask_container(
        &self,
        url: &Url,
        token: Option<&ContainerToken>,
    ) -> Result<Issued, Failure> {
        let token = match token {
            Some(ContainerToken::File(file)) => Some(read_token(file, "container_token")?),
            Some(ContainerToken::Text(text)) => Some(text.trim().to_owned()),
            None => None,
        };
        let headers = Vec::from_iter(token.clone().map(|token| ("authorization", token)));
        let call = Call {
            method: Method::GET,
            target: &url.path,
            headers: &headers,
            body: String::new(),
            secret: token.as_deref(),
        };
        let answer = self.container.send(url, call).await?;
        if !answer.status.is_success() {
            return Err(refusal(&answer, "it", &answer.body));
        }
        let object = json_object(&answer.body)?;
        issued(|name| object[name].as_str().map(str::to_owned), "Token")
    }
}

/// Reads a token for each request, because Kubernetes replaces the file before the token expires.
fn read_token(file: &Path, key: &str) -> Result<String, Failure> {
    match read_setting(file, key)?.trim() {
        "" => Err(Failure::Denied(format!("{} (`{key}`) is empty", file.display()))),
        token => Ok(token.to_owned()),
    }
}

/// Returns the failure for an unsuccessful answer. A request for credentials has no precondition.
fn refusal(answer: &Response, who: &str, explanation: &str) -> Failure {
    match answer.failure(who, explanation) {
        Failure::Newer => Failure::Unknown(format!("{who} answered {}", answer.status)),
        failure => failure,
    }
}

async fn run_process(words: &[String]) -> Result<Issued, Failure> {
    let ended = command::run_with_inherited_environment(words).await?;
    if !ended.status.success() {
        return Err(Failure::Unknown(format!(
            "it ended with {}: run it as the driver's user to see why",
            describe(ended.status)
        )));
    }
    let object = json_object(&ended.output)?;
    if object["Version"] != 1 {
        return Err(Failure::Denied("the answer lacks \"Version\": 1".to_owned()));
    }
    issued(|name| object[name].as_str().map(str::to_owned), "SessionToken")
}

fn json_object(text: &str) -> Result<Value, Failure> {
    let object = serde_json::from_str(text).ok();
    object
        .filter(Value::is_object)
        .ok_or_else(|| Failure::Denied("the answer is not one JSON object".to_owned()))
}

/// Takes the credentials from the fields of an answer. Issuers differ in the name of the token.
fn issued(field: impl Fn(&str) -> Option<String>, token: &str) -> Result<Issued, Failure> {
    let field = |name: &str| field(name).filter(|value| !value.is_empty());
    let required = |name: &str| {
        field(name).ok_or_else(|| Failure::Denied(format!("the answer has no {name}")))
    };
    let (id, secret) = (required("AccessKeyId")?, required("SecretAccessKey")?);
    let credentials = Credentials { id, secret, token: field(token) };
    let Some(text) = field("Expiration") else { return Ok(Issued { credentials, expires: None }) };
    let expires: jiff::Timestamp = text.parse().map_err(|_| {
        Failure::Denied("its Expiration is not a time like 2030-01-31T12:00:00Z".to_owned())
    })?;
    let Some(ends) = SystemTime::try_from(expires).ok().filter(|it| *it > SystemTime::now()) else {
        return Err(Failure::Unknown(format!(
            "they expired at {expires}: check this host's clock, and the issuer's cache"
        )));
    };
    Ok(Issued { credentials, expires: Some(ends) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn bad_output_of_a_process_is_explained_without_quoting_it() {
        let good = r#"{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "hush", "Expiration": "2999-01-01T01:00:00.5+01:00"}"#;
        let run = async |output: &str, code: u8| {
            let script = format!("echo \"$0\"; echo hush >&2; exit {code}");
            let words = ["/bin/sh", "-c", &script, output].map(str::to_owned);
            run_process(&words).await.map(|it| it.expires).map_err(|it| it.to_string())
        };
        assert!(run(&format!("{good}\r"), 0).await.unwrap().is_some());
        assert_eq!(run(&good.replace("Expiration", "Other"), 0).await, Ok(None));
        for (output, code, cause) in [
            (good.to_owned(), 3, "exit status 3"),
            (format!("Password: {good}"), 0, "not one JSON object"),
            (good.replace(": 1", ": 2"), 0, "\"Version\": 1"),
            (good.replace("AccessKeyId", "Id"), 0, "no AccessKeyId"),
            (good.replace("+01:00", ""), 0, "not a time"),
            (good.replace("2999", "1999"), 0, "expired at 1999-01-01T00:00:00.5Z"),
        ] {
            let text = run(&output, code).await.unwrap_err();
            assert!(text.contains(cause) && !text.contains("hush"), "{text}");
        }
    }
}
