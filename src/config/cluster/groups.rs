//! Parses `[groups]`: the groups and their policies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use biplane_kernel::health::Check;
use biplane_kernel::ledger::{
    Budget, FlapLimit, Group, Mode, OutWhen, Policy, Timing, WhenBothDown,
};
use biplane_model::{GroupName, OnSwitch, PlaneName, ServiceName, TeamName};

use super::super::limits;
use super::super::reader::{Placed, Section};
use super::super::renamed::{COOLDOWN, DRILL_REQUIREMENT, PREFERRED_PLANE};
use super::databases::{DatabaseTable, Databases};
use super::leases::OnLoss;
use super::services::Services;
use super::{NamedTables, drills, follows, hooks, leases, named_sections_or, public, split, users};

/// Groups by name.
pub(super) type Groups = NamedTables<GroupName, Group>;

/// Names that a group cannot have, because they mean something else on the command line and in the
/// API.
const RESERVED_NAMES: &[&str] = &["last"];

pub(super) fn read<'a>(
    top: &Section<'a>,
    planes: Option<&[PlaneName; 2]>,
    services: &Services,
    databases: &Databases<'a>,
    timing: Option<&Timing>,
) -> Groups {
    let mut groups = Groups::new();
    let mut unread = Vec::new();
    let note = |name: &str| unread.push(name.to_owned());
    let mut owner: BTreeMap<ServiceName, GroupName> =
        databases.iter().map(|(group, it)| (it.name.clone(), group.clone())).collect();
    let mut sections = named_sections_or(top, "groups", GroupName::new, note);
    let mut names: BTreeSet<GroupName> = sections.iter().map(|it| it.0.value.clone()).collect();
    for (group, database) in databases {
        if names.insert(group.clone()) {
            let name = Placed { value: group.clone(), place: database.section.place.clone() };
            sections.push((name, database.section.implied(format!("groups.{group}"))));
        }
    }
    for (name, section) in &sections {
        if RESERVED_NAMES.contains(&name.value.as_str()) {
            let what =
                "is reserved: it means the last switchover on the command line and in the API"
                    .to_owned();
            section.fault(&name.place, "", what, "choose another name");
        }
        let database = databases.get(&name.value);
        let controllers = read_controllers(section, services, &name.value, database, &mut owner);
        let group = read_group(section, planes, services, controllers, database, timing);
        group.iter().for_each(|group| users::check(section, group));
        group.iter().for_each(|group| hooks::check_wake(section, group));
        let renamed_from = read_renamed_from(section, &mut names);
        groups.note(name.clone(), group.map(|group| Group { renamed_from, ..group }));
    }
    groups.faulty.extend(unread);
    follows::read(&sections, databases, &mut groups);
    follows::read_needs(&sections, databases, &mut groups);
    split::check(&sections, &groups);
    for (_, section) in &sections {
        section.finish();
    }
    groups
}

fn read_group(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    services: &Services,
    controllers: GroupServices,
    database: Option<&DatabaseTable<'_>>,
    timing: Option<&Timing>,
) -> Option<Group> {
    let out_when = read_out_when(section, services, &controllers);
    let home_key = section.key(PREFERRED_PLANE);
    let home = section.parsed_or_none(home_key, "the name of a plane from [planes]", |text| {
        let plane = PlaneName::new(text).map_err(|error| error.to_string())?;
        let known = planes.is_none_or(|planes| planes.contains(&plane));
        if known { Ok(plane) } else { Err(format!("`{text}` is not one of the two planes")) }
    });
    let home = home.or_else(|| {
        (!section.has(home_key)).then(|| planes.map(|planes| planes[0].clone())).flatten()
    });
    let policy = read_policy(section);
    let mut ways = [("drain", OnSwitch::Drain), ("cut", OnSwitch::Cut)];
    if database.is_some() {
        // A connection to the old primary is of no use after a switchover.
        ways.reverse();
        refuse_replication(section);
    }
    let on_switch = section.choice("on_switch", &ways);
    let lease = leases::read(section, database, timing);
    let exclusive = lease.map(|(exclusive, _)| exclusive);
    let database = database.zip(lease).and_then(|(database, (exclusive, on_loss))| {
        database.with_lease(exclusive.terms.stop, on_loss == OnLoss::Peer)
    });
    let hooks = hooks::read(section, exclusive.is_some());
    let drill = drills::read(section);
    let abort = drills::read_abort(section);
    let shared = read_shared(section, services, &controllers);
    let split = split::read(section, planes);
    let affinity = split::read_affinity(section, planes);
    let team =
        section.parsed_or_none("team", "the name of the team that owns the group", TeamName::new);
    let two_persons = section.boolean("two_persons", false);
    let gateways = public::read_gateways(section, planes);
    let public_name = public::read_public_name(section);
    Some(Group {
        services: controllers.sound,
        out_when,
        home: home?,
        policy,
        on_switch,
        split,
        affinity,
        exclusive,
        hooks,
        drill,
        abort,
        shared,
        two_persons,
        renamed_from: None,
        database: database.map(Box::new),
        follows: None,
        team,
        needs: Vec::new(),
        gateways,
        public_name,
        no_fallback: !section.boolean("fallback", true),
        both_planes_write: section.boolean("both_planes_write", false),
    })
}

