//! Checks whether a node (a controller or a standalone observer) has the files that health checks
//! name: secrets to send, and CA certificates.

use std::fs;
use std::path::PathBuf;

use biplane_config::ClusterText;
use biplane_kernel::ledger::Cluster;
use biplane_model::{Endpoint, ProbeKind};
use biplane_net::secret_hosts::{SecretHosts, UnlistedHost};

/// A file that a health check refers to.
struct ReferencedFile {
    /// Key path of the check in the cluster file.
    keys: Vec<String>,
    path: String,
    /// Whether the check sends the file's contents, as opposed to using it as a CA.
    secret: bool,
    /// The endpoints of the check.
    endpoints: Vec<Endpoint>,
}

/// A check in the cluster file.
struct Check<'a> {
    keys: Vec<String>,
    kind: &'a ProbeKind,
    endpoints: Vec<Endpoint>,
}

/// Returns every check in a cluster file.
fn checks(cluster: &Cluster) -> impl Iterator<Item = Check<'_>> {
    let of_services = cluster.services.iter().flat_map(|(name, service)| {
        service.checks.iter().filter_map(move |(check, settings)| {
            let target = settings.targets.values().next()?;
            let keys = ["services", name.as_str(), "checks", check.as_str()];
            let endpoints = settings.targets.values().map(|it| it.endpoint.clone()).collect();
            Some(Check { keys: keys.map(str::to_owned).to_vec(), kind: &target.kind, endpoints })
        })
    });
    let of_drills = cluster.groups.iter().filter_map(|(name, group)| {
        let check = group.abort.as_ref()?.check.as_ref()?;
        let keys = ["groups", name.as_str(), "abort", "check"];
        let endpoints = vec![check.endpoint.clone()];
        Some(Check { keys: keys.map(str::to_owned).to_vec(), kind: &check.kind, endpoints })
    });
    let of_doors = cluster.routes.iter().filter_map(|(name, route)| {
        let keys = ["routes", name.as_str(), "public_endpoint"];
        let (kind, endpoints) =
            (&route.door_check.as_ref()?.kind, Vec::from_iter(route.front_door.clone()));
        Some(Check { keys: keys.map(str::to_owned).to_vec(), kind, endpoints })
    });
    of_services.chain(of_drills).chain(of_doors)
}

fn named_by(cluster: &Cluster) -> Vec<ReferencedFile> {
    let mut named = Vec::new();
    for Check { keys, kind, endpoints } in checks(cluster) {
        let mut note = |path: &str, secret| {
            let (keys, endpoints) = (keys.clone(), endpoints.clone());
            named.push(ReferencedFile { keys, path: path.to_owned(), secret, endpoints });
        };
        if kind.ca().starts_with('/') {
            note(kind.ca(), false);
        }
        kind.fields()
            .into_iter()
            .flat_map(|fields| fields.secret_files())
            .for_each(|path| note(path, true));
    }
    named
}

/// Returns a warning, with its line in the cluster file, for each file that this node cannot read
/// or may not send. `secrets` lists the directories whose files it may send to `hosts`.
pub(crate) fn missing(
    source: &ClusterText,
    cluster: &Cluster,
    secrets: &[PathBuf],
    hosts: &SecretHosts,
) -> Vec<String> {
    let describe = |named: ReferencedFile| {
        let why = obstacle(&named, secrets).or_else(|| unlisted(&named, hosts))?;
        let keys: Vec<&str> = named.keys.iter().map(String::as_str).collect();
        Some(format!(
            "{}: `{}`: {why}; this check does not run here",
            source.place_of(&keys),
            keys.join(".")
        ))
    };
    named_by(cluster).into_iter().filter_map(describe).collect()
}

fn obstacle(
    ReferencedFile { path, secret, .. }: &ReferencedFile,
    secrets: &[PathBuf],
) -> Option<String> {
    let real = match fs::File::open(path).and_then(|_| fs::canonicalize(path)) {
        Ok(real) => real,
        Err(error) => return Some(format!("this host cannot read {path}: {error}")),
    };
    let holds = |dir: &PathBuf| fs::canonicalize(dir).is_ok_and(|dir| real.starts_with(dir));
    let elsewhere = *secret && !secrets.iter().any(holds);
    elsewhere.then(|| {
        format!(
            "this host may not send {path}: add its directory to `secrets` in the controller's file"
        )
    })
}

fn unlisted(named: &ReferencedFile, hosts: &SecretHosts) -> Option<String> {
    let why = named.endpoints.iter().find_map(|endpoint| hosts.check(endpoint).err())?;
    named.secret.then(|| format!("{why}: {} in the controller's file", UnlistedHost::ADVICE))
}

/// Returns a hint if checks refer to files, which cannot be verified without `controller.toml`.
pub(crate) fn of_nodes(cluster: &Cluster) -> Option<String> {
    let named = named_by(cluster);
    let ReferencedFile { keys, path, .. } = named.first()?;
    let more = match named.len() - 1 {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    Some(format!(
        "`{}` reads {path} on every controller{more}: `biplane config check controller.toml` on that host says whether it can",
        keys.join(".")
    ))
}
