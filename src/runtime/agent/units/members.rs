//! Finds the units that belong to a group, and the part that each has in it.

use std::collections::{BTreeMap, BTreeSet};

use super::systemd::{Unit, show};

/// Maximum number of units in a group, with those that it pulls in.
const MEMBERS: usize = 1_024;
/// The properties that name the units which start with this one.
const PULLS_IN: [&str; 4] = ["Wants", "Requires", "BindsTo", "Upholds"];
/// The properties that name the units which cannot run without this one, or only run for it.
const OWNS: [&str; 3] = ["Triggers", "ConsistsOf", "BoundBy"];
const PULLED_IN_BY: [&str; 4] = ["WantedBy", "RequiredBy", "UpheldBy", "TriggeredBy"];
/// The places of the units that come with packages.
const PACKAGED: [&str; 3] = ["/lib/", "/usr/lib/", "/run/systemd/generator.late/"];
/// The beginnings of the names of units that must also run on the standby.
const OF_THE_HOST: [&str; 6] =
    ["biplane-", "systemd-", "postgresql.service", "docker.s", "containerd.", "podman.s"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It is in `units`, and keeps running.
    Server,
    /// It is in `units`, and runs once with each start of the application.
    OneShot,
    /// A timer, socket or path in `units`.
    Trigger,
    /// A timer or path starts it. The agent never does.
    Job,
    /// Another member starts it.
    Helper,
}

#[derive(Clone, Debug)]
pub(super) struct Member {
    pub(super) unit: Unit,
    pub(super) role: Role,
}

impl Member {
    pub(super) const fn is_started_by_agent(&self) -> bool {
        matches!(self.role, Role::Server | Role::OneShot | Role::Trigger)
    }
}

pub(super) fn names<'a>(members: impl IntoIterator<Item = &'a Member>) -> Vec<String> {
    members.into_iter().map(|it| it.unit.name.clone()).collect()
}

/// Returns the names in the order of a stop. `systemctl` gives one order after the other, so `After=` only holds if the
/// later unit comes first.
pub(super) fn in_stop_order(members: &[Member]) -> Vec<String> {
    let mut left = Vec::from_iter(members.iter().map(|it| (it, it.unit.names(&["After"]))));
    let mut order = Vec::new();
    while !left.is_empty() {
        let is_needed = |name: &String| left.iter().any(|(_, after)| after.contains(name));
        let next = left.iter().position(|(it, _)| !is_needed(&it.unit.name)).unwrap_or_default();
        order.push(left.remove(next).0.unit.name.clone());
    }
    order
}

/// Returns the same members as they are now.
pub(super) async fn refresh(members: &[Member]) -> Result<Vec<Member>, String> {
    let units = show(&names(members)).await?;
    Ok(members.iter().zip(units).map(|(it, unit)| Member { unit, role: it.role }).collect())
}

/// Returns the `listed` units first, and then those that run only for them. `foreign` are those of databases and other groups.
pub(super) async fn find(listed: &[String], foreign: &[String]) -> Result<Vec<Member>, String> {
    let mut family = Family::new(show(listed).await?, foreign);
    loop {
        let unknown = family.grow();
        if unknown.is_empty() {
            return Ok(family.into_members());
        }
        if family.others.len() + unknown.len() > MEMBERS {
            return Err(format!("its units pull in more than {MEMBERS} others"));
        }
        let units = show(&unknown).await?;
        family.others.extend(unknown.into_iter().zip(units));
    }
}

struct Family<'a> {
    members: Vec<Unit>,
    listed: usize,
    /// The units that a member names.
    others: BTreeMap<String, Unit>,
    foreign: &'a [String],
}

impl<'a> Family<'a> {
    fn new(listed: Vec<Unit>, foreign: &'a [String]) -> Self {
        let mut seen = BTreeSet::new();
        let members = Vec::from_iter(listed.into_iter().filter(|it| seen.insert(it.name.clone())));
        Self { listed: members.len(), members, others: BTreeMap::new(), foreign }
    }

    fn has(&self, name: &str) -> bool {
        self.members.iter().any(|it| it.name == name)
    }

    /// Adds the members among `others`. Returns the units about which more must be known.
    fn grow(&mut self) -> Vec<String> {
        loop {
            let named =
                self.members.iter().flat_map(|it| [it.names(&PULLS_IN), it.names(&OWNS)].concat());
            let named = BTreeSet::from_iter(named.filter(|it| may_be_member(it) && !self.has(it)));
            let known = named.iter().filter_map(|it| self.others.get(it));
            let found = Vec::from_iter(known.filter(|it| self.belongs(it)).cloned());
            if found.is_empty() {
                return named.into_iter().filter(|it| !self.others.contains_key(it)).collect();
            }
            self.members.extend(found);
        }
    }

