//! Finds the source of a target's credentials in its settings or in the environment.

use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use biplane_kernel::driver::{Failure, detail};
use biplane_model::Url;

use super::Credentials;
use super::profile::{split_words, value_in};
use crate::disk::read_setting;

/// The settings that select a target's AWS credentials. Without `file` and `container_url`, the
/// environment does.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CredentialSettings {
    /// A credentials or configuration file in the format of the AWS CLI.
    pub file: Option<PathBuf>,
    /// The profile in that file.
    pub profile: String,
    /// The address of STS, for a web identity.
    pub sts_url: Option<Url>,
    /// The address of an endpoint for container credentials.
    pub container_url: Option<Url>,
    /// The file with the token for that endpoint.
    pub container_token: Option<PathBuf>,
}

/// Where credentials come from. `Display` shows no secret, and there is no `Debug`.
#[derive(PartialEq, Eq)]
pub(crate) enum Source {
    /// A key that is written in `place`.
    Key {
        credentials: Credentials,
        place: String,
    },
    Issuer(Issuer),
}

/// Something that hands out short-lived credentials.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Issuer {
    WebIdentity {
        sts: Url,
        role: String,
        session: String,
        token_file: PathBuf,
    },
    Container {
        url: Url,
        token: Option<ContainerToken>,
    },
    /// The words of `credential_process`. There is at least one.
    Process(Vec<String>),
}

/// The value of the header `Authorization` for container credentials.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum ContainerToken {
    File(PathBuf),
    Text(String),
}

/// Looks up a variable or a key. An empty value counts as absent.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