/// Rejects a `replication` table in a group with a database.
fn refuse_replication(section: &Section<'_>) {
    if section.has("replication") {
        let what = "the agents of the group's database measure its replication".to_owned();
        let write = "remove this table, and write `max_loss` in [databases.NAME]";
        section.fault(&section.place_of("replication"), "replication", what, write);
    }
}

/// Reads `renamed_from`, which must not be in `names`, and adds it there. `names` holds the names
/// of all groups and the `renamed_from` values read so far.
fn read_renamed_from(section: &Section<'_>, names: &mut BTreeSet<GroupName>) -> Option<GroupName> {
    let write = "the earlier name of this group, which no other group has; or leave this out";
    section.parsed_or_none("renamed_from", write, |text| {
        let name = GroupName::new(text).map_err(|error| error.to_string())?;
        if names.insert(name.clone()) {
            Ok(name)
        } else {
            Err(format!("`{text}` is the name, or the `renamed_from`, of a group in this file"))
        }
    })
}

fn read_out_when(
    section: &Section<'_>,
    services: &Services,
    controllers: &GroupServices,
) -> OutWhen {
    let words = [("any_critical", OutWhen::AnyCritical)];
    let out_when =
        section.word_or_at_least("out_when", &words, &limits::AT_LEAST, OutWhen::AtLeast);
    // Skip the checks below: it is unknown whether an invalid service is critical.
    if controllers.faulty {
        return out_when;
    }
    let is_critical =
        |service: &&ServiceName| services.sound.get(*service).is_some_and(|s| s.value.critical);
    let critical = controllers.sound.iter().filter(is_critical).count();
    if critical == 0 && !controllers.sound.is_empty() {
        let what = "has no critical service, so it could never fail over".to_owned();
        section.fault(
            &section.place_of("services"),
            "services",
            what,
            "write critical = true for one of its services",
        );
    }
    if let OutWhen::AtLeast(wanted) = out_when
        && wanted > critical
    {
        let what =
            format!("at_least = {wanted}, but the number of critical services is {critical}");
        section.fault(&section.place_of("out_when"), "out_when", what, "write a smaller number");
    }
    out_when
}

/// The services that a group lists.
#[derive(Default)]
struct GroupServices {
    sound: Vec<ServiceName>,
    /// Whether the list also has unknown or invalid services.
    faulty: bool,
}

fn read_controllers(
    section: &Section<'_>,
    services: &Services,
    name: &GroupName,
    database: Option<&DatabaseTable<'_>>,
    owner: &mut BTreeMap<ServiceName, GroupName>,
) -> GroupServices {
    let list = section.list("services", "a list of services, for example [\"web\"]");
    if section.is_empty("services") && database.is_none() {
        let place = section.place_of("services");
        section.fault(
            &place,
            "services",
            "has no services".to_owned(),
            "write at least one, for example services = [\"web\"]",
        );
    }
    let mut controllers = GroupServices::default();
    let implied = database.map(|database| &database.name);
    match implied {
        Some(service) if services.sound.contains_key(service) => {
            controllers.sound.push(service.clone())
        }
        Some(_) => controllers.faulty = true,
        None => {}
    }
    for item in list.into_iter().filter(|it| implied.is_none_or(|own| own.as_str() != it.value)) {
        let named = ServiceName::new(&item.value).ok();
        let Some(service) = named.filter(|name| services.sound.contains_key(name)) else {
            controllers.faulty = true;
            if !services.faulty.contains(&item.value) {
                let what = format!("there is no service `{}`", item.value);
                let write = services.instead(section, &item.value, "services");
                section.fault(&item.place, "services", what, &write);
            }
            continue;
        };
        if let Some(other) = owner.insert(service.clone(), name.clone()) {
            let what = format!("service `{service}` belongs to group `{other}` already");
            section.fault(&item.place, "services", what, "remove it from one of the two groups");
            continue;
        }
        controllers.sound.push(service);
    }
    controllers
}

