//! Compares a host with the cluster's directory, and says what `apply` would do to it.

use std::path::{Path, PathBuf};

use super::fleet::Machine;
use super::inventory::Inventory;
use super::ssh::{Destination, Program};
use super::steps::{Digest, Install, Need, Service, Survey};
use super::take_over;
use crate::exit::Failure;

/// The differences of one host.
pub(super) struct Plan {
    pub(super) install: Install,
    /// The files that were edited on the host, and that `install` would replace or delete.
    pub(super) edited: Vec<PathBuf>,
    /// One line for each difference.
    pub(super) lines: Vec<String>,
}

impl Plan {
    /// Fails if the host is not the one that the directory describes.
    pub(super) fn of(inventory: &Inventory, machine: &Machine<'_>) -> Result<Self, Failure> {
        let Machine { name, wanted, found, .. } = machine;
        let mut install = Install { owner: inventory.owner(name), ..Install::default() };
        check_identity(machine, &install.owner)?;
        let (mut edited, mut lines) = (Vec::new(), Vec::new());

        let version = Program::get()?.package_version();
        if found.package.as_ref() != Some(&version) {
            let instead = found.package.as_ref().map(|old| format!(" in the place of {old}"));
            lines.push(format!("install biplane {version}{}", instead.unwrap_or_default()));
            install.package = Some(version);
        }
        let is_needed = |package: &&String| match package.as_str() {
            "wireguard-tools" | "wireguard-go" => wanted.has(Service::Network),
            "btrfs-progs" => wanted.copies_files,
            "iptables" => wanted.copies_files && wanted.has_database,
            _ => true,
        };
        install.other_packages = found.lacking_packages.iter().filter(is_needed).cloned().collect();
        lines.extend(install.other_packages.iter().map(|it| format!("install {it}")));

        let mut added = 0;
        for (path, file) in &wanted.files {
            match found.files.get(path) {
                Some(old) if old.digest == Digest::of(&file.bytes) && !old.is_edited => continue,
                // It was changed in both places alike. Writing it tells the host's record and its services.
                Some(old) if old.digest == Digest::of(&file.bytes) => {
                    lines.push(format!("take up {}", path.display()))
                }
                Some(old) => {
                    lines.push(format!("change {}", path.display()));
                    edited.extend(old.is_edited.then(|| path.clone()));
                }
                None if !found.has_controller_data => added += 1,
                None => lines.push(format!("add {}", path.display())),
            }
            install.write.insert(path.clone(), file.clone());
        }
        lines.extend((added > 0).then(|| format!("add {added} files")));
        for (path, old) in found.files.iter().filter(|(path, _)| !wanted.files.contains_key(*path))
        {
            if let Some(service) = Service::ALL.into_iter().find(|it| path == Path::new(it.file()))
            {
                let what = format!(
                    "{name} has {}, and the directory has no such file for it",
                    path.display()
                );
                return Err(Failure::failed(
                    what,
                    format!("put it back: `apply` does not end {service}"),
                ));
            }
            lines.push(format!("delete {}", path.display()));
            edited.extend(old.is_edited.then(|| path.clone()));
            install.delete.push(path.clone());
        }
        install.birth_token = wanted.birth_token.clone().filter(|_| !found.has_controller_data);
        for (service, need) in found.needs.iter().filter(|(service, _)| wanted.has(**service)) {
            lines.push(format!("{} {service}", verb(*need)));
        }
        Ok(Self { install, edited, lines })
    }

    pub(super) fn installs_something(&self) -> bool {
        let Install { owner: _, package, other_packages, write, delete, birth_token } =
            &self.install;
        let has_files = !write.is_empty() || !delete.is_empty();
        has_files || package.is_some() || !other_packages.is_empty() || birth_token.is_some()
    }
}

pub(super) const fn verb(need: Need) -> &'static str {
    match need {
        Need::Reload => "reload",
        Need::NewProcess => "restart",
        Need::Start => "start",
    }
}

fn check_identity(
    Machine { name, host, wanted, found, .. }: &Machine<'_>,
    owner: &str,
) -> Result<(), Failure> {
    let ssh = &host.ssh;
    let key = wanted.files.get(&take_over::key_on_host());
    let is_taken_over = key.is_some_and(|it| take_over::has_controller(found, &it.bytes));
    if found.owner.as_deref() != Some(owner) && !is_taken_over {
        check_unused(ssh, found)?;
    }
    // A controller that has forgotten its votes could elect a second leader.
    if !found.has_controller_data && wanted.birth_token.is_none() {
        return Err(Failure::failed(
            format!("{ssh} lacks the data of controller {name}, which has run before"),
            format!("if that host was reinstalled, run `biplane host replace {name} {ssh}`"),
        ));
    }
    Ok(())
}

/// Fails if a host belongs to a cluster.
pub(super) fn check_unused(ssh: &Destination, found: &Survey) -> Result<(), Failure> {
    let what = match &found.owner {
        Some(owner) => format!("{ssh} is host {owner}"),
        None if found.has_controller_data => {
            format!("{ssh} has the data of a controller in /var/lib/biplane")
        }
        None => return Ok(()),
    };
    Err(Failure::failed(what, "name a host that has been in no cluster. Nothing was changed"))
}
