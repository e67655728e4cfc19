//! Tracks which configuration is in force at each log index. It checks that each configuration is
//! based on the previous one, and that nodes publish no other.

use std::collections::BTreeMap;
use std::sync::Arc;

use biplane_kernel::controller::View;
use biplane_kernel::ledger::{Cluster, Command, NewFile};
use biplane_model::GroupName;

use super::{Committed, Finding};

/// A configuration in the log, which may have been refused.
#[derive(Clone, Debug)]
struct Offered {
    index: u64,
    /// The version that it is based on.
    base: u64,
    text: String,
    cluster: Arc<Cluster>,
}

/// The configurations in the log.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    offered: Vec<Offered>,
    /// The accepted configurations from version 1 on, each with the index of its entry.
    in_force: Vec<(u64, Arc<Cluster>)>,
    /// The version and configuration that each node published last, so that they are compared only
    /// once.
    shown: BTreeMap<usize, (u64, Arc<Cluster>)>,
    /// True once an entry was missed because every log had compacted it.
    blind: bool,
}

impl Settings {
    /// Creates the history of a restored log, which begins at `index` with configuration version
    /// `number`.
    pub(super) fn restored(index: u64, number: u64, cluster: &Arc<Cluster>) -> Self {
        let in_force = (0..number).map(|_| (index, Arc::clone(cluster))).collect();
        Self { in_force, ..Self::default() }
    }

    /// Records the configurations in the next log entry.
    pub fn offer(&mut self, entry: &Committed) {
        self.blind |= entry.term == 0;
        for command in entry.envelope.iter().flat_map(|envelope| &envelope.commands) {
            let (base, text, cluster) = match command {
                Command::Configure(cluster) => (0, String::new(), cluster),
                Command::Reconfigure(config) => (config.base, config.text.clone(), &config.cluster),
                _ => continue,
            };
            let cluster = Arc::new(cluster.as_ref().clone());
            self.offered.push(Offered { index: entry.index, base, text, cluster });
        }
    }

    /// Records the cluster file that names a new controller in place of an old one. The entry at
    /// `index` completes that replacement, and so activates the file.
    pub(super) fn offer_file(&mut self, index: u64, NewFile { base, text, cluster }: NewFile) {
        self.offered.push(Offered { index, base, text, cluster: Arc::from(cluster) });
    }

    /// Checks the configuration and the version that a node has published.
    ///
    /// # Errors
    /// Returns a message if they contradict the log.
    pub fn shown(&mut self, node: usize, view: &View) -> Finding {
        let Some(cluster) = &view.cluster else { return Ok(()) };
        let applied = view.applied;
        let version = view.ledger.config_version();
        while (self.in_force.len() as u64) < version {
            self.take_force(view, cluster)?;
        }
        let due = self.number_at(applied);
        if due != version && !self.blind {
            return Err(format!(
                "node {} shows configuration {version} at index {applied}, and by the log {due} is in force",
                node + 1
            ));
        }
        let is_the_same = |(number, shown): &(u64, Arc<Cluster>)| {
            *number == version && Arc::ptr_eq(shown, cluster)
        };
        if self.shown.get(&node).is_some_and(is_the_same) {
            return Ok(());
        }
        let known = version.checked_sub(1).and_then(|place| usize::try_from(place).ok());
        let known = known.and_then(|place| self.in_force.get(place));
        if known.is_none_or(|(_, known)| known != cluster) {
            return Err(format!(
                "node {} shows another configuration {version} than the log holds",
                node + 1
            ));
        }
        self.shown.insert(node, (version, Arc::clone(cluster)));
        Ok(())
    }

    /// Puts the next version in force. Its text identifies the entry that brought it.
    fn take_force(&mut self, view: &View, shown: &Arc<Cluster>) -> Finding {
        let base = self.in_force.len() as u64;
        let kept = view.ledger.configs().get(&(base + 1));
        let is = |offered: &&Offered| {
            let same = kept.is_none_or(|kept| kept.text == offered.text);
            offered.base == base && offered.index <= view.applied && (base == 0 || same)
        };
        match self.offered.iter().find(is) {
            Some(offered) => self.in_force.push((offered.index, Arc::clone(&offered.cluster))),
            None if self.blind => self.in_force.push((view.applied, Arc::clone(shown))),
            None => {
                return Err(format!("configuration {} is shown, and no entry brings it", base + 1));
            }
        }
        Ok(())
    }

    /// Returns whether an entry was applied that every log had compacted before the oracles saw it,
    /// so that its effects are unknown.
    pub const fn blind(&self) -> bool {
        self.blind
    }

    /// Returns the configuration in force once the entry at `index` is applied.
    pub fn at(&self, index: u64) -> Option<&Arc<Cluster>> {
        let last = usize::try_from(self.number_at(index).checked_sub(1)?).ok()?;
        self.in_force.get(last).map(|(_, cluster)| cluster)
    }

    /// Returns the newest published configuration and its version.
    pub fn newest(&self) -> Option<(u64, &Arc<Cluster>)> {
        let (_, cluster) = self.in_force.last()?;
        Some((self.in_force.len() as u64, cluster))
    }

    /// Returns the version in force at `index`, or 0 if there is none.
    pub fn number_at(&self, index: u64) -> u64 {
        self.in_force.partition_point(|(from, _)| *from <= index) as u64
    }

    /// Returns the name that a renamed group had before, or else its own.
    pub(super) fn first_name<'a>(&'a self, group: &'a GroupName) -> &'a GroupName {
        let mut all = self.in_force.iter().filter_map(|(_, cluster)| cluster.groups.get(group));
        all.find_map(|settings| settings.renamed_from.as_ref()).unwrap_or(group)
    }

    /// Returns the index since which the group has existed without interruption, as of `index`.
    pub fn began(&self, group: &GroupName, index: u64) -> u64 {
        let past = self.in_force.iter().rev().skip_while(|(from, _)| *from > index);
        let there = past.take_while(|(_, cluster)| cluster.groups.contains_key(group));
        there.last().map_or(0, |(from, _)| *from)
    }
}
