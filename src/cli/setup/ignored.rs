//! Finds settings in `controller.toml` and `gateway.toml` that are valid but have no effect. Also finds
//! settings that the cluster file requires of a controller and that its `controller.toml` lacks.

use biplane_gateway::Listen;
use biplane_kernel::ledger::{Chat, ChatService, Cluster, Format, Notify, NotifyKind};
use biplane_model::NotifyName;
use biplane_net::identity::{CompanyTls, OwnCertificate, TlsFiles, Tokens, unused_sites};
use biplane_runtime::config::{LocalNotify, NodeSettings};

use super::programs::Source;

/// The placeholder for a receiver's token in its URL or template.
const TOKEN: &str = "${token}";

/// Compares `controller.toml` with its certificates, its tokens and its cluster file.
pub(crate) fn of_node(
    source: &Source<'_>,
    settings: &NodeSettings,
    files: &TlsFiles,
    cluster: Option<&Cluster>,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut warn = |keys: &[&str], why: &str| warnings.push(source.warning_at(keys, why));
    let console = settings.console.as_ref().and_then(|files| CompanyTls::read(files).ok());
    let own = OwnCertificate::read(files).ok();
    if console.zip(own).is_some_and(|(console, own)| !console.is_shown_beside(&own)) {
        let why = "no browser gets this certificate: it needs a DNS name that the controller's own certificate does not have";
        warn(&["console"], why);
    }
    for name in Tokens::load(&settings.tokens).unwrap_or_default().overridden() {
        let why = format!("the line of `{name}` has no effect: a later one has the same hash");
        warn(&["tokens"], &why);
    }
    let Some(cluster) = cluster else { return warnings };
    let file = settings.cluster.display();
    let lacks = |kind: &str| {
        format!("{file} has no such {kind}: correct the name, unless that file is out of date")
    };
    let controller = cluster.members.values().find(|controller| controller.name == settings.member);
    if settings.console.is_some() && controller.is_some_and(|it| it.api_address.is_none()) {
        warn(&["console"], "has no effect, because a witness serves no console: remove it");
    }
    for name in settings.notify.keys().filter(|name| !cluster.notify.contains_key(*name)) {
        warn(&["notify", name.as_str()], &lacks("receiver"));
    }
    for (name, notify) in &cluster.notify {
        let local = settings.notify.get(name).cloned().unwrap_or_default();
        for (key, why) in receiver_keys(name, notify, &local) {
            warn(&["notify", name.as_str(), key], why);
        }
    }
    for name in settings.devices.keys().filter(|name| !cluster.devices.contains_key(*name)) {
        warn(&["devices", name.as_str()], &lacks("device"));
    }
    for name in cluster.devices.keys().filter(|name| !settings.devices.contains_key(*name)) {
        warn(&["devices", name.as_str()], "is missing, so this controller cannot use the device");
    }
    for (name, secondary) in &settings.secondaries {
        for zone in secondary.zones.iter().filter(|zone| !cluster.zones.contains_key(*zone)) {
            warn(&["secondaries", name, "zones"], &format!("{zone}: {}", lacks("zone")));
        }
    }
    warnings
}

/// Returns each key of a receiver's table in `controller.toml` that is missing or has no effect, with the
/// text of its warning.
fn receiver_keys(
    name: &NotifyName,
    notify: &Notify,
    local: &LocalNotify,
) -> Vec<(&'static str, &'static str)> {
    const MISSING: &str = "is missing, so this controller cannot notify the receiver";
    const PROGRAM: &str = "has no effect, because the receiver is a program";
    let (secret, token, ca) = (local.secret.is_some(), local.token.is_some(), local.ca.is_some());
    let program = !local.program.is_empty();
    let rules = match &notify.kind {
        NotifyKind::Program {} => vec![
            (!program, "program", MISSING),
            (secret, "secret", PROGRAM),
            (token, "token", PROGRAM),
            (ca, "ca", PROGRAM),
        ],
        NotifyKind::Webhook { url } => {
            let format = notify.wording(name).format;
            let needs_token = url.contains(TOKEN)
                || format == Format::Pagerduty
                || matches!(&format, Format::Template(text) if text.contains(TOKEN));
            let sends_token = needs_token || format == Format::Alertmanager;
            let signs = matches!(&format, Format::Template(text) if text.contains("${sign}"));
            let missing = match notify.is_workflow() && notify.format.is_none() {
                true => {
                    "is missing; for Teams, write format = \"teams\" in the cluster file instead"
                }
                false => MISSING,
            };
            let useless = secret.then(|| useless_secret(notify, &format, signs)).flatten();
            vec![
                (!secret && (format == Format::Biplane || signs), "secret", missing),
                (useless.is_some(), "secret", useless.unwrap_or_default()),
                (!token && needs_token, "token", MISSING),
                (
                    token && !sends_token,
                    "token",
                    "is not sent: neither the URL nor the format has a place for it",
                ),
                (
                    ca && url.starts_with("http://"),
                    "ca",
                    "has no effect, because the URL is not https",
                ),
                (program, "program", "has no effect, because the receiver is a webhook"),
            ]
        }
    };
    rules.into_iter().filter(|(applies, ..)| *applies).map(|(_, key, why)| (key, why)).collect()
}

/// Explains why a chat service will not check a signature, although the receiver has a secret.
/// `signs` says whether the receiver's template has a place for the signature.
fn useless_secret(notify: &Notify, format: &Format, signs: bool) -> Option<&'static str> {
    let Some(Chat { service, at_vendor: true }) = notify.chat() else { return None };
    match (service, format) {
        (_, Format::Teams | Format::Wecom) => Some("has no effect: this chat checks no signature"),
        (ChatService::Feishu, Format::Template(_)) if !signs => Some(
            "has no effect: add \"timestamp\": \"${timestamp}\", \"sign\": \"${sign}\" to the template",
        ),
        _ => None,
    }
}

/// Returns a warning for each certificate that its listener never presents, because earlier
/// certificates cover all its DNS names.
pub(crate) fn of_listeners(listeners: &[Listen]) -> impl Iterator<Item = String> + '_ {
    let modes = listeners.iter().filter_map(|listen| listen.http.as_ref());
    modes.flat_map(|mode| unused_sites(&mode.certificates)).map(|files| {
        let file = files.certificate.display();
        format!("no client gets {file}: it has no DNS name that the earlier certificates lack")
    })
}