/// Reads the services that both planes use. They do not move with any group, so several groups may
/// list the same one.
fn read_shared(
    section: &Section<'_>,
    services: &Services,
    controllers: &GroupServices,
) -> Vec<ServiceName> {
    let mut shared = Vec::new();
    for item in
        section.list("shared", "a list of services that both planes use, for example [\"ldap\"]")
    {
        let named = ServiceName::new(&item.value).ok();
        match named.filter(|name| services.sound.contains_key(name)) {
            Some(service) if controllers.sound.contains(&service) => {
                let what = format!("`{service}` is one of `services`, so each plane has its own");
                section.fault(
                    &item.place,
                    "shared",
                    what,
                    "name only services that both planes use",
                );
            }
            Some(service) => {
                let checks = services.sound.get(&service).map(|it| it.value.checks.values());
                let apart = |check: &Check| {
                    let mut at = check.targets.values().map(|target| &target.endpoint);
                    let first = at.next();
                    at.any(|other| Some(other) != first)
                };
                if checks.into_iter().flatten().any(apart) {
                    let what = format!("`{service}` has a different endpoint on each plane");
                    let write = "write the same endpoint for both planes, or name it in `services`";
                    section.fault(&item.place, "shared", what, write);
                }
                shared.push(service);
            }
            None if services.faulty.contains(&item.value) => {}
            None => {
                let what = format!("there is no service `{}`", item.value);
                let write = services.instead(section, &item.value, "services");
                section.fault(&item.place, "shared", what, &write);
            }
        }
    }
    shared
}

fn read_policy(section: &Section<'_>) -> Policy {
    let modes = [("ask", Mode::Ask), ("auto", Mode::Auto), ("observe", Mode::Observe)];
    let mode = section.choice("mode", &modes);
    let dwell = section.time(section.key(COOLDOWN), &limits::DWELL);
    let budget = section.section("budget").map_or(Budget::DEFAULT, |budget| {
        let switches = budget.number("switches", &limits::BUDGET_SWITCHES);
        let window = budget.time("window", &limits::BUDGET_WINDOW);
        budget.finish();
        let switches = switches.and_then(|n| u32::try_from(n).ok());
        Budget::written(switches.unwrap_or(Budget::DEFAULT.switches), window)
    });
    let default = FlapLimit {
        downs: 3,
        window: limits::FLAP_WINDOW.default.unwrap_or(limits::FLAP_WINDOW.min),
    };
    let flap = section.section("flap_limit").map_or(default, |flap| {
        let downs = flap.number("downs", &limits::FLAP_DOWNS);
        let window = flap.time("window", &limits::FLAP_WINDOW);
        flap.finish();
        let downs = downs.and_then(|n| u32::try_from(n).ok()).unwrap_or(default.downs);
        FlapLimit { downs, window }
    });
    let both = [("keep", WhenBothDown::Keep), ("refuse", WhenBothDown::Refuse)];
    Policy {
        mode,
        dwell,
        budget: Some(budget),
        flap_limit: Some(flap),
        when_both_down: section.choice("when_both_down", &both),
        degraded_is_out: section.boolean("degraded_is_out", false),
        ask_expires: section.time("ask_expires", &limits::ASK_EXPIRES),
        license: section.time_or_none(section.key(DRILL_REQUIREMENT), &limits::LICENSE),
        failback: read_failback(section, mode),
        max_errors: users::read_max_errors(section),
        when_slow: users::read_when_slow(section, mode),
    }
}

fn read_failback(group: &Section<'_>, mode: Mode) -> Option<Duration> {
    let section = group.section("failback")?;
    let after = section.time("after", &limits::FAILBACK_AFTER);
    section.finish();
    // A split also returns after a failover that a person approved.
    if mode != Mode::Auto && !(mode == Mode::Ask && group.has("split")) {
        let what =
            format!("works only with mode = \"auto\", and the mode is \"{}\"", mode.as_str());
        let place = group.place_of("failback");
        group.fault(&place, "failback", what, "write mode = \"auto\", or leave this out");
    }
    Some(after)
}

/// Reads the name of a group, which must exist.
pub(super) fn read_group_name(
    section: &Section<'_>,
    key: &'static str,
    groups: &Groups,
) -> Option<GroupName> {
    let text = section.text(key, "the name of a group")?;
    let named = GroupName::new(&text.value).ok();
    let sound = named.filter(|group| groups.sound.contains_key(group));
    if sound.is_none() && !groups.faulty.contains(&text.value) {
        let what = format!("there is no group `{}`", text.value);
        section.fault(&text.place, key, what, &groups.instead(section, &text.value, "groups"));
    }
    sound
}

/// Reads a list of groups, all of which must exist.
pub(super) fn read_group_list(
    section: &Section<'_>,
    key: &'static str,
    groups: &Groups,
) -> BTreeSet<GroupName> {
    let mut listed = BTreeSet::new();
    for item in section.list(key, "a list of groups, for example [\"shop\"]") {
        match GroupName::new(&item.value).ok().filter(|name| groups.sound.contains_key(name)) {
            Some(name) => {
                listed.insert(name);
            }
            None if groups.faulty.contains(&item.value) => {}
            None => {
                let what = format!("there is no group `{}`", item.value);
                section.fault(
                    &item.place,
                    key,
                    what,
                    &groups.instead(section, &item.value, "groups"),
                );
            }
        }
    }
    listed
}
