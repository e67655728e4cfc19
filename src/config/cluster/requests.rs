//! Parses the request options of a check: extra headers and credentials, trusted CAs, and accepted
//! statuses. Receivers of alarms take the same headers and credentials.

use std::collections::BTreeMap;
use std::path::Path;

use biplane_model::{BasicAuth, FieldValue, RequestFields};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::super::limits;
use super::super::reader::{Placed, Section};
use super::checks::{absolute, one_line};
use crate::reader::path;

/// An example of a reference to a secret file, for error messages.
const SECRET: &str = "{ file = \"/etc/biplane/secrets/NAME\" }";

/// Header fields that Biplane controls in every request, so that users cannot set them.
const RESERVED_HEADERS: [&str; 9] = [
    "connection",
    "content-length",
    "content-type",
    "keep-alive",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Further header fields that Biplane sets in a request to a receiver of alarms.
const RECEIVER_HEADERS: [&str; 3] = ["host", "biplane-notice", "biplane-signature"];

/// The kind of request whose options are read.
#[derive(Clone, Copy)]
enum Request<'a> {
    /// A health check in the cluster file.
    Check,
    /// A request to a receiver of alarms or to the proxy. Holds the path of the file being read.
    Local(&'a Path),
}

impl Request<'_> {
    /// Returns the reason why a secret may not be written into the configuration file.
    const fn why_no_secret(self) -> &'static str {
        match self {
            Self::Check => "every controller stores and shows this file",
            Self::Local(_) => "this file is not protected like one",
        }
    }

    /// Returns where the file with a secret belongs.
    const fn secret_home(self) -> &'static str {
        match self {
            Self::Check => "a file on each observer",
            Self::Local(_) => "a file",
        }
    }
}

/// Reads `headers` and `basic_auth` of a check.
pub(super) fn read(section: &Section<'_>) -> Option<Box<RequestFields>> {
    let fields = read_fields(section, Request::Check);
    (fields != RequestFields::default()).then(|| Box::new(fields))
}

/// Reads `headers` and `basic_auth` of a receiver of alarms. Relative paths are resolved against
/// the directory of `file`.
pub fn read_of_receiver(file: &Path, section: &Section<'_>) -> RequestFields {
    let fields = read_fields(section, Request::Local(file));
    for key in ["headers", "basic_auth"] {
        if section.has(key) && section.has("program") {
            let what = "is only for webhooks, not for a program".to_owned();
            section.fault(&section.place_of(key), key, what, "leave it out");
        }
    }
    fields
}

/// Reads `basic_auth` in the local file `file`.
pub fn read_local_basic_auth(file: &Path, section: &Section<'_>) -> Option<BasicAuth> {
    read_basic_auth(section, Request::Local(file))
}

fn read_fields(section: &Section<'_>, request: Request<'_>) -> RequestFields {
    let headers = read_headers(section, request);
    let basic_auth = read_basic_auth(section, request);
    if basic_auth.is_some() && headers.contains_key("authorization") {
        let what = "sets the same header as headers.authorization".to_owned();
        section.fault(&section.place_of("basic_auth"), "basic_auth", what, "remove one of them");
    }
    RequestFields { headers, basic_auth }
}

fn read_headers(section: &Section<'_>, request: Request<'_>) -> BTreeMap<String, FieldValue> {
    let mut headers = BTreeMap::new();
    let Some(mut table) = section.section("headers") else { return headers };
    let keys = table.keys();
    let most = limits::HEADERS.max;
    if u64::try_from(keys.len()).unwrap_or(u64::MAX) > most {
        let what = format!("has {} headers; the limit is {most}", keys.len());
        section.fault(&section.place_of("headers"), "headers", what, "remove some headers");
    }
    for key in keys {
        let name = key.value.to_ascii_lowercase();
        if let Err((what, write)) = header_name(&name, request) {
            table.fault(&key.place, &key.value, what, &write);
            continue;
        }
        if headers.contains_key(&name) {
            let what = "is defined twice: header names ignore case".to_owned();
            table.fault(&key.place, &key.value, what, "remove one of them");
            continue;
        }
        let value = match table.table_named(&key) {
            Some(file) => read_file(&file, true, request),
            None => {
                let text = table.parsed_named(&key, "a text, or { file = \"/PATH\" }", one_line);
                text.and_then(|text| literal_header_value(&table, &key, &name, text, request))
            }
        };
        if let Some(value) = value {
            headers.insert(name, value);
        }
    }
    headers
}

