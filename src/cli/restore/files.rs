//! Writes the files of a restored cluster, in the layout of `biplane init`. The directory appears
//! atomically.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use biplane_kernel::ledger::AuditRecord;
use biplane_storage::audit::{AUDIT_DIR, Archive};
use biplane_storage::{Identity, birth_token, restore_dir, with_lineage};

use super::Plan;
use crate::client::reach;
use crate::exit::Failure;
use crate::setup::init::{
    InitError, InitOptions, NO_TOKENS, NewMember, Writer, write_clients, write_controller,
    write_observer, write_token,
};
use crate::setup::kubernetes::{JobTokens, write_secrets};
use crate::setup::new_cluster::entropy;
use crate::token::{day_of, in_days};

/// Lifetime of the certificates of a restored cluster, in days. It is the default of
/// `biplane init`.
const CERTIFICATE_DAYS: u16 = 3650;

/// The audit log of a surviving controller: its data directory, and the records of the entries
/// still in its store.
pub(super) type History<'a> = (&'a Path, &'a [AuditRecord]);

impl From<InitError> for Failure {
    fn from(error: InitError) -> Self {
        Self::failed(error.to_string(), "")
    }
}

/// Returns the expiry date of the new certificates, unless the authority expires earlier.
pub(super) fn certificates_until() -> (i32, u8, u8) {
    day_of(in_days(CERTIFICATE_DAYS))
}

pub(super) fn check_empty(out: &Path) -> Result<(), Failure> {
    if out.join("cluster.toml").exists() {
        return Err(Failure::failed(
            format!("{}: it is not empty: it holds the files of a cluster", out.display()),
            "if an earlier run of this command wrote them, they are complete: use them. Otherwise name a new directory",
        ));
    }
    let why = match fs::read_dir(out).map(|mut entries| entries.next().is_none()) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => error.to_string(),
        Ok(false) => "it is not empty".to_owned(),
        _ if out.file_name().is_none() => "it has no name of its own".to_owned(),
        _ => return Ok(()),
    };
    Err(Failure::failed(format!("{}: {why}", out.display()), "name a new directory"))
}

pub(super) fn write(plan: &Plan<'_>, history: Option<History<'_>>) -> Result<(), Failure> {
    let out = &plan.new.out;
    let name = out.file_name().unwrap_or_default().display();
    let prefix = format!("{name}.incomplete-");
    let partial = out.with_file_name(format!("{prefix}{}", std::process::id()));
    let writer = Writer { dir: &partial };
    writer.claim()?;
    let written = write_all(plan, &writer, history).and_then(|()| {
        let moved = fs::rename(&partial, out).and_then(|()| File::open(out.join(".."))?.sync_all());
        moved.map_err(|error| unwritten(out, &error))
    });
    if written.is_err() {
        let _ = fs::remove_dir_all(&partial);
    } else {
        remove_interrupted(&out.join(".."), &prefix);
    }
    written
}

/// Removes the incomplete directories that killed restores have left, because they hold keys and
/// tokens. A concurrent restore that loses its directory could not finish anyway, because the
/// output directory is already filled.
fn remove_interrupted(parent: &Path, prefix: &str) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let pid = name.to_str().and_then(|name| name.strip_prefix(prefix));
        if pid.is_some_and(|pid| pid.parse::<u32>().is_ok()) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

fn unwritten(path: &Path, error: &dyn std::fmt::Display) -> Failure {
    let next = "check the permissions and the free space, then run the command again";
    Failure::failed(format!("cannot write {}: {error}", path.display()), next)
}

