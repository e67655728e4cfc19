//! The options of `biplane backtest` that add headers and a login to its queries.

use std::collections::BTreeMap;

use biplane_model::{BasicAuth, FieldValue, RequestFields};
use biplane_net::headers::RequestHeaders;

use crate::exit::Failure;

/// Headers and basic authentication for a Prometheus.
#[derive(Clone, Debug, clap::Args)]
#[group(conflicts_with = "file")]
#[command(next_help_heading = "Prometheus")]
pub(super) struct Credentials {
    /// User for basic authentication
    #[arg(long, value_name = "NAME", requires = "password_file", conflicts_with = "token_file", value_parser = parse_user)]
    user: Option<String>,
    /// File with the password of --user
    #[arg(long, value_name = "FILE", requires = "user")]
    password_file: Option<String>,
    /// Send this header, such as X-Scope-OrgID=shop. Repeat it for each header
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_header)]
    header: Vec<Header>,
    /// Send a header whose value is a secret in this file. Repeat it for each header
    #[arg(long, value_name = "NAME=FILE", value_parser = parse_header)]
    header_file: Vec<Header>,
}

/// The argument of `--header` or `--header-file`.
#[derive(Clone, Debug)]
struct Header {
    /// The name in lower case.
    name: String,
    value: String,
}

fn parse_user(text: &str) -> Result<String, &'static str> {
    if text.contains(':') {
        return Err("write only the name here, and put the password into --password-file");
    }
    Ok(text.to_owned())
}

/// Parses `NAME=VALUE`, or `NAME: VALUE` as curl takes it.
fn parse_header(text: &str) -> Result<Header, &'static str> {
    let (name, value) = text.split_once(['=', ':']).unwrap_or_default();
    let (name, value) = (name.trim().to_ascii_lowercase(), value.trim().to_owned());
    if name.is_empty() || value.is_empty() {
        return Err("write a name and a value, such as X-Scope-OrgID=shop");
    }
    Ok(Header { name, value })
}

impl Credentials {
    /// Builds the headers. `has_token` says whether a bearer token is sent as well.
    pub(super) fn read(&self, has_token: bool) -> Result<RequestHeaders, Failure> {
        let texts = self.header.iter().map(|it| (&it.name, FieldValue::Text(it.value.clone())));
        let files = self.header_file.iter().map(|it| {
            (&it.name, FieldValue::File { file: it.value.clone(), prefix: String::new() })
        });
        let has_login = has_token || self.user.is_some();
        let mut headers = BTreeMap::new();
        for (name, value) in texts.chain(files) {
            if headers.insert(name.clone(), value).is_some()
                || (has_login && name == "authorization")
            {
                let what = format!("two options set the header `{name}`");
                return Err(Failure::usage(what, "remove one of them"));
            }
        }
        let login = self.user.clone().zip(self.password_file.clone());
        let basic_auth = login.map(|(user, password_file)| BasicAuth { user, password_file });
        RequestHeaders::read(&RequestFields { headers, basic_auth }).map_err(|error| {
            Failure::failed(error.to_string(), "check --password-file, --header and --header-file")
        })
    }
}