    fn belongs(&self, unit: &Unit) -> bool {
        let is_of_host = unit.value("LoadState") != "loaded"
            || unit.value("Documentation").contains("systemd.special")
            || unit.names(&["Names"]).iter().any(|it| self.foreign.contains(it));
        if is_of_host || self.has(&unit.name) {
            return false;
        }
        if self.members.iter().any(|it| it.names(&OWNS).contains(&unit.name)) {
            return true;
        }
        let pulled_in_by = unit.names(&PULLED_IN_BY);
        if unit.value("DefaultDependencies") == "no"
            || pulled_in_by.iter().any(|it| self.foreign.contains(it))
        {
            return false;
        }
        // A mail server or a VPN that the host starts at boot is not the application's, although that wants it.
        let user = unit.value("User");
        let has_same_user = !["", "root", "0"].contains(&user)
            && self.members.iter().any(|it| it.value("User") == user);
        let is_handmade = !PACKAGED.iter().any(|it| unit.value("FragmentPath").starts_with(it))
            && !unit
                .names(&["Before"])
                .iter()
                .any(|it| it.starts_with("network") || it.starts_with("remote-fs"));
        let is_boot = |name: &str| {
            ["multi-user.target", "default.target", "graphical.target", "timers.target"]
                .contains(&name)
        };
        has_same_user || pulled_in_by.iter().all(|it| self.has(it) || (is_handmade && is_boot(it)))
    }

    fn into_members(self) -> Vec<Member> {
        let role = |(place, unit): (usize, &Unit)| {
            let triggers =
                |it: &Unit| !it.is_a("socket") && it.names(&["Triggers"]).contains(&unit.name);
            let is_one_shot = unit.value("Type") == "oneshot" && !unit.remains();
            let is_listed = place < self.listed;
            // A timer may only make sure that a server runs.
            let is_server = is_listed && unit.value("Restart") == "always";
            match () {
                () if self.members.iter().any(triggers) && !is_server => Role::Job,
                () if !is_listed => Role::Helper,
                () if !unit.is_a("service") => Role::Trigger,
                () if is_one_shot => Role::OneShot,
                () => Role::Server,
            }
        };
        let roles = Vec::from_iter(self.members.iter().enumerate().map(role));
        self.members.into_iter().zip(roles).map(|(unit, role)| Member { unit, role }).collect()
    }
}

fn may_be_member(name: &str) -> bool {
    [".service", ".timer", ".socket", ".path", ".target"].iter().any(|it| name.ends_with(it))
        && name != "sysinit.target"
        && !OF_THE_HOST.iter().any(|it| name.starts_with(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each text is a unit's name and its properties. The first `listed` are in `units`.
    fn roles(listed: usize, texts: &[&str]) -> Vec<(String, Role)> {
        let unit = |text: &&str| {
            let name = text.split(';').next().unwrap();
            Unit::new(&format!("Names={name}\nId={}\nLoadState=loaded", text.replace("; ", "\n")))
        };
        let units = Vec::from_iter(texts.iter().map(unit));
        let stores = ["postgresql@15-main.service".to_owned()];
        let mut family = Family::new(units[..listed].to_vec(), &stores);
        family.others.extend(units.into_iter().map(|it| (it.name.clone(), it)));
        assert_eq!(family.grow(), [""; 0]);
        family.into_members().into_iter().map(|it| (it.unit.name, it.role)).collect()
    }

    #[test]
    fn wanted_unit_belongs_to_the_group_unless_the_host_needs_it() {
        let found = roles(
            1,
            &[
                "app.service; User=app; ConsistsOf=part.service; Requires=docker.service postgresql@15-main.service system.slice; \
             Wants=part.service own.service enabled.service vpn.service shared.service mail.service same.service time-sync.target all.target",
                "part.service; WantedBy=multi-user.target",
                "own.service; WantedBy=app.service",
                "mail.service; FragmentPath=/lib/systemd/system/mail.service; WantedBy=app.service multi-user.target",
                "enabled.service; WantedBy=app.service multi-user.target",
                "vpn.service; Before=network-online.target; WantedBy=app.service multi-user.target",
                "shared.service; WantedBy=app.service sshd.service",
                "same.service; User=app; WantedBy=app.service multi-user.target",
                "postgresql@15-main.service; RequiredBy=app.service",
                "time-sync.target; Documentation=\"man:systemd.special(7)\"; WantedBy=app.service",
                "all.target; WantedBy=app.service; Wants=\"worker@a\\\\x2db.service\"",
                "worker@a\\x2db.service; WantedBy=all.target",
            ],
        );
        let names = Vec::from_iter(found.iter().map(|(name, _)| name.as_str()));
        assert_eq!(
            names,
            [
                "app.service",
                "all.target",
                "enabled.service",
                "own.service",
                "part.service",
                "same.service",
                "worker@a\\x2db.service"
            ]
        );
    }

    #[test]
    fn unit_stops_before_those_that_it_starts_after() {
        let members = ["Id=cache\nAfter=x", "Id=queue\nAfter=cache", "Id=web\nAfter=cache queue"]
            .map(|it| Member { unit: Unit::new(it), role: Role::Server });
        assert_eq!(in_stop_order(&members), ["web", "queue", "cache"]);
    }

    #[test]
    fn service_of_a_timer_is_a_job_although_it_is_listed() {
        let found = roles(
            6,
            &[
                "web.service; Type=simple; Restart=no",
                "web.socket; Triggers=web.service",
                "digest.service; Type=simple; Restart=no",
                "digest.timer; Triggers=digest.service",
                "migrate.service; Type=oneshot; RemainAfterExit=no",
                "compose.service; Type=oneshot; RemainAfterExit=yes",
            ],
        );
        use Role::{Job, OneShot, Server, Trigger};
        assert_eq!(
            Vec::from_iter(found.into_iter().map(|it| it.1)),
            [Server, Trigger, Job, Trigger, OneShot, Server]
        );
    }
}