fn header_name(name: &str, request: Request<'_>) -> Result<(), (String, String)> {
    let sound = |b: u8| b.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&b);
    if name.is_empty() || !name.bytes().all(sound) {
        let write = "write letters, digits and -, for example \"x-tenant\"".to_owned();
        return Err(("is not a header's name".to_owned(), write));
    }
    if matches!(request, Request::Local(_))
        && (RESERVED_HEADERS.contains(&name) || RECEIVER_HEADERS.contains(&name))
    {
        return Err(("is set by Biplane itself".to_owned(), "leave it out".to_owned()));
    }
    if name == "host" {
        let write = "write host = \"…\" next to `headers`: TLS uses that name too";
        return Err(("has its own key".to_owned(), write.to_owned()));
    }
    if RESERVED_HEADERS.contains(&name) {
        return Err(("is set by the check itself".to_owned(), "leave it out".to_owned()));
    }
    Ok(())
}

/// Accepts a literal header value, unless the header's name suggests a secret.
fn literal_header_value(
    table: &Section<'_>,
    key: &Placed<String>,
    name: &str,
    text: String,
    request: Request<'_>,
) -> Option<FieldValue> {
    let secret = matches!(name, "authorization" | "proxy-authorization" | "cookie")
        || ["token", "secret", "password", "api-key", "apikey"]
            .iter()
            .any(|part| name.contains(part));
    if secret {
        let what = format!("contains a secret, but {}", request.why_no_secret());
        let write = format!("put the value into {}, and write {SECRET}", request.secret_home());
        table.fault(&key.place, &key.value, what, &write);
        return None;
    }
    Some(FieldValue::Text(text))
}

/// Reads a reference to a file, with an optional prefix to send before its contents.
fn read_file(section: &Section<'_>, with_prefix: bool, request: Request<'_>) -> Option<FieldValue> {
    let file = match request {
        Request::Check => {
            section.parsed("file", "the absolute path of a file on each observer", absolute)
        }
        Request::Local(node_file) => path(node_file, section, "file", "the path of a file")
            .map(|file| file.display().to_string()),
    };
    let prefix = if with_prefix {
        section.parsed_or_none(
            "prefix",
            "the text to send before the secret, for example \"Bearer \"",
            one_line,
        )
    } else {
        None
    };
    section.finish();
    Some(FieldValue::File { file: file?, prefix: prefix.unwrap_or_default() })
}

fn read_basic_auth(section: &Section<'_>, request: Request<'_>) -> Option<BasicAuth> {
    let write = format!("{{ user = \"probe\", password = {SECRET} }}");
    if section.has("basic_auth") && section.text_or_table("basic_auth").is_none() {
        let what = "needs a user and a password file".to_owned();
        section.fault(
            &section.place_of("basic_auth"),
            "basic_auth",
            what,
            &format!("write {write}"),
        );
        return None;
    }
    let table = section.section("basic_auth")?;
    let user = table.parsed("user", "the name of a user", |text| {
        let user = one_line(text)?;
        if user.contains(':') {
            Err("contains a colon, which would end the user name")
        } else {
            Ok(user)
        }
    });
    let file = match table.text_or_table("password") {
        Some(password) => read_file(&password, false, request),
        None => {
            let what = match table.has("password") {
                true => format!("is a secret, but {}", request.why_no_secret()),
                false => "is missing".to_owned(),
            };
            let place = table.place_of("password");
            let write =
                format!("put it into {}, and write password = {SECRET}", request.secret_home());
            table.fault(&place, "password", what, &write);
            None
        }
    };
    table.finish();
    match (user, file) {
        (Some(user), Some(FieldValue::File { file, .. })) => {
            Some(BasicAuth { user, password_file: file })
        }
        _ => None,
    }
}

/// Reads `ca`: a path or PEM certificates. `verified` is whether the check verifies certificates at
/// all.
pub(super) fn read_ca(section: &Section<'_>, verified: bool) -> String {
    let write = "the absolute path of a file on each observer, or certificates as PEM";
    let ca = match section.text_or_table("ca") {
        Some(table) => match read_file(&table, false, Request::Check) {
            Some(FieldValue::File { file, .. }) => Some(file),
            _ => None,
        },
        None => section.parsed_or_none("ca", write, authority),
    };
    if section.has("ca") && !verified {
        let what = "has no effect: this check does not verify certificates".to_owned();
        let write = "write tls = true, and leave tls_verify out";
        section.fault(&section.place_of("ca"), "ca", what, write);
    }
    ca.unwrap_or_default()
}