impl CredentialSettings {
    /// Returns the source. It reads the file `credentials`, but contacts nothing.
    pub(crate) fn source(&self) -> Result<Source, Failure> {
        self.source_in(&|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
    }

    /// Checks the files that these settings name. The environment is left out, because the driver's
    /// may differ from that of this process.
    pub(crate) fn check_files(&self) -> Result<(), Failure> {
        if let Some(file) = &self.container_token {
            read_setting(file, "container_token")?;
        }
        let Some(file) = &self.file else { return Ok(()) };
        let unknown = Url { tls: true, host: String::new(), port: 443, path: String::new() };
        if let Source::Issuer(Issuer::WebIdentity { token_file, .. }) =
            self.of_profile(file, &|| Ok(unknown.clone()))?
        {
            read_setting(&token_file, "web_identity_token_file")?;
        }
        Ok(())
    }

    fn source_in(&self, env: Lookup<'_>) -> Result<Source, Failure> {
        let sts = || self.sts(env);
        if let Some(url) = self.container_url.clone() {
            let token = self.container_token.clone().map(ContainerToken::File);
            return Ok(Source::Issuer(Issuer::Container { url, token }));
        }
        match &self.file {
            Some(file) => self.of_profile(file, &sts),
            None => of_environment(env, &sts),
        }
    }

    fn of_profile(&self, file: &Path, sts: FindSts<'_>) -> Result<Source, Failure> {
        let text = read_setting(file, "credentials")?;
        let value = |key: &str| value_in(&text, &self.profile, key).filter(|it| !it.is_empty());
        let place = format!("profile {} of {}", self.profile, file.display());
        let wrong = |what: &str| Err(Failure::Denied(format!("{place} {what}")));
        if let Some(credentials) = key(&value) {
            return Ok(Source::Key { credentials, place });
        }
        let issuer = match (value("role_arn"), value("web_identity_token_file")) {
            (Some(role), Some(token)) => {
                let token_file = file.parent().unwrap_or(file).join(token);
                web_identity(sts()?, role, value("role_session_name"), token_file)
            }
            (None, Some(_)) => return wrong("has web_identity_token_file, but no role_arn"),
            (Some(_), None) => {
                return wrong(
                    "has role_arn, but no web_identity_token_file: to assume a role with other \
                     credentials, use a profile with credential_process",
                );
            }
            (None, None) => match value("credential_process").map(|line| split_words(&line)) {
                Some(Some(words)) if !words.is_empty() => Issuer::Process(words),
                Some(_) => return wrong("has a credential_process with an unclosed quotation"),
                None => {
                    return wrong(
                        "has no credentials: write aws_access_key_id and aws_secret_access_key, \
                         or role_arn and web_identity_token_file, or credential_process",
                    );
                }
            },
        };
        Ok(Source::Issuer(issuer))
    }

    /// Returns the address of STS. The global endpoint is never assumed, because it may be in the
    /// region that fails.
    fn sts(&self, env: Lookup<'_>) -> Result<Url, Failure> {
        if let Some(url) = &self.sts_url {
            return Ok(url.clone());
        }
        let first =
            |names: [&'static str; 2]| names.into_iter().find_map(|it| Some((it, env(it)?)));
        if let Some((name, text)) = first(["AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"]) {
            return parse_api_url(&text).map_err(|why| Failure::Denied(format!("{name} {why}")));
        }
        let Some((name, region)) = first(["AWS_REGION", "AWS_DEFAULT_REGION"]) else {
            return Err(Failure::Denied(
                "a web identity needs the address of STS: set `sts_url` in driver.toml, or AWS_REGION"
                    .to_owned(),
            ));
        };
        if !region.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(Failure::Denied(format!("{name} is not a region such as eu-west-1")));
        }
        let china = if region.starts_with("cn-") { ".cn" } else { "" };
        let host = format!("sts.{region}.amazonaws.com{china}");
        Ok(Url { tls: true, host, port: 443, path: "/".to_owned() })
    }
}

type FindSts<'a> = &'a dyn Fn() -> Result<Url, Failure>;

/// Follows the order of AWS's own libraries, but ends before the instance metadata service.
fn of_environment(env: Lookup<'_>, sts: FindSts<'_>) -> Result<Source, Failure> {
    let denied = |text: &str| Err(Failure::Denied(text.to_owned()));
    if let Some(credentials) = key(&|key| env(&key.to_ascii_uppercase())) {
        return Ok(Source::Key { credentials, place: "AWS_ACCESS_KEY_ID".to_owned() });
    }
    if let Some(file) = env("AWS_WEB_IDENTITY_TOKEN_FILE") {
        let Some(role) = env("AWS_ROLE_ARN") else {
            return denied("AWS_WEB_IDENTITY_TOKEN_FILE is set, but AWS_ROLE_ARN is not");
        };
        let session = env("AWS_ROLE_SESSION_NAME");
        return Ok(Source::Issuer(web_identity(sts()?, role, session, file.into())));
    }
    if let Some(text) = env("AWS_CONTAINER_CREDENTIALS_FULL_URI") {
        let url = parse_container_url(&text)
            .map_err(|why| Failure::Denied(format!("AWS_CONTAINER_CREDENTIALS_FULL_URI {why}")))?;
        let file = env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
        let token = file.map(|file| ContainerToken::File(file.into()));
        let token =
            token.or_else(|| env("AWS_CONTAINER_AUTHORIZATION_TOKEN").map(ContainerToken::Text));
        return Ok(Source::Issuer(Issuer::Container { url, token }));
    }
    if env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").is_some() {
        return denied(
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI names no host, and the driver assumes none: set \
             AWS_CONTAINER_CREDENTIALS_FULL_URI to the whole URL",
        );
    }
    denied(
        "Route 53 needs credentials: set `credentials` in driver.toml, or AWS_ACCESS_KEY_ID and \
         AWS_SECRET_ACCESS_KEY, or AWS_WEB_IDENTITY_TOKEN_FILE, or \
         AWS_CONTAINER_CREDENTIALS_FULL_URI. An instance's role needs credential_process",
    )
}

fn key(value: Lookup<'_>) -> Option<Credentials> {
    let (id, secret) = (value("aws_access_key_id")?, value("aws_secret_access_key")?);
    Some(Credentials { id, secret, token: value("aws_session_token") })
}

fn web_identity(sts: Url, role: String, session: Option<String>, token_file: PathBuf) -> Issuer {
    let session = session.unwrap_or_else(|| "biplane-driver".to_owned());
    Issuer::WebIdentity { sts, role, session, token_file }
}

/// Parses the URL of an API that receives credentials. Plain HTTP is allowed only for loopback.
///
/// # Errors
/// Returns what is wrong, as the rest of a sentence that begins with the setting.
pub fn parse_api_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|url| !url.path.contains('?'));
    let url = url.ok_or_else(|| NO_URL.to_owned())?;
    if url.tls || is_loopback(&url) {
        Ok(url)
    } else {
        Err("would send credentials without TLS: use https".to_owned())
    }
}

/// Parses the URL of container credentials. Plain HTTP is allowed only for addresses that do not
/// leave the host or its link, as those of ECS and EKS.
///
/// # Errors
/// Returns what is wrong, as the rest of a sentence that begins with the setting.
pub fn parse_container_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|_| NO_URL.to_owned())?;
    let is_near = url.host.parse().is_ok_and(|ip| match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        // AWS gives its link-local services IPv6 addresses in this network.
        IpAddr::V6(ip) => ip.segments().starts_with(&[0xfd00, 0xec2]),
    });
    if url.tls || is_near || is_loopback(&url) {
        Ok(url)
    } else {
        Err("would fetch credentials without TLS: use https, or a loopback or link-local address"
            .to_owned())
    }
}

