//! Builds the configured request headers of a check, and redacts their secrets from fault messages.

use biplane_kernel::domain::{BasicAuth, FieldValue, ProbeFault, RequestFields, base64};
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};

use super::fault::short;
use super::files::{FilePurpose, Files};

/// The configured headers of a request, and the secrets in them.
#[derive(Debug, Default)]
pub(super) struct CheckHeaders {
    pub(super) headers: HeaderMap,
    secrets: Vec<String>,
}

impl CheckHeaders {
    /// Builds the headers, reading secrets from their files.
    pub(super) async fn read(
        files: &Files,
        fields: Option<&RequestFields>,
    ) -> Result<Self, ProbeFault> {
        let mut sent = Self::default();
        let Some(RequestFields { headers, basic_auth }) = fields else { return Ok(sent) };
        if let Some(BasicAuth { user, password_file }) = basic_auth {
            let password = sent.secret(files, password_file).await?;
            let both = base64(format!("{user}:{password}").as_bytes());
            sent.put(AUTHORIZATION.as_str(), &format!("Basic {both}"))?;
            sent.secrets.push(both);
        }
        for (name, value) in headers {
            let value = match value {
                FieldValue::Text(text) => text.clone(),
                FieldValue::File { file, prefix } => {
                    format!("{prefix}{}", sent.secret(files, file).await?)
                }
            };
            sent.put(name, &value)?;
        }
        Ok(sent)
    }

    async fn secret(&mut self, files: &Files, path: &str) -> Result<String, ProbeFault> {
        let content = files.read(FilePurpose::Secret, path).await?;
        let content = content.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&content);
        let text = std::str::from_utf8(content).unwrap_or_default().trim();
        if text.is_empty() || text.chars().any(char::is_control) {
            let wide = content.starts_with(b"\xff\xfe") || content.starts_with(b"\xfe\xff");
            let why =
                if wide { "is UTF-16: save it as UTF-8" } else { "does not hold one line of text" };
            return Err(ProbeFault::NotProbed(short(format_args!("{path} {why}"))));
        }
        self.secrets.push(text.to_owned());
        self.secrets.extend(percent_encodings(text));
        Ok(text.to_owned())
    }

    fn put(&mut self, name: &str, value: &str) -> Result<(), ProbeFault> {
        let cannot = || {
            ProbeFault::NotProbed(short(format_args!("a header `{name}` cannot have such a value")))
        };
        let name = HeaderName::from_bytes(name.as_bytes()).map_err(|_| cannot())?;
        let mut value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| cannot())?;
        value.set_sensitive(true);
        self.headers.insert(name, value);
        Ok(())
    }

    /// Redacts the secrets from a fault, because a target may echo them in its response.
    pub(super) fn hide(&self, fault: ProbeFault) -> ProbeFault {
        let hide = |text: String| {
            self.secrets.iter().fold(text, |text, secret| redact_secret(text, secret))
        };
        match fault {
            ProbeFault::Unresolved(text) => ProbeFault::Unresolved(hide(text)),
            ProbeFault::Broken(text) => ProbeFault::Broken(hide(text)),
            ProbeFault::Tls(text) => ProbeFault::Tls(hide(text)),
            ProbeFault::WrongAnswer(text) => ProbeFault::WrongAnswer(hide(text)),
            ProbeFault::NotProbed(text) => ProbeFault::NotProbed(hide(text)),
            plain @ (ProbeFault::Refused | ProbeFault::TimedOut) => plain,
        }
    }
}

/// Replaces `secret` with `***`, also where the text was truncated in the middle of it.
fn redact_secret(text: String, secret: &str) -> String {
    let text = if text.contains(secret) { text.replace(secret, "***") } else { text };
    let Some(cut) = text.strip_suffix('…') else { return text };
    let begins = secret.char_indices().map(|(at, _)| &secret[..at]).skip(1);
    match begins.filter(|begin| cut.ends_with(*begin)).last() {
        Some(begin) => format!("{}***…", &cut[..cut.len() - begin.len()]),
        None => text,
    }
}

/// Returns the percent-encoded forms of `text` (RFC 3986, section 2.1), with upper-case and
/// lower-case digits. Returns none if `text` needs no encoding.
fn percent_encodings(text: &str) -> Vec<String> {
    let upper = super::prometheus::escaped(text);
    if upper == text {
        return Vec::new();
    }
    let mut lower = upper.clone();
    for (at, _) in upper.match_indices('%') {
        lower[at..at + 3].make_ascii_lowercase();
    }
    vec![upper, lower]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_redacted_even_when_truncated() {
        let hidden = |text: &str| redact_secret(text.to_owned(), "s3cr3t");
        assert_eq!(hidden("token s3cr3t is not known, s3cr3t!"), "token *** is not known, ***!");
        assert_eq!(hidden("nothing"), "nothing");
        assert_eq!(percent_encodings("s3/x+y"), ["s3%2Fx%2By", "s3%2fx%2by"]);
        assert_eq!(percent_encodings("s3cr3t"), [""; 0]);
        assert_eq!(hidden("the token s3cr…"), "the token ***…");
        assert_eq!(hidden("the tokens…"), "the token***…");
        assert_eq!(hidden("the token…"), "the token…");
    }
}