fn authority(text: &str) -> Result<String, String> {
    if !text.contains("-----BEGIN") {
        return absolute(text);
    }
    if text.contains("PRIVATE KEY") {
        return Err(
            "contains a private key, but every controller stores and shows this file".to_owned()
        );
    }
    let most = limits::CA_TEXT.max;
    if u64::try_from(text.len()).unwrap_or(u64::MAX) > most {
        return Err(format!("has {} bytes; the limit is {most}", text.len()));
    }
    let mut found = CertificateDer::pem_slice_iter(text.as_bytes());
    match found.next() {
        Some(Ok(first)) if found.all(|next| next.is_ok()) => {
            let mut roots = RootCertStore::empty();
            let all = CertificateDer::pem_slice_iter(text.as_bytes()).flatten().chain([first]);
            match roots.add_parsable_certificates(all) {
                (0, _) => Err("holds no certificate that can be read".to_owned()),
                _ => Ok(text.to_owned()),
            }
        }
        _ => Err("is not a list of certificates as PEM".to_owned()),
    }
}

/// An inclusive range of HTTP statuses.
type Statuses = (u16, u16);

/// Reads the accepted statuses, and returns the first range and the remaining ones. Adjacent and
/// overlapping ranges are merged.
pub(super) fn read_statuses(section: &Section<'_>) -> Option<(Statuses, Vec<Statuses>)> {
    let write = "a status, a range or several, for example \"200-299,401\"";
    let mut ranges = Vec::new();
    for item in section.scalars("status", write) {
        for part in item.value.split(',') {
            match status_range(part.trim()) {
                Ok(range) => ranges.push(range),
                Err(what) => {
                    section.fault(&item.place, "status", what, &format!("write {write}"));
                    return None;
                }
            }
        }
    }
    if ranges.is_empty() {
        if section.has("status") {
            let what = "names no status".to_owned();
            section.fault(&section.place_of("status"), "status", what, &format!("write {write}"));
        }
        return (!section.has("status")).then(|| ((200, 299), Vec::new()));
    }
    ranges.sort();
    let mut merged: Vec<(u16, u16)> = Vec::new();
    for (low, high) in ranges {
        match merged.last_mut() {
            Some(last) if low <= last.1 + 1 => last.1 = last.1.max(high),
            _ => merged.push((low, high)),
        }
    }
    let first = merged.remove(0);
    Some((first, merged))
}

fn status_range(text: &str) -> Result<(u16, u16), String> {
    let wrong = || format!("`{text}` is not an HTTP status or a range of statuses");
    if let [class @ b'1'..=b'5', b'x' | b'X', b'x' | b'X'] = text.as_bytes() {
        let low = u16::from(class - b'0') * 100;
        return Ok((low, low + 99));
    }
    let (low, high) = text.split_once('-').unwrap_or((text, text));
    let low: u16 = low.trim().parse().map_err(|_| wrong())?;
    let high: u16 = high.trim().parse().map_err(|_| wrong())?;
    let sound = (100..=599).contains(&low) && (low..=599).contains(&high);
    if sound { Ok((low, high)) } else { Err(wrong()) }
}

#[cfg(test)]
mod tests {
    use super::super::super::reader::Reader;
    use super::*;

    fn receiver(text: &str) -> Result<RequestFields, String> {
        let file = Path::new("/etc/biplane/controller.toml");
        Reader::read("controller.toml", text, |top| Some(read_of_receiver(file, top)))
            .map_err(|faults| faults.to_string())
    }

    #[test]
    fn secret_files_of_a_receiver_are_relative_to_the_node_file() {
        let fields = receiver(
            "headers = { X-Scope-OrgID = 'shop', x-api-key = { file = '/run/key' } }\n\
             basic_auth = { user = 'biplane', password = { file = 'password' } }",
        );
        let fields = fields.unwrap();
        assert_eq!(fields.headers["x-scope-orgid"], FieldValue::Text("shop".to_owned()));
        assert_eq!(
            fields.secret_files().collect::<Vec<_>>(),
            ["/run/key", "/etc/biplane/password"]
        );
    }

    #[test]
    fn receiver_rejects_literal_secrets_and_headers_that_would_not_be_sent() {
        for (text, why) in [
            ("basic_auth = { user = 'a', password = 'b' }", "is a secret"),
            ("headers.authorization = 'Bearer x'", "contains a secret"),
            ("headers.biplane-signature = 'x'", "is set by Biplane itself"),
            ("headers.content-length = '1'", "is set by Biplane itself"),
            ("program = ['/bin/true']\nheaders.x-tenant = 'a'", "is only for webhooks"),
        ] {
            let output = receiver(text).unwrap_err();
            assert!(output.contains(why), "{output}");
        }
    }
}
