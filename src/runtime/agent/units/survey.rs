//! Finds everything that runs for a group: its units, their containers, and the cgroups of both.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use biplane_io::agent::{
    Container, cgroups_by_name, podman_monitors, process, processes_in, scope_begun_by,
    scopes_of_descendants,
};

use super::Units;
use super::claims::Work;
use super::containers::claimed;
use super::members::{self, Member};
use super::permits::List;
use super::systemd::UnitState;
use crate::agent::locked;

pub(super) struct Survey {
    pub(super) members: Vec<Member>,
    /// What each member does with containers.
    pub(super) works: Vec<Work>,
    /// `None` if Docker does not run.
    pub(super) containers: Option<Vec<Container>>,
    /// See `List::Hollow`.
    hollow: BTreeSet<String>,
    filled: BTreeSet<String>,
}

impl Survey {
    /// Returns the cgroups of the members' Podman containers, whoever has started them.
    pub(super) fn podman_scopes(&self) -> BTreeSet<PathBuf> {
        let names = Vec::from_iter(self.works.iter().flat_map(|it| it.of_podman.iter().cloned()));
        scopes_of_descendants(&podman_monitors(&names))
    }

    fn refusal_of(&self, member: &Member, work: &Work) -> Option<String> {
        let hollow = work.may_be_hollow(member).filter(|it| self.hollow.contains(it)).map(|_| {
            format!(
                "the unit {} starts work outside itself, which the agent could not end: run that work in the unit, run \
                 docker or podman in ExecStart=, or use hooks in place of `units`",
                member.unit.name
            )
        });
        work.refusal(member, &self.works).or(hollow)
    }

    /// Returns why no fence could prove that a member's work has ended, and the remedy.
    fn elsewhere(&self, member: &Member, work: &Work) -> Option<String> {
        if let Some(refusal) = self.refusal_of(member, work) {
            return Some(refusal);
        }
        let is_found = |container: &Container| work.claims.iter().any(|it| it.covers(container));
        let is_lost = member.unit.state() == UnitState::Active
            && member.unit.remains()
            && !work.claims.is_empty()
            && !self.containers.as_ref()?.iter().any(is_found);
        is_lost.then(|| {
            format!(
                "the unit {} is active, but Docker has none of its containers: restart it, or write their names or their \
                 project's directory into ExecStart=",
                member.unit.name
            )
        })
    }

    /// Returns each member whose work happens elsewhere, with the reason.
    pub(super) fn all_elsewhere(&self) -> impl Iterator<Item = (&Member, String)> {
        self.members
            .iter()
            .zip(&self.works)
            .filter_map(|(member, work)| Some((member, self.elsewhere(member, work)?)))
    }

    /// Returns why this host could not run the units, or could not prove their stop.
    pub(super) fn problem(&self) -> Option<String> {
        let mut units = self.members.iter().map(|it| &it.unit);
        let missing = units.find(|it| it.value("LoadState") != "loaded").map(|unit| {
            format!(
                "the unit {} is {}: install it, or correct `units` in agent.toml",
                unit.name,
                unit.value("LoadState")
            )
        });
        missing.or_else(|| Some(self.all_elsewhere().next()?.1))
    }

    /// Returns why the units must not be started.
    pub(super) fn refusal(&self) -> Option<String> {
        self.members
            .iter()
            .zip(&self.works)
            .find_map(|(member, work)| self.refusal_of(member, work))
    }
}

/// Returns the cgroups of these units that exist.
pub(super) fn cgroups_of<'a>(units: impl IntoIterator<Item = &'a String>) -> Vec<PathBuf> {
    let mut all = cgroups_by_name();
    units.into_iter().filter_map(|it| all.remove(it)).collect()
}

impl Units {
    /// Asks systemd for the members.
    pub(super) async fn find_members(&self) -> Result<Vec<Member>, String> {
        let members = members::find(&self.settings.units, &self.foreign).await?;
        locked(&self.state).members.clone_from(&members);
        Ok(members)
    }

