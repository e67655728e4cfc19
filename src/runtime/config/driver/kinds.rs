//! Parses the keys of each kind of driver target.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use biplane_config::cluster::{domain_name, name_inside};
use biplane_config::limits;
use biplane_config::reader::{Placed, Section, path};
use biplane_drivers::{
    Addresses, CredentialSettings, FileSettings, HaproxySocket, Kind, KubernetesObject,
    KubernetesSettings, Rfc2136Settings, Route53Settings, Template, Transport, parse_api_url,
    parse_container_url,
};
use biplane_model::{Address, PlaneName, Url};

use super::records::{addresses, aliases, hosted_zone, per_plane, records};

type Read = fn(&Path, &Section<'_>) -> Option<Kind>;

const KINDS: [(&str, Read); 8] = [
    ("rfc2136", rfc2136),
    ("file", file_target),
    ("program", program),
    ("webhook", webhook),
    ("httproute", |file, section| kubernetes(file, section, http_route(section))),
    ("endpointslice", |file, section| {
        let planes = addresses(section, |_| {
            Some(
                "an EndpointSlice holds only IP addresses; `dnsendpoint` and `httproute` can lead to a name",
            )
        });
        let addresses = Addresses { planes, ..Addresses::default() };
        kubernetes(file, section, Some(KubernetesObject::EndpointSlice(addresses)))
    }),
    ("dnsendpoint", |file, section| {
        let records = records(section, "dns_name", None, domain_name);
        kubernetes(file, section, records.map(KubernetesObject::DnsEndpoint))
    }),
    ("route53", route53),
];

/// The default of `url` for Route 53.
const ROUTE_53: &str = "https://route53.amazonaws.com";

/// Reads `kind` and the keys of that kind, and finishes the section.
pub(super) fn read(file: &Path, section: &Section<'_>) -> Option<Kind> {
    let words = KINDS.map(|(word, _)| format!("\"{word}\"")).join(" or ");
    let read = section.parsed("kind", &words, |text| {
        let found = KINDS.iter().find(|(word, _)| *word == text);
        found.map(|(_, read)| *read).ok_or_else(|| format!("`{text}` is not known here"))
    });
    let kind = read.and_then(|read| read(file, section));
    // With an unknown kind, do not also report every other key as unknown.
    if read.is_some() || !section.has("kind") {
        section.finish();
    }
    kind
}

/// Returns a key for each resource that a target writes to, used to detect duplicates. Programs and
/// webhooks have none.
pub(super) fn places(kind: &Kind) -> Vec<String> {
    match kind {
        Kind::Rfc2136(it) => {
            it.servers.iter().map(|server| format!("{server} {}", it.records.name)).collect()
        }
        Kind::File(it) => vec![it.file.display().to_string()],
        Kind::Route53(it) => vec![format!("{} {}", it.zone_id, it.records.name)],
        Kind::Kubernetes(it) => {
            let kind = std::mem::discriminant(&it.object);
            vec![format!("{:?} {kind:?} {} {}", it.url, it.namespace, it.name)]
        }
        Kind::External { .. } => Vec::new(),
    }
}

/// Reads `server`: one address, or a list of them.
fn servers(section: &Section<'_>) -> Vec<Address> {
    const WRITE: &str = "HOST:PORT of the primary DNS server, or a list of them";
    let fault = |what| {
        section.fault(&section.place_of("server"), "server", what, &format!("write {WRITE}"))
    };
    let texts = section.scalars("server", WRITE);
    let most = limits::TARGET_SERVERS.max;
    if section.is_empty("server") {
        fault("is missing".to_owned());
    } else if texts.len() as u64 > most {
        fault(format!("has {} servers; the limit is {most}", texts.len()));
    }
    let mut servers = Vec::new();
    for text in texts {
        match address(&text.value) {
            Ok(server) if servers.contains(&server) => fault(format!("has {server} twice")),
            Ok(server) => servers.push(server),
            Err(what) => fault(what),
        }
    }
    servers
}

fn rfc2136(file: &Path, section: &Section<'_>) -> Option<Kind> {
    let servers = servers(section);
    let zone = section.parsed("zone", "the name of the zone", domain_name);
    let key = path(file, section, "key", "the path of a file with a TSIG key");
    let records = records(section, "name", zone.as_deref(), |text| match &zone {
        Some(zone) => name_inside(text, zone),
        None => Ok(text.to_owned()),
    });
    Some(Kind::Rfc2136(Rfc2136Settings { servers, zone: zone?, key: key?, records: records? }))
}

fn route53(file: &Path, section: &Section<'_>) -> Option<Kind> {
    let zone_id = section.parsed("zone_id", "the ID of the hosted zone", hosted_zone);
    let url = section.parsed_or_none("url", "the URL of the API", parse_api_url);
    let region = section.parsed_or_none("region", "a region of AWS", object_name);
    let account = section.text_or_none("account", "a label for the AWS account");
    let credentials = credentials(file, section);
    let mut records = records(section, "name", None, domain_name);
    let mut unused = Addresses::default();
    aliases(section, zone_id.as_deref(), records.as_mut().unwrap_or(&mut unused));
    Some(Kind::Route53(Route53Settings {
        url: url.or_else(|| Url::parse(ROUTE_53).ok())?,
        region: region.unwrap_or_else(|| "us-east-1".to_owned()),
        zone_id: zone_id?,
        credentials,
        account: account.map(|account| account.value),
        records: records?,
    }))
}

fn credentials(file: &Path, section: &Section<'_>) -> CredentialSettings {
    let profile = section.text_or_none("profile", "a profile of the credentials file");
    let settings = CredentialSettings {
        file: path_or_none(file, section, "credentials"),
        profile: profile.map_or_else(|| "default".to_owned(), |profile| profile.value),
        sts_url: section.parsed_or_none("sts_url", "the URL of STS", parse_api_url),
        container_url: section.parsed_or_none(
            "container_url",
            "the URL of container credentials",
            parse_container_url,
        ),
        container_token: path_or_none(file, section, "container_token"),
    };
    let fault =
        |key, what: &str, write| section.fault(&section.place_of(key), key, what.to_owned(), write);
    if settings.container_url.is_some() && settings.file.is_some() {
        fault("container_url", "is a second source beside `credentials`", "remove one of them");
    }
    if settings.container_token.is_some() && !section.has("container_url") {
        fault("container_token", "needs `container_url`", "add that, or remove `container_token`");
    }
    settings
}

fn file_target(file: &Path, section: &Section<'_>) -> Option<Kind> {
    let template = path(file, section, "template", "the path of a template");
    let written = path(file, section, "file", "the path of the file to write");
    let plane = section.parsed_or_none("plane", "the plane of this host", PlaneName::new);
    let [check, reload, verify] = ["check", "reload", "verify"].map(|key| {
        let template = |word: Placed<String>| {
            let fault = |what| section.fault(&word.place, key, what, "correct the tag");
            Template::parse(&word.value).map_err(|error| fault(error.to_string())).ok()
        };
        command(section, key).into_iter().filter_map(template).collect::<Vec<_>>()
    });
    let expect = section.parsed_or_none("expect", "a text that `verify` prints", Template::parse);
    let haproxy =
        section.parsed_or_none("haproxy", "the absolute path of a socket, or HOST:PORT", |text| {
            match text.starts_with('/') {
                true => Ok(HaproxySocket::Unix(PathBuf::from(text))),
                false => address(text).map(HaproxySocket::Tcp),
            }
        });
    let fault =
        |key, what: &str, write| section.fault(&section.place_of(key), key, what.to_owned(), write);
    if expect.is_some() && section.is_empty("verify") {
        fault("expect", "needs `verify`", "add that command, or remove `expect`");
    }
    let template = template?;
    let written = written?;
    if template == written {
        fault("file", "is the template itself", "write the path that the program reads");
    }
    let plain = |text: &str| text.chars().all(|c| c.is_alphanumeric() || "/._-+@".contains(c));
    if haproxy.is_some() && !(written.is_absolute() && written.to_str().is_some_and(plain)) {
        let write = "write the absolute path of haproxy.cfg, with letters, digits and / . _ - + @";
        fault("file", "cannot be the name of a map on HAProxy's socket", write);
    }
    let settings =
        FileSettings { template, file: written, plane, check, reload, verify, expect, haproxy };
    Some(Kind::File(settings))
}

fn program(_: &Path, section: &Section<'_>) -> Option<Kind> {
    let words = command(section, "program").into_iter().map(|word| word.value).collect();
    if section.is_empty("program") {
        let write = "write a program and its arguments, for example [\"/usr/local/bin/route\"]";
        section.fault(&section.place_of("program"), "program", "is missing".to_owned(), write);
    }
    Some(Kind::External {
        transport: Transport::Program(words),
        epoch_on_disk: epoch_on_disk(section),
    })
}

fn webhook(file: &Path, section: &Section<'_>) -> Option<Kind> {
    let url = section.parsed("url", "the URL of the webhook", Url::parse);
    let secret = path(file, section, "secret", "the path of a file with the secret that signs");
    let ca = path_or_none(file, section, "ca");
    let epoch_on_disk = epoch_on_disk(section);
    Some(Kind::External {
        transport: Transport::Webhook { url: url?, secret: secret?, ca },
        epoch_on_disk,
    })
}

fn epoch_on_disk(section: &Section<'_>) -> bool {
    section.choice("epoch", &[("target", false), ("disk", true)])
}

fn kubernetes(
    file: &Path,
    section: &Section<'_>,
    object: Option<KubernetesObject>,
) -> Option<Kind> {
    let url = section.parsed("url", "the URL of the API server", parse_api_url);
    let ca = path_or_none(file, section, "ca");
    let token = path(file, section, "token", "the path of a file with a service account's token");
    let namespace = section.parsed("namespace", "the namespace of the object", object_name);
    let name = section.parsed("name", "the name of the object", object_name);
    let url = url?;
    let token = token?;
    let namespace = namespace?;
    let name = name?;
    let object = object?;
    Some(Kind::Kubernetes(KubernetesSettings { url, ca, token, namespace, name, object }))
}

fn http_route(section: &Section<'_>) -> Option<KubernetesObject> {
    let mut backends = BTreeMap::new();
    per_plane(section, "backends", |table, key, plane| {
        let name = table.parsed_named(key, "a backend, as NAME or NAMESPACE/NAME", |text| {
            text.splitn(2, '/')
                .try_for_each(|part| object_name(part).map(drop))
                .map(|()| text.to_owned())
        });
        backends.extend(name.map(|name| (plane, name)));
    });
    if backends.values().collect::<BTreeSet<_>>().len() < backends.len().max(2) {
        let what = "needs a different backend for each plane".to_owned();
        let write = "write backends = { PLANE = \"SERVICE\", … }";
        section.fault(&section.place_of("backends"), "backends", what, write);
        return None;
    }
    Some(KubernetesObject::HttpRoute(backends))
}

fn command(section: &Section<'_>, key: &'static str) -> Vec<Placed<String>> {
    let words = section.list(key, "a list with a program and its arguments");
    if let Some(first) = words.first().filter(|first| !first.value.starts_with('/')) {
        let what = format!("`{}` is not an absolute path", first.value);
        section.fault(&first.place, key, what, "write the absolute path of the program");
    }
    words
}

fn path_or_none(file: &Path, section: &Section<'_>, key: &'static str) -> Option<PathBuf> {
    section.has(key).then(|| path(file, section, key, "the path of a file")).flatten()
}

fn address(text: &str) -> Result<Address, String> {
    Address::try_from(text.to_owned())
}

/// Validates a name that will become part of a URL path.
fn object_name(text: &str) -> Result<String, String> {
    let inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.';
    let fits =
        text.len() <= 253 && text.starts_with(char::is_alphanumeric) && text.chars().all(inner);
    fits.then(|| text.to_owned())
        .ok_or_else(|| format!("`{text}` is not a name of a-z, 0-9, - and ."))
}
