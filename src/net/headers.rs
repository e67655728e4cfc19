//! The headers of an outgoing request. Their secrets come from files, and are redacted from whatever
//! the server sends back.

use std::cmp::Reverse;
use std::fmt;
use std::fs::File;
use std::io;

use biplane_files::{decode, read_bytes};
use biplane_model::{BasicAuth, FieldValue, RequestFields, base64};
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::secrets;

/// Maximum size of a file with a password or a header's value, in bytes.
const SECRET_FILE_BYTES: u64 = 4 << 10;

/// The reason why the headers could not be built. The message never contains a secret.
#[derive(Debug, thiserror::Error)]
pub enum HeaderError {
    #[error("cannot read {path}: {error}")]
    Unreadable { path: String, error: io::Error },
    #[error("{0} does not hold one line of text")]
    NotOneLine(String),
    #[error("`{0}` is not the name of a header")]
    Name(String),
    #[error("a header `{0}` cannot have such a value")]
    Value(String),
}

/// The configured headers of a request, and the secrets in them.
#[derive(Clone, Default)]
pub struct RequestHeaders {
    headers: HeaderMap,
    secrets: Vec<String>,
}

impl fmt::Debug for RequestHeaders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.headers.keys()).finish()
    }
}

impl RequestHeaders {
    /// Builds the headers, and reads their secrets from disk.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if its content cannot be sent in a header.
    pub fn read(fields: &RequestFields) -> Result<Self, HeaderError> {
        Self::build(fields, read_secret_file)
    }

    /// Builds the headers. `content_of` returns the content of a secret's file.
    pub fn build(
        fields: &RequestFields,
        content_of: impl Fn(&str) -> Result<Vec<u8>, HeaderError>,
    ) -> Result<Self, HeaderError> {
        let mut built = Self::default();
        if let Some(BasicAuth { user, password_file }) = &fields.basic_auth {
            let password = one_line(password_file, &content_of(password_file)?)?;
            built.put_basic_auth(user, &password)?;
        }
        for (name, value) in &fields.headers {
            match value {
                FieldValue::Text(text) => built.put(name, text)?,
                FieldValue::File { file, prefix } => {
                    let secret = one_line(file, &content_of(file)?)?;
                    built.put(name, &format!("{prefix}{secret}"))?;
                    built.add_secret(&secret);
                }
            }
        }
        Ok(built)
    }

    /// Sets a header, and replaces any other of that name.
    ///
    /// # Errors
    /// Fails if HTTP does not allow the name or the value.
    pub fn put(&mut self, name: &str, value: &str) -> Result<(), HeaderError> {
        let mut value = HeaderValue::from_bytes(value.as_bytes())
            .map_err(|_| HeaderError::Value(name.to_owned()))?;
        value.set_sensitive(true);
        let name = HeaderName::from_bytes(name.as_bytes())
            .map_err(|_| HeaderError::Name(name.to_owned()))?;
        self.headers.insert(name, value);
        Ok(())
    }

    /// Makes [`Self::hide`] redact a secret, such as one that is sent in the URL or the body.
    pub fn add_secret(&mut self, secret: &str) {
        self.secrets.push(secret.to_owned());
    }

    /// Sets the header `Authorization` to a user and a password.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub fn put_basic_auth(&mut self, user: &str, password: &str) -> Result<(), HeaderError> {
        let both = base64(format!("{user}:{password}").as_bytes());
        self.add_secret(password);
        self.add_secret(&both);
        self.put(AUTHORIZATION.as_str(), &format!("Basic {both}"))
    }

    /// Adds the headers and secrets of `other`. Its headers replace those of the same name.
    pub fn extend(&mut self, other: &Self) {
        self.headers.extend(other.to_map());
        self.secrets.extend_from_slice(&other.secrets);
    }

    /// Makes [`Self::hide`] redact the credentials that a request has in `target`, its path and
    /// query, or in a header that is known to carry one.
    pub(crate) fn add_credentials(&mut self, target: &str) {
        self.secrets.extend(secrets::in_target(target));
        self.secrets.extend(secrets::in_headers(&self.headers));
    }

    /// Returns whether there is no header.
    pub fn is_empty(&self) -> bool {
        self.headers.is_empty()
    }

    /// Returns a copy of the headers. Extending a request's headers with it replaces those of the
    /// same name.
    pub fn to_map(&self) -> HeaderMap {
        self.headers.clone()
    }

    /// Redacts the secrets from a text, because a server may echo them in its response.
    pub fn hide(&self, text: String) -> String {
        // One secret may be a part of another, which must not lose only that part.
        let mut longest_first: Vec<&String> = self.secrets.iter().collect();
        longest_first.sort_by_key(|secret| Reverse(secret.len()));
        longest_first.into_iter().fold(text, |text, secret| secrets::redact(&text, secret))
    }
}

fn read_secret_file(path: &str) -> Result<Vec<u8>, HeaderError> {
    let content = File::open(path).and_then(|file| read_bytes(file, SECRET_FILE_BYTES));
    content.map_err(|error| HeaderError::Unreadable { path: path.to_owned(), error })
}

/// Returns the text in a secret's file, without surrounding white space.
fn one_line(path: &str, content: &[u8]) -> Result<String, HeaderError> {
    let text = decode(content)
        .map_err(|error| HeaderError::Unreadable { path: path.to_owned(), error })?;
    let text = text.trim();
    if text.is_empty() || text.chars().any(char::is_control) {
        return Err(HeaderError::NotOneLine(path.to_owned()));
    }
    Ok(text.to_owned())
}

/// Percent-encodes every byte except letters, digits and `-._~` (RFC 3986, section 2.1).
pub fn escaped(text: &str) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn password_file_holds_one_line_within_the_size_limit() {
        let dir = tempfile::tempdir().unwrap();
        let password_file = dir.path().join("password").display().to_string();
        let auth = BasicAuth { user: "Aladdin".to_owned(), password_file: password_file.clone() };
        let fields = RequestFields { basic_auth: Some(auth), ..RequestFields::default() };
        assert!(matches!(RequestHeaders::read(&fields), Err(HeaderError::Unreadable { .. })));
        let read = |content: &[u8]| {
            std::fs::write(&password_file, content).unwrap();
            RequestHeaders::read(&fields)
        };
        let headers = read("\u{feff}open sesame\r\n".as_bytes()).unwrap();
        assert_eq!(headers.to_map()[AUTHORIZATION], "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");
        assert!(matches!(read(b"one\ntwo"), Err(HeaderError::NotOneLine(_))));
        assert_eq!(read(b"\xff\xfea\0").unwrap().to_map(), read(b"a").unwrap().to_map());
        let longest = vec![b'x'; SECRET_FILE_BYTES as usize];
        read(&longest).unwrap();
        let refused = read(&[&longest[..], b"x"].concat()).unwrap_err().to_string();
        assert!(refused.ends_with("more than 4096 bytes"), "{refused}");
    }
}