    pub(super) async fn survey(&self, members: Vec<Member>) -> Result<Survey, String> {
        let cgroups = cgroups_by_name();
        let processes = |member: &Member| {
            cgroups.get(&member.unit.name).and_then(|it| processes_in(it).ok()).unwrap_or_default()
        };
        self.note_clients(&cgroups, &members::names(&members));
        let clients = locked(&self.state).clients.clone();
        let work =
            |it: &Member| Work::of(it, clients.get(&it.unit.name).map_or(&[], Vec::as_slice));
        let works = Vec::from_iter(members.iter().map(work));
        let claims = Vec::from_iter(works.iter().flat_map(|it| it.claims.iter().cloned()));
        let containers = claimed(&claims).await?;
        let (mut hollow, mut filled) =
            (List::Hollow.read(&self.group), List::Filled.read(&self.group));
        hollow.extend(self.entry().into_iter().flat_map(|it| it.last.hollow));
        for (member, work) in members
            .iter()
            .zip(&works)
            .filter(|(it, _)| it.unit.state() == UnitState::Active && !it.unit.has_job())
        {
            let list = if processes(member).is_empty() { &mut hollow } else { &mut filled };
            list.extend(work.may_be_hollow(member));
        }
        // A daemon may crash later.
        let present = Vec::from_iter(
            members.iter().zip(&works).filter_map(|(member, work)| work.may_be_hollow(member)),
        );
        hollow.retain(|it| present.contains(it) && !filled.contains(it));
        Ok(Survey { members, works, containers, hollow, filled })
    }

    /// Writes the lists for the guard, and for a later fence.
    pub(super) fn record(&self, survey: &Survey) -> Result<(), String> {
        let units = members::names(&survey.members);
        List::Units.write(&self.group, &units.iter().cloned().collect())?;
        List::Hollow.write(&self.group, &survey.hollow)?;
        List::Filled.write(&self.group, &survey.filled)?;
        locked(&self.state).facts.hollow.clone_from(&survey.hollow);
        List::Elsewhere.write(
            &self.group,
            &survey.all_elsewhere().map(|(it, _)| it.unit.name.clone()).collect(),
        )?;
        self.cgroups(&units, Some(survey));
        Ok(())
    }

    /// Remembers the command lines of the units' container clients, in which variables have their values. A fence kills
    /// a client before it looks for its container.
    fn note_clients(&self, cgroups: &BTreeMap<String, PathBuf>, units: &[String]) {
        for unit in units {
            let processes = cgroups.get(unit).and_then(|it| processes_in(it).ok());
            let commands = processes.into_iter().flatten().map(process::command_line);
            // Only the client itself counts, and not a program that merely has such an argument.
            let clients = commands
                .filter(|it| it.first().is_some_and(|it| Path::new(it).ends_with("docker")));
            let clients =
                Vec::from_iter(clients.map(|it| it.join(" ")).filter(|it| it.contains(" run ")));
            if !clients.is_empty() {
                locked(&self.state).clients.insert(unit.clone(), clients);
            }
        }
    }

    /// Returns all cgroups of these units and of the survey's containers, and records those outside the units. Once a process has lost
    /// its parent, only that record shows whose it is.
    pub(super) fn cgroups(&self, units: &[String], survey: Option<&Survey>) -> Vec<PathBuf> {
        let all = cgroups_by_name();
        self.note_clients(&all, units);
        let containers = survey.and_then(|it| it.containers.as_deref()).unwrap_or_default();
        let own = Vec::from_iter(units.iter().filter_map(|it| all.get(it).cloned()));
        let mut outside = BTreeSet::from_iter(
            List::Cgroups.read(&self.group).into_iter().map(PathBuf::from).filter(|it| it.is_dir()),
        );
        outside.extend(
            all.into_iter()
                .filter(|(name, _)| containers.iter().any(|it| name.contains(&it.id)))
                .map(|(_, path)| path),
        );
        if let Some(survey) = survey {
            outside.extend(survey.podman_scopes());
            // `su` takes itself out of its unit.
            let main = survey.members.iter().filter_map(|it| it.unit.value("MainPID").parse().ok());
            outside.extend(main.filter_map(scope_begun_by));
        }
        let processes = Vec::from_iter(
            own.iter().chain(&outside).flat_map(|it| processes_in(it).unwrap_or_default()),
        );
        outside.extend(scopes_of_descendants(&processes));
        // A full disk must not keep a fence from its work.
        if let Err(why) = List::Cgroups
            .write(&self.group, &outside.iter().map(|it| it.display().to_string()).collect())
        {
            tracing::warn!(group = %self.group, "{why}");
        }
        own.into_iter().chain(outside).collect()
    }
}
