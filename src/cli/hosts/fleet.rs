//! The three hosts of one command: each with its connection, what it should have, and what it has.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use biplane_model::MemberName;
use biplane_runtime::clock::Clock;

use super::Operator;
use super::inventory::{Host, Inventory};
use super::ssh::{Destination, Link};
use super::steps::{Questions, Step, Survey};
use super::wanted::Wanted;
use crate::exit::Failure;

pub(super) type Links = BTreeMap<MemberName, Link>;

/// One host.
pub(super) struct Machine<'a> {
    pub(super) name: &'a MemberName,
    pub(super) host: &'a Host,
    pub(super) link: &'a Link,
    pub(super) wanted: Wanted,
    pub(super) found: Survey,
    /// How far its clock is ahead of the operator's.
    pub(super) ahead_ms: i64,
}

/// Does `work` for all items at once. The error has the causes of all that failed, and the first one's remedy.
pub(super) fn together<I: Send, T: Send>(
    items: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> Result<T, Failure> + Sync,
) -> Result<Vec<T>, Failure> {
    let results = std::thread::scope(|scope| {
        let threads = Vec::from_iter(items.into_iter().map(|item| scope.spawn(|| work(item))));
        Vec::from_iter(
            threads
                .into_iter()
                .map(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))),
        )
    });
    let causes =
        Vec::from_iter(results.iter().filter_map(|it| Some(it.as_ref().err()?.what.clone())));
    let results: Result<Vec<T>, Failure> = results.into_iter().collect();
    results.map_err(|first| Failure { what: causes.join("\n"), ..first })
}

/// Logs in to all hosts before it copies the program to any.
pub(super) fn connect<'a>(
    operator: &Operator,
    hosts: impl IntoIterator<Item = (&'a MemberName, &'a Destination)>,
) -> Result<Links, Failure> {
    let mut links = Links::new();
    for (name, destination) in hosts {
        links.insert(name.clone(), Link::open(name, destination)?);
    }
    together(links.values_mut(), |link| link.stage(operator))?;
    Ok(links)
}

/// Surveys a host for which there are no files yet.
pub(super) fn first_look(link: &Link, public: IpAddr, peer: IpAddr) -> Result<Survey, Failure> {
    link.take(&Step::Survey(Questions { public, peer, files: Vec::new(), units: Vec::new() }))
}

/// Reads each host's files from `dir`, and compares the host with them.
pub(super) fn survey<'a>(
    dir: &Path,
    inventory: &'a Inventory,
    links: &'a Links,
) -> Result<Vec<Machine<'a>>, Failure> {
    let read = |name| Wanted::read(dir, inventory, name);
    let wanted: Vec<Wanted> = inventory.hosts.keys().map(read).collect::<Result<_, _>>()?;
    together(inventory.hosts.iter().zip(wanted), |((name, host), wanted)| {
        let peer = inventory.others(name).next().map_or(host.public, |(_, other)| other.public);
        let (files, units) = (wanted.files.keys().cloned().collect(), wanted.units.clone());
        let link = &links[name];
        let found: Survey =
            link.take(&Step::Survey(Questions { public: host.public, peer, files, units }))?;
        let ahead_ms = found.clock_ms - clock_ms();
        Ok(Machine { name, host, link, wanted, found, ahead_ms })
    })
}

pub(super) fn clock_ms() -> i64 {
    i64::try_from(Clock.wall().0).unwrap_or(i64::MAX)
}
