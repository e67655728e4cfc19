//! Reads the certificates, keys, tokens, secrets and stored state that a process reads when it
//! starts.
//!
//! The findings are warnings, because a file may be checked on one machine and used on another. If
//! none of the process's credentials exists here, they are not checked.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use biplane_config::{ClusterText, Faults};
use biplane_gateway::{AccessLogTarget, Listen, ListenerFiles};
use biplane_io::agent::{FenceStore, RunningHooks};
use biplane_kernel::ledger::Cluster;
use biplane_model::{Expiry, MemberName};
use biplane_net::identity::{
    CompanyTls, OwnCertificate, TlsFiles, Tokens, certified_client_tls, check_ssl_cert_file,
    watch_bundle,
};
use biplane_runtime::clock::Clock;
use biplane_runtime::config::{
    AgentSettings, ClientSettings, Credential, DriverSettings, GatewaySettings, NodeSettings,
    ObserverSettings,
};
use biplane_runtime::gateway::{acme_challenges, watched_certificates};
use biplane_runtime::node::dns::transfers;
use biplane_runtime::node::parts::{NodeParts, notifier};
use biplane_runtime::node::{NodeError, check_authorities};
use biplane_runtime::observer::check_data_dir;
use biplane_storage::{Identity, check_dir};
use rustix::fs::{Access, access};
use rustix::io::Errno;

use super::programs::{Source, is_missing};
use super::{check_files, ignored, tls_files};
use crate::client::reach;

/// A file, and the key that names it.
type Named<'a> = (&'a str, &'a Path);

/// The findings of `config check` for a file that its process can parse.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) warnings: Vec<String>,
    /// Those of `warnings` that leave nothing to correct: descriptions of the settings, and advice
    /// on what only the check of another file can verify.
    pub(crate) notes: Vec<String>,
    /// Whether none of the process's credentials exists on this machine.
    pub(crate) lacks_credentials: bool,
    /// The keys without effect in a cluster file.
    pub(crate) idle: Option<Faults>,
}

impl Findings {
    /// Adds warnings.
    pub(crate) fn and(mut self, warnings: impl IntoIterator<Item = String>) -> Self {
        self.warnings.extend(warnings);
        self
    }

    /// Adds a warning if this user cannot use the data directory, or else the fault that `read`
    /// finds in it. Like the credentials, it is not checked if they are on another machine.
    fn and_data_dir(
        self,
        source: &Source<'_>,
        dir: &Path,
        read: impl FnOnce() -> Option<String>,
    ) -> Self {
        if self.lacks_credentials {
            return self;
        }
        self.and(unusable_dir(dir).or_else(read).map(|why| source.warning_at(&["data_dir"], &why)))
    }
}

/// Returns why a gateway with `acme` would not start, or would get no certificate.
fn against_acme(file: &GatewaySettings) -> Option<String> {
    let answers = |listen: &Listen| listen.http.is_some() && listen.address.port() == 80;
    match acme_challenges(file) {
        Err(error) => Some(error.to_string()),
        Ok(Some(_)) if !file.listen.iter().any(answers) => Some(
            "`acme` gets no certificate unless port 80 leads to this gateway: add a listener for it with mode = \"http\"".to_owned(),
        ),
        Ok(_) => None,
    }
}

/// Returns a warning for each file that cannot be opened, or the warnings of `read` if all can. If
/// none of the files exists, they may be on another machine, so only that fact is returned.
fn with_files(
    source: &Source<'_>,
    named: &[Named<'_>],
    read: impl FnOnce() -> Vec<String>,
) -> Findings {
    if named.iter().all(|(_, path)| is_missing(path)) {
        return Findings { lacks_credentials: true, ..Findings::default() };
    }
    let unreadable = |(key, path): &Named<'_>| {
        let error = File::open(path).err()?;
        let why = format!("{} cannot be read on this machine: {error}", path.display());
        Some(source.warning_at(&[key], &why))
    };
    let warnings: Vec<String> = named.iter().filter_map(unreadable).collect();
    Findings::default().and(if warnings.is_empty() { read() } else { warnings })
}

/// Returns a warning if the certificate has expired, or would raise an alarm.
fn ending(file: &str, expiry: &Expiry) -> Option<String> {
    let Expiry { until, authority, .. } = expiry;
    let now = Clock.wall();
    let whose = authority
        .as_ref()
        .map_or_else(|| file.to_owned(), |name| format!("the authority `{name}` of {file}"));
    let state = if *until < now { "has expired" } else { "expires soon" };
    expiry.is_due(now).then(|| format!("{whose} {state} ({until}): renew it"))
}

