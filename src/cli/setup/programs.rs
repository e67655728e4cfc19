//! Checks whether the programs that a file names can run on this machine.
//!
//! A program that cannot run is a warning, not an error: a file may be checked on one machine and
//! used on another. A process that starts with the file logs the same warnings: otherwise a missing
//! hook, such as the one that starts a service, would be found only when it is needed.

use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use biplane_config::{ClusterText, line_of};
use biplane_io::probe::Programs;
use biplane_kernel::ledger::Cluster;
use biplane_model::ProbeKind;
use biplane_runtime::config::{AgentSettings, NodeSettings};

use crate::setup::check_files;

/// A configuration file and its text.
pub(crate) struct Source<'a> {
    pub(crate) file: &'a Path,
    pub(crate) text: &'a str,
}

impl Source<'_> {
    /// Formats a problem at a key path, with the file name and line.
    pub(crate) fn warning_at(&self, keys: &[&str], why: &str) -> String {
        let line = line_of(self.text, keys).map(|line| format!(":{line}")).unwrap_or_default();
        format!("{}{line}: `{}`: {why}", self.file.display(), keys.join("."))
    }

    fn check_program(&self, keys: &[&str], program: &[String]) -> Option<String> {
        let why = obstacle(Path::new(program.first()?))?;
        Some(self.warning_at(keys, &why))
    }
}

/// Returns why a program cannot run on this machine, with advice, or `None` if it can.
fn obstacle(program: &Path) -> Option<String> {
    let shown = program.display();
    match std::fs::metadata(program) {
        Ok(found) if !found.is_file() => {
            Some(format!("{shown} is not a program: write its full path"))
        }
        Ok(found) if found.permissions().mode() & 0o111 == 0 => {
            Some(format!("{shown} is not executable: `chmod +x {shown}`"))
        }
        Ok(_) => None,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Some(format!("{shown} does not exist on this machine: install it, or correct the path"))
        }
        Err(error) => Some(format!(
            "{shown} cannot be checked: {error}; check the permissions of its directory"
        )),
    }
}

/// Returns a warning if a secret file is missing or accessible to other users.
fn secret(file: &Path) -> Option<String> {
    let shown = file.display();
    match std::fs::metadata(file) {
        Ok(found) if found.permissions().mode() & 0o077 != 0 => {
            Some(format!("other users may read {shown}: `chmod 600 {shown}`"))
        }
        Ok(_) => None,
        Err(error) => Some(format!(
            "{shown} cannot be read on this machine: {error}; `biplane token create NAME --role gateway --group GROUP` \
             creates a token"
        )),
    }
}

/// Returns warnings about an agent's token file and about hooks that cannot run here.
pub(crate) fn of_agent(file: &Path, text: &str, settings: &AgentSettings) -> Vec<String> {
    let source = Source { file, text };
    let mut warnings: Vec<String> =
        secret(&settings.token).iter().map(|why| source.warning_at(&["token"], why)).collect();
    for (group, hooks) in &settings.groups {
        for (hook, program) in [
            ("activate", &hooks.activate),
            ("deactivate", &hooks.deactivate),
            ("fence", &hooks.fence),
            ("check", &hooks.check),
        ] {
            warnings.extend(source.check_program(&["groups", group.as_str(), hook], program));
        }
    }
    warnings
}

/// Returns warnings about the programs and files named in `controller.toml` and in its cluster file.
pub(crate) fn of_node(file: &Path, text: &str, settings: &NodeSettings) -> Vec<String> {
    let source = Source { file, text };
    let devices =
        settings.devices.iter().map(|(name, program)| ("devices", name.as_str(), program));
    let notify = settings.notify.iter();
    let notify = notify.map(|(name, local)| ("notify", name.as_str(), &local.program));
    let own = devices.chain(notify);
    let mut warnings: Vec<String> = own
        .filter_map(|(table, name, program)| {
            source.check_program(&[table, name, "program"], program)
        })
        .collect();
    warnings.extend(of_cluster(file, settings));
    warnings
}

/// Returns whether a file is known not to exist.
pub(super) fn is_missing(file: &Path) -> bool {
    file.try_exists().is_ok_and(|exists| !exists)
}

fn of_cluster(node: &Path, settings: &NodeSettings) -> Vec<String> {
    let file = &settings.cluster;
    let name = file.display().to_string();
    if is_missing(file) {
        return vec![format!(
            "{name} does not exist, so the controller's data and programs were not checked: copy the cluster file there, \
             or check this file again after you have installed it"
        )];
    }
    let Some((checked, source)) =
        ClusterText::read(file).ok().and_then(|source| Some((source.parse().ok()?, source)))
    else {
        return vec![format!(
            "{name} is not valid, so the programs that it names were not checked; `biplane config check {name}` shows the errors"
        )];
    };
    let mut warnings = Vec::new();
    for (keys, program) in named_by(&checked.cluster) {
        let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
        let outside = (!may_run(&settings.exec, &program)).then(|| {
            let node = node.display();
            format!("this controller may not run {program}: add its directory to `exec` in {node}")
        });
        let found = [obstacle(Path::new(&program)), outside];
        let warning = |why| format!("{}: `{}`: {why}", source.place_of(&keys), keys.join("."));
        warnings.extend(found.into_iter().flatten().map(warning));
    }
    warnings.extend(check_files::missing(
        &source,
        &checked.cluster,
        &settings.secrets,
        &settings.secret_hosts,
    ));
    warnings
}

/// Returns whether `exec` allows `program`, by the controller's own rule. For a missing program,
/// only the path is compared.
fn may_run(exec: &[PathBuf], program: &str) -> bool {
    let path = Path::new(program);
    if path.exists() {
        return Programs::new(exec.to_vec()).allows(program);
    }
    exec.iter().any(|dir| path.starts_with(dir))
}

/// Returns every program that a cluster file names, with its key path.
fn named_by(cluster: &Cluster) -> Vec<(Vec<String>, String)> {
    let mut named = Vec::new();
    let mut note = |keys: &[&str], program: &str| {
        named.push((keys.iter().map(|key| (*key).to_owned()).collect(), program.to_owned()));
    };
    for (name, group) in &cluster.groups {
        let hooks = &group.hooks;
        let replication = hooks.replication.as_ref().map(|replication| &replication.program);
        for (table, key, hook) in [
            ("hooks", "before", hooks.before.as_ref()),
            ("hooks", "after", hooks.after.as_ref()),
            ("hooks", "undo", hooks.undo.as_ref()),
            ("hooks", "journey", hooks.journey.as_ref()),
            ("hooks", "wake", hooks.wake.as_ref().map(|wake| &wake.program)),
            ("replication", "program", replication),
        ] {
            if let Some(program) = hook.and_then(|hook| hook.program.first()) {
                note(&["groups", name.as_str(), table, key], program);
            }
        }
    }
    for (name, service) in &cluster.services {
        for (check, settings) in &service.checks {
            let target = settings.targets.values().next();
            if let Some(ProbeKind::Exec(probe)) = target.map(|target| &target.kind) {
                let keys = ["services", name.as_str(), "checks", check.as_str(), "program"];
                note(&keys, &probe.program);
            }
        }
    }
    named
}

/// Returns a hint if the cluster file names programs, which cannot be verified without `controller.toml`.
pub(crate) fn of_members(cluster: &Cluster) -> Option<String> {
    let named = named_by(cluster);
    let (keys, program) = named.first()?;
    let more = match named.len() - 1 {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    Some(format!(
        "`{}` runs {program} on every controller{more}: `biplane config check controller.toml` on that host says whether it can",
        keys.join(".")
    ))
}
