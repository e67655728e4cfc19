//! Keeps anything but the agent from starting a group's units, and records them for its guard.
//!
//! Each unit gets a drop-in with a condition: it starts only while a file in `/run` permits that. So a reboot, an
//! upgrade of its package or an administrator's `systemctl start` starts nothing on the standby.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use biplane_model::GroupName;

use super::members::Member;

const PERMITS: &str = "/run/biplane-units";
pub(super) const DROP_INS: &str = "/etc/systemd/system";
pub(super) const DROP_IN: &str = "biplane.conf";

fn permit(unit: &str) -> PathBuf {
    Path::new(PERMITS).join(unit)
}

fn cannot_write(error: io::Error) -> String {
    format!("cannot write to {PERMITS}: {error}")
}

pub(super) fn is_permitted(unit: &str) -> bool {
    permit(unit).exists()
}

pub(super) fn allow(units: &[String]) -> Result<(), String> {
    std::fs::create_dir_all(PERMITS).map_err(cannot_write)?;
    units.iter().try_for_each(|it| std::fs::write(permit(it), "")).map_err(cannot_write)
}

pub(super) fn forbid<'a>(units: impl IntoIterator<Item = &'a String>) -> Result<(), String> {
    let remove = |unit: &String| match std::fs::remove_file(permit(unit)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(cannot_write(error)),
        Ok(()) | Err(_) => Ok(()),
    };
    units.into_iter().try_for_each(remove)
}

/// A list beside the permits, with which a fence begins before it has asked systemd or Docker.
#[derive(Clone, Copy)]
pub(super) enum List {
    Units,
    /// The units whose stop command must not be killed, because only that ends their work.
    Elsewhere,
    /// The cgroups outside the units.
    Cgroups,
    /// The results of `Work::may_be_hollow` for units that were active without a process, and with one.
    Hollow,
    Filled,
}

impl List {
    fn file(self, group: &GroupName) -> PathBuf {
        let ending = match self {
            Self::Units => "units",
            Self::Elsewhere => "elsewhere",
            Self::Cgroups => "cgroups",
            Self::Hollow => "hollow",
            Self::Filled => "filled",
        };
        permit(&format!("{group}.{ending}"))
    }

    pub(super) fn read(self, group: &GroupName) -> BTreeSet<String> {
        std::fs::read_to_string(self.file(group))
            .unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect()
    }

    pub(super) fn write(self, group: &GroupName, items: &BTreeSet<String>) -> Result<(), String> {
        if self.read(group) == *items {
            return Ok(());
        }
        let (file, text) =
            (self.file(group), String::from_iter(items.iter().map(|it| format!("{it}\n"))));
        let next = file.with_added_extension(std::process::id().to_string());
        let written = std::fs::create_dir_all(PERMITS).and_then(|()| std::fs::write(&next, text));
        written.and_then(|()| std::fs::rename(next, file)).map_err(cannot_write)
    }
}

pub(crate) fn list_of_units(group: &GroupName) -> PathBuf {
    List::Units.file(group)
}

/// Returns shell commands that kill what the lists name. They prove nothing, but need no program of Biplane.
pub(super) fn shell_fence(group: &GroupName) -> String {
    let [units, cgroups] =
        [List::Units, List::Cgroups].map(|it| it.file(group).display().to_string());
    format!(
        "cd {PERMITS} && rm -f $(cat {units}); systemctl kill --signal=KILL $(cat {units}); \
         for it in $(cat {cgroups}); do echo 1 > $it/cgroup.kill; done; systemctl stop --no-block $(cat {units})"
    )
}

fn head(group: &GroupName) -> String {
    format!(
        "# Written by Biplane's agent: this unit starts only while this host has the lease of the group {group}.\n"
    )
}

/// Returns the drop-ins that an agent has written for the group.
pub(super) fn drop_ins(directory: &Path, group: &GroupName) -> io::Result<Vec<PathBuf>> {
    let files = std::fs::read_dir(directory)?.flatten().map(|it| it.path().join(DROP_IN));
    Ok(files
        .filter(|it| std::fs::read_to_string(it).is_ok_and(|it| it.starts_with(&head(group))))
        .collect())
}

/// Gives exactly these units the group's drop-in. Returns the files that this has changed.
pub(super) fn write_drop_ins(
    directory: &Path,
    group: &GroupName,
    members: &[Member],
) -> io::Result<Vec<PathBuf>> {
    let file_of = |it: &Member| directory.join(format!("{}.d", it.unit.name)).join(DROP_IN);
    let mut changed = drop_ins(directory, group)?;
    changed.retain(|file| members.iter().all(|it| file_of(it) != *file));
    changed.iter().try_for_each(std::fs::remove_file)?;
    for member @ Member { unit, .. } in members {
        // Only a persistent timer reads the stamp by which the agent tells it of its last run.
        let of_timer = match unit.is_a("timer") {
            true => format!("[Timer]\nPersistent={}\n", super::timers::has_calendar(unit)),
            false => String::new(),
        };
        let text = format!(
            "{}[Unit]\nConditionPathExists={}\n{of_timer}",
            head(group),
            permit(&unit.name).display()
        );
        let file = file_of(member);
        if !std::fs::read_to_string(&file).is_ok_and(|it| it == text) {
            std::fs::create_dir_all(directory.join(format!("{}.d", unit.name)))?;
            biplane_files::Draft::create(&file.with_extension("next"), biplane_files::SHARED)?
                .replace(&file, text.as_bytes())?;
            changed.push(file);
        }
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use super::super::members::Role;
    use super::super::systemd::Unit;
    use super::*;

    #[test]
    fn unit_that_leaves_its_group_loses_its_drop_in_and_no_other_does() {
        let dir = tempfile::tempdir().unwrap();
        let write = |group: &str, units: &[&str]| {
            let member =
                |name: &&str| Member { unit: Unit::new(&format!("Id={name}")), role: Role::Server };
            let members = Vec::from_iter(units.iter().map(member));
            !write_drop_ins(dir.path(), &GroupName::new(group).unwrap(), &members)
                .unwrap()
                .is_empty()
        };
        let read = |unit: &str| {
            std::fs::read_to_string(dir.path().join(format!("{unit}.d/biplane.conf"))).ok()
        };
        assert!(write("app", &["web.service", "job.timer"]) && write("app-2", &["other.service"]));
        assert!(!write("app", &["web.service", "job.timer"]));
        assert!(
            read("job.timer")
                .unwrap()
                .contains("ConditionPathExists=/run/biplane-units/job.timer\n")
        );
        assert!(write("app", &["web.service"]));
        assert_eq!(
            ["web.service", "job.timer", "other.service"].map(|it| read(it).is_some()),
            [true, false, true]
        );
    }
}