/// Returns a warning for each `ca` file of the cluster's health checks that would raise an alarm.
fn check_endings(source: &Source<'_>, cluster: &Cluster) -> Vec<String> {
    let watched = check_authorities::watched(cluster);
    let endings = watched.iter().filter_map(|it| ending(&it.file, &it.expiry));
    endings.map(|why| source.warning_at(&["cluster"], &why)).collect()
}

/// Returns the fault in a process's own certificate, or else warnings about its expiry.
fn own_certificate(source: &Source<'_>, files: &TlsFiles, fault: Option<String>) -> Vec<String> {
    if let Some(why) = fault {
        return vec![format!("{}: {why}", source.file.display())];
    }
    let expiries = OwnCertificate::read(files).map(|own| own.expiries()).unwrap_or_default();
    let file = files.certificate.display().to_string();
    let endings = expiries.iter().filter_map(|expiry| ending(&file, expiry));
    endings.map(|why| source.warning_at(&["certificate"], &why)).collect()
}

fn tls_files(ca: &Path, certificate: &Path, key: &Path) -> TlsFiles {
    TlsFiles { ca: ca.to_owned(), certificate: certificate.to_owned(), key: key.to_owned() }
}

/// Returns warnings about the files of a controller, and about settings that have no effect.
pub(crate) fn of_node(source: &Source<'_>, settings: &NodeSettings) -> Findings {
    let NodeSettings { ca, certificate, key, tokens, .. } = settings;
    let cluster = tls_files::cluster_of(&settings.cluster).map(Arc::new);
    let mut controllers = cluster.iter().flat_map(|cluster| cluster.members.values());
    let is_witness = controllers.any(|it| it.name == settings.member && it.api_address.is_none());
    let mut named: Vec<Named<'_>> = vec![("ca", ca), ("certificate", certificate), ("key", key)];
    named.extend((!is_witness).then_some(("tokens", tokens.as_path())));
    let files = tls_files(ca, certificate, key);
    let (optional, mut endings) = optional_files(source, settings);
    let mut faults = with_files(source, &named, || {
        let fault = tls_files::of_node(settings);
        let mut found = Vec::new();
        let list = if fault.is_some() { &mut found } else { &mut endings };
        list.extend(own_certificate(source, &files, fault));
        match (!is_witness).then(|| Tokens::load(tokens)) {
            Some(Err(error)) => found.push(source.warning_at(&["tokens"], &error.without_advice())),
            Some(Ok(read)) if read.are_all_expired(Clock.wall()) => {
                let why = format!("all tokens in {} have expired: add a new one", tokens.display());
                endings.push(source.warning_at(&["tokens"], &why));
            }
            _ => {}
        }
        endings.extend(cluster.iter().flat_map(|cluster| check_endings(source, cluster)));
        let identity = cluster.as_deref().and_then(|cluster| identity_of(settings, cluster));
        // Without its cluster file, the controller is not installed here, so no disk was lost.
        if !is_missing(&settings.cluster)
            && let Err(error) = check_dir(&settings.data_dir, identity.as_ref())
        {
            found.push(source.warning_at(&["data_dir"], &error.to_string()));
        }
        found
    })
    .and(optional);
    // `NodeParts::read` is the controller's own startup code. It stops at the first fault, which
    // could repeat a fault from above, so run it only if there is none.
    if let Some(cluster) = cluster.as_ref().filter(|_| certificate.exists())
        && faults.warnings.is_empty()
        && let Err(error) = NodeParts::read(settings, Arc::clone(cluster), None)
    {
        faults.warnings.push(format!("{}: {error}", source.file.display()));
    }
    let backups = settings.backup.as_ref().and_then(|it| not_a_directory(&it.directory));
    let backups = backups.map(|why| source.warning_at(&["backup"], &why));
    let logins = of_oidc(source, settings, cluster.as_deref());
    faults.and(endings).and(backups).and(logins).and(ignored::of_node(
        source,
        settings,
        &files,
        cluster.as_deref(),
    ))
}