const NO_URL: &str = "is not a URL like https://HOST:PORT";

fn is_loopback(url: &Url) -> bool {
    url.host == "localhost" || url.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key { place, .. } => write!(f, "the access key in {place}"),
            Self::Issuer(issuer) => issuer.fmt(f),
        }
    }
}

impl fmt::Display for Issuer {
    /// Leaves out a URL's path and a program's arguments, which may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::WebIdentity { sts, role, .. } => {
                write!(f, "the web identity for {} at {}", detail(role), sts.authority())
            }
            Self::Container { url, .. } => write!(f, "the container endpoint {}", url.authority()),
            Self::Process(words) => write!(f, "the credential_process `{}`", detail(&words[0])),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the name of the source, or the failure. Nothing is contacted.
    fn chosen(settings: &CredentialSettings, variables: &str) -> String {
        let env = |name: &str| {
            let mut all = variables.split(' ').filter_map(|it| it.split_once('='));
            all.find(|(key, _)| format!("AWS_{key}") == name).map(|(_, value)| value.to_owned())
        };
        settings.source_in(&env).map_or_else(|failure| failure.to_string(), |it| it.to_string())
    }

    #[test]
    fn environment_selects_the_source_and_no_address_is_assumed() {
        let web = "WEB_IDENTITY_TOKEN_FILE=/t ROLE_ARN=r";
        let container = "CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1:1/secret";
        let relative = "CONTAINER_CREDENTIALS_RELATIVE_URI=/v2";
        for (variables, ending) in [
            (format!("{web} ACCESS_KEY_ID=a SECRET_ACCESS_KEY=b"), "key in AWS_ACCESS_KEY_ID"),
            (format!("{web} {container} REGION=xx-1"), "for r at sts.xx-1.amazonaws.com"),
            (format!("{web} DEFAULT_REGION=cn-x-1"), "at sts.cn-x-1.amazonaws.com.cn"),
            (format!("{web} REGION=xx-1 ENDPOINT_URL_STS=http://[::1]:2"), "at [::1]:2"),
            (format!("{web} ENDPOINT_URL=http://sts.example"), "without TLS: use https"),
            (format!("{web} REGION=a.example/"), "is not a region such as eu-west-1"),
            (web.to_owned(), "set `sts_url` in driver.toml, or AWS_REGION"),
            ("WEB_IDENTITY_TOKEN_FILE=/t".to_owned(), "but AWS_ROLE_ARN is not"),
            (format!("{container} {relative}"), "the container endpoint 127.0.0.1:1"),
            (container.replace("127.0.0.1", "192.0.2.1"), "loopback or link-local address"),
            (relative.to_owned(), "to the whole URL"),
            (String::new(), "needs credential_process"),
        ] {
            let found = chosen(&CredentialSettings::default(), &variables);
            assert!(found.ends_with(ending), "{variables}: {found}");
        }
    }

    #[test]
    fn plain_http_is_accepted_for_link_local_container_endpoints_only() {
        for (host, is_accepted) in [
            ("169.254.9.9", true),
            ("[fd00:ec2::9]", true),
            ("[fd00:1::9]", false),
            ("a.test", false),
        ] {
            let url = format!("http://{host}/");
            assert_eq!(parse_container_url(&url).is_ok(), is_accepted, "{host}");
            assert!(parse_api_url(&url).is_err(), "{host}");
        }
    }

    #[test]
    fn profile_selects_the_source_instead_of_the_environment() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let settings = CredentialSettings {
            file: Some(file.path().to_owned()),
            profile: "dns".to_owned(),
            ..CredentialSettings::default()
        };
        for (keys, part) in [
            ("credential_process = '/my tool' --password=x", "credential_process `/my tool`"),
            ("credential_process = '/my tool", "unclosed quotation"),
            ("role_arn = r\r\nweb_identity_token_file = t", "web identity for r at sts.xx-1."),
            ("role_arn = r\r\nsource_profile = other", "use a profile with credential_process"),
            ("region = xx-1", "has no credentials"),
        ] {
            std::fs::write(&file, format!("\u{feff}[profile dns]\r\n{keys}\r\n")).unwrap();
            let found = chosen(&settings, "ACCESS_KEY_ID=a SECRET_ACCESS_KEY=b REGION=xx-1");
            assert!(found.contains(part) && !found.contains("password"), "{found}");
        }
    }
}