fn write_all(
    plan: &Plan<'_>,
    writer: &Writer<'_>,
    history: Option<History<'_>>,
) -> Result<(), Failure> {
    let cluster = &plan.file.cluster;
    let options = InitOptions {
        certificates_until: certificates_until(),
        dir: writer.dir.to_owned(),
        cluster: cluster.name.clone(),
        members: cluster.members.values().map(NewMember::from).collect(),
        cluster_toml: Some(plan.file.text.clone()),
        entropy: Vec::new(),
    };
    writer.public("cluster.toml", &plan.file.text)?;
    writer.public("ca.crt", &plan.authority.issued.certificate)?;
    write_clients(writer, &options, cluster)?;
    let tokens = shared_tokens(plan, writer)?;
    // The Jobs' earlier tokens are only in the old Secrets, which may be lost.
    let suffix = format!("-{}", plan.lineage.generation());
    let jobs = plan.new.kubernetes.then(|| JobTokens::new(&suffix));
    let ids: Vec<_> = cluster.members.keys().copied().collect();
    for controller in &options.members {
        let own = token_file(plan, controller.name.as_str())
            .map(|file| reach::read(&file))
            .transpose()?;
        let kept = own.as_deref().unwrap_or(&tokens);
        let tokens = &match (&controller.api, &jobs) {
            (None, _) => NO_TOKENS.to_owned(),
            (Some(_), None) => kept.to_owned(),
            (Some(_), Some(jobs)) => format!("{}\n{}", kept.trim_end(), jobs.lines),
        };
        let birth =
            with_lineage(&birth_token(&entropy(16)[..16], ids.clone()), plan.ledger.lineage());
        write_controller(writer, &plan.authority, &options, controller, tokens, &birth)?;
        let data = writer.dir.join(controller.name.as_str()).join("data");
        let identity = Identity {
            cluster: cluster.name.to_string(),
            member: controller.id,
            members: ids.clone(),
        };
        restore_dir(&data, &identity, &plan.ledger).map_err(|error| unwritten(&data, &error))?;
        write_audit(&data, history, &plan.record).map_err(|error| unwritten(&data, &error))?;
    }
    for observer in cluster.observers.values() {
        write_observer(writer, &plan.authority, &options, observer)?;
    }
    if let Some(jobs) = &jobs {
        write_secrets(writer, &options.members, cluster, jobs)?;
    }
    Ok(())
}

/// Returns the path of a controller's `tokens` file in the authority's directory, if it holds any
/// token.
fn token_file(plan: &Plan<'_>, controller: &str) -> Option<PathBuf> {
    let file = plan.new.authority.join(controller).join("tokens");
    let has_token =
        |text: String| text.lines().any(|line| !line.starts_with('#') && !line.is_empty());
    (!plan.isolated && reach::read(&file).is_ok_and(has_token)).then_some(file)
}

/// Returns the `tokens` file for controllers that have none of their own. A cluster's initial
/// tokens are in these files, not in the backup. If no such file is left, new tokens are created.
fn shared_tokens(plan: &Plan<'_>, writer: &Writer<'_>) -> Result<String, Failure> {
    let mut old =
        plan.backup.ledger.config().into_iter().flat_map(|config| config.members.values());
    let Some(file) = old.find_map(|controller| token_file(plan, controller.name.as_str())) else {
        let admin = write_token(writer, "token", &entropy(32)[..32])?;
        let gateway = write_token(writer, "gateway.token", &entropy(32)[..32])?;
        // Use new names, because the old ones may have been revoked.
        let number = plan.lineage.generation();
        return Ok(format!("admin-{number} admin {admin}\ngateway-{number} gateway {gateway}\n"));
    };
    for name in ["token", "gateway.token"] {
        if let Ok(token) = reach::read(&plan.new.authority.join(name)) {
            writer.secret(name, &token)?;
        }
    }
    reach::read(&file)
}

/// Writes a new controller's audit log: the surviving history, if any, followed by the record of
/// the restore.
fn write_audit(data: &Path, history: Option<History<'_>>, restore: &AuditRecord) -> io::Result<()> {
    let dir = data.join(AUDIT_DIR);
    let mut records = &[][..];
    fs::create_dir(&dir)?;
    if let Some((survivor, tail)) = history {
        for segment in fs::read_dir(survivor.join(AUDIT_DIR)).into_iter().flatten() {
            let segment = segment?;
            let copy = dir.join(segment.file_name());
            if segment.file_type()?.is_file() {
                fs::copy(segment.path(), &copy)?;
                File::open(&copy)?.sync_all()?;
            }
        }
        records = tail;
    }
    // No size limit here: the controller applies its own when it starts.
    let mut archive = Archive::open(data, u64::MAX / 2)?;
    records.iter().chain([restore]).try_for_each(|record| archive.append(record))?;
    archive.sync()?;
    File::open(&dir)?.sync_all()
}