/// Returns warnings about the files that `[oidc]` names, and about names that the cluster lacks.
fn of_oidc(source: &Source<'_>, settings: &NodeSettings, cluster: Option<&Cluster>) -> Vec<String> {
    let Some(oidc) = &settings.oidc else { return Vec::new() };
    let unusable = oidc.check_files().err().map(|why| source.warning_at(&["oidc"], &why));
    let mut warnings = Vec::from_iter(unusable);
    let Some(cluster) = cluster else { return warnings };
    let mut warn = |keys: &[&str], why: &str| warnings.push(source.warning_at(keys, why));
    let file = settings.cluster.display();
    let serves = |name: &MemberName| cluster.serving().any(|controller| controller.name == *name);
    if cluster.members.values().any(|it| it.name == settings.member) && !serves(&settings.member) {
        warn(&["oidc"], "has no effect, because a witness serves no API: remove it");
    }
    for (value, grant) in &oidc.roles {
        for group in grant.groups.iter().filter(|group| !cluster.groups.contains_key(*group)) {
            warn(&["oidc", "roles", value], &format!("{file} has no group `{group}`: correct it"));
        }
        for team in grant.teams.iter().filter(|it| !cluster.teams().contains(it)) {
            warn(
                &["oidc", "roles", value],
                &format!("no group in {file} has the team `{team}`: correct it"),
            );
        }
    }
    for name in oidc.consoles.keys().filter(|name| !serves(name)) {
        let why = format!("{file} has no controller `{name}` with an API: correct the name");
        warn(&["oidc", "consoles", name.as_str()], &why);
    }
    warnings
}

/// Returns the identity that the controller's store must have, if the cluster file lists it.
fn identity_of(settings: &NodeSettings, cluster: &Cluster) -> Option<Identity> {
    let member = cluster.members.values().find(|it| it.name == settings.member)?.id;
    let members = cluster.members.keys().copied().collect();
    Some(Identity { cluster: cluster.name.to_string(), member, members })
}

/// Returns a warning if a file is in the way of the backup directory. A missing directory is no
/// fault, because the controller creates it.
fn not_a_directory(backups: &Path) -> Option<String> {
    let file = file_in_the_way(backups)?.display();
    Some(format!("{file} is not a directory, so every backup would fail: correct `directory`"))
}

fn file_in_the_way(dir: &Path) -> Option<&Path> {
    dir.ancestors().find(|it| it.exists()).filter(|it| !it.is_dir())
}

/// Returns why this user cannot keep files in `dir`. A missing directory is no fault, because the
/// process or its systemd unit creates it.
fn unusable_dir(dir: &Path) -> Option<String> {
    if let Some(file) = file_in_the_way(dir) {
        return Some(format!(
            "{} is not a directory: move it, or correct the path",
            file.display()
        ));
    }
    let all = Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK;
    let error = access(dir, all).err().filter(|error| *error != Errno::NOENT)?;
    Some(format!(
        "this user cannot write to {}: {error}. Run the check as the process's user, or correct the directory",
        dir.display()
    ))
}

/// Checks the files for a controller's console, its receivers of alarms and its secondary DNS
/// servers. Returns the faults, and the warnings about expiry.
fn optional_files(source: &Source<'_>, settings: &NodeSettings) -> (Vec<String>, Vec<String>) {
    let (mut warnings, mut expiring) = (Vec::new(), Vec::new());
    let mut warn = |key: &str, why: String| warnings.push(source.warning_at(&[key], &why));
    if let Some(files) = &settings.console {
        match CompanyTls::read(files) {
            Ok(tls) => {
                let watched = tls.watched(&files.certificate);
                let endings = watched.iter().filter_map(|it| ending(&it.file, &it.expiry));
                expiring.extend(endings.map(|why| source.warning_at(&["console"], &why)));
            }
            Err(error) => warn("console", error.to_string()),
        }
    }
    if let Err(error) = transfers(settings) {
        warn("secondaries", error.to_string());
    }
    if let Err(error) = notifier(settings) {
        let table = if matches!(error, NodeError::Proxy(_)) { "proxy" } else { "notify" };
        warn(table, error.to_string());
    }
    for ca in settings.notify.values().filter_map(|local| local.ca.as_ref()) {
        let watched = watch_bundle("", ca);
        let endings = watched.iter().filter_map(|it| ending(&it.file, &it.expiry));
        expiring.extend(endings.map(|why| source.warning_at(&["notify"], &why)));
    }
    warnings.extend(check_ssl_cert_file().err().map(|error| error.to_string()));
    (warnings, expiring)
}

/// Returns warnings about the files of a standalone observer.
pub(crate) fn of_observer(source: &Source<'_>, settings: &ObserverSettings) -> Findings {
    let ObserverSettings { observer, ca, certificate, key, cluster: file, .. } = settings;
    with_files(source, &[("ca", ca), ("certificate", certificate), ("key", key)], || {
        let files = tls_files(ca, certificate, key);
        let mut found = own_certificate(source, &files, tls_files::of_observer(settings));
        let name = file.display();
        let Some((cluster, text)) = tls_files::cluster_of(file).zip(ClusterText::read(file).ok())
        else {
            let why = format!("{name} is not valid: `biplane config check {name}` shows why");
            found.push(source.warning_at(&["cluster"], &why));
            return found;
        };
        if !cluster.observers.values().any(|it| it.name == *observer) {
            let why = format!("{name} has no observer `{observer}`: add it, or correct the name");
            found.push(source.warning_at(&["observer"], &why));
        }
        found.extend(check_files::missing(
            &text,
            &cluster,
            &settings.secrets,
            &settings.secret_hosts,
        ));
        found.extend(check_endings(source, &cluster));
        found
    })
    .and_data_dir(source, &settings.data_dir, || {
        let cluster = tls_files::cluster_of(file)?;
        check_data_dir(&settings.data_dir, observer, &cluster).err().map(|error| error.to_string())
    })
}

/// Returns warnings about the files with which a process logs in by token.
fn of_token_user(source: &Source<'_>, ca: &Path, token: &Path) -> Findings {
    with_files(source, &[("ca", ca), ("token", token)], || {
        let mut found =
            Vec::from_iter(tls_files::of_ca(ca).map(|why| source.warning_at(&["ca"], &why)));
        let words = reach::read(token).map(|text| text.split_whitespace().count());
        if !words.is_ok_and(|count| count == 1) {
            let why = format!("{} must hold one token, and nothing else", token.display());
            found.push(source.warning_at(&["token"], &why));
        }
        found
    })
}

/// Returns warnings about the credentials of a gateway, and the certificates of its listeners.
pub(crate) fn of_gateway(source: &Source<'_>, settings: &GatewaySettings) -> Findings {
    let unusable = |listen: &Listen| Some(ListenerFiles::read(listen).err()?.to_string());
    let of_log = settings.access_log.as_ref().map(AccessLogTarget::check).and_then(Result::err);
    let watched = watched_certificates(&settings.listen);
    let endings = watched.iter().filter_map(|it| ending(&it.file, &it.expiry));
    let of_listeners = settings
        .listen
        .iter()
        .filter_map(unusable)
        .chain(endings)
        .chain(against_acme(settings))
        .chain(of_log.map(|it| it.to_string()));
    let of_listeners = of_listeners.chain(ignored::of_listeners(&settings.listen));
    let found = of_token_user(source, &settings.ca, &settings.token)
        .and(of_listeners.map(|why| format!("{}: {why}", source.file.display())));
    // Without a packet-filter fence, a gateway starts even if its data directory is unusable.
    match settings.data_dir.as_ref().filter(|_| settings.kernel_gate.is_some()) {
        Some(dir) => found
            .and_data_dir(source, dir, || FenceStore::check(dir).err().map(|it| it.to_string())),
        None => found,
    }
}

/// Returns warnings about the credentials and the data directory of an agent.
pub(crate) fn of_agent(source: &Source<'_>, settings: &AgentSettings) -> Findings {
    let dir = &settings.data_dir;
    let read = || {
        let opened = FenceStore::check(dir).and_then(|_| RunningHooks::open(dir));
        opened.err().map(|error| error.to_string())
    };
    of_token_user(source, &settings.ca, &settings.token).and_data_dir(source, dir, read)
}

/// Returns warnings about the credentials and the data directory of a driver, and about the
/// expiry of its targets' authorities.
pub(crate) fn of_driver(source: &Source<'_>, settings: &DriverSettings) -> Findings {
    let endings = settings.targets.iter().filter_map(|target| {
        let watched = watch_bundle("", target.ca()?).pop()?;
        let why = ending(&watched.file, &watched.expiry)?;
        Some(source.warning_at(&["targets", &target.name, "ca"], &why))
    });
    of_token_user(source, &settings.ca, &settings.token)
        .and_data_dir(source, &settings.data_dir, || None)
        .and(endings)
}

/// Returns warnings about the credentials of a client.
pub(crate) fn of_client(source: &Source<'_>, settings: &ClientSettings) -> Findings {
    let ca = &settings.ca;
    let login = source.file.with_file_name(reach::LOGIN_FILE);
    if login.is_file() {
        return of_token_user(source, ca, &login);
    }
    match &settings.credential {
        Credential::Token(token) => of_token_user(source, ca, token),
        Credential::Certificate(certificate, key) => {
            with_files(source, &[("ca", ca), ("certificate", certificate), ("key", key)], || {
                let fault = certified_client_tls(ca, certificate, key).err();
                let fault = fault.map(|error| error.without_advice());
                own_certificate(source, &tls_files(ca, certificate, key), fault)
            })
        }
    }
}
