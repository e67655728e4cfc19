//! Default addresses for a route or DNS name that gives none: the endpoints of one of its group's
//! services.

use std::collections::BTreeMap;

use biplane_model::{Endpoint, GroupName, PlaneName, ServiceName};

use super::super::reader::Section;
use super::groups::Groups;
use super::services::Services;

/// An endpoint on each plane.
pub(super) type Endpoints = BTreeMap<PlaneName, Endpoint>;

/// The sources from which routes and DNS names take their default addresses.
pub(super) struct Defaults<'a> {
    pub(super) groups: &'a Groups,
    pub(super) services: &'a Services,
    /// The value of the key `endpoints` for each service. `services` retains only the endpoints of
    /// the checks, which may differ.
    pub(super) endpoints: &'a BTreeMap<ServiceName, Endpoints>,
}

/// The kind of table that takes its addresses from a service.
#[derive(Clone, Copy)]
pub(super) enum AddressOwner<'a> {
    /// The route of this name.
    Route(&'a ServiceName),
    /// A DNS name, for which ports do not matter.
    Name,
}

impl Defaults<'_> {
    /// Returns the default endpoints for a table without addresses. Returns `None` after an error,
    /// which may be in the group or a service.
    pub(super) fn of(
        &self,
        section: &Section<'_>,
        group: Option<&GroupName>,
        user: AddressOwner<'_>,
    ) -> Option<&Endpoints> {
        let named = section.text_or_none("service", "the name of a service of the group");
        let group = group?;
        let controllers = &self.groups.sound.get(group)?.value.services;
        let list = || controllers.iter().map(ServiceName::as_str).collect::<Vec<_>>().join(", ");
        if section.has("service") {
            let named = named?;
            let found = controllers.iter().find(|service| service.as_str() == named.value);
            if found.is_none() && !self.services.faulty.contains(&named.value) {
                let what = format!("group `{group}` has no service `{}`", named.value);
                section.fault(&named.place, "service", what, &format!("write one of: {}", list()));
            }
            return self.endpoints.get(found?);
        }
        if let AddressOwner::Route(route) = user
            && (controllers.contains(route) || self.services.faulty.contains(route.as_str()))
        {
            return self.endpoints.get(route);
        }
        let all: Option<Vec<_>> = controllers.iter().map(|name| self.endpoints.get(name)).collect();
        let all = all?;
        let (first, others) = all.split_first()?;
        let same = |(one, other): (&Endpoint, &Endpoint)| {
            one.host == other.host && (one.port == other.port || matches!(user, AddressOwner::Name))
        };
        if others.iter().all(|other| first.values().zip(other.values()).all(same)) {
            return Some(*first);
        }
        let (key, own) = match user {
            AddressOwner::Route(_) => ("upstream", "upstream = { PLANE = \"HOST:PORT\", … }"),
            AddressOwner::Name => ("service", "PLANE = [\"ADDRESS\"] for each plane"),
        };
        let what = format!(
            "is missing, and the services of group `{group}` have different endpoints: {}",
            list()
        );
        let write = format!("write service = \"NAME\" to use the endpoints of one, or {own}");
        section.fault(&section.place, key, what, &write);
        None
    }
}

/// Rejects `service` in a table that has its own addresses.
pub(super) fn refuse_service(section: &Section<'_>) {
    if section.has("service") {
        let what = "has no effect, because this table has addresses of its own".to_owned();
        let write = "remove either `service` or the addresses";
        section.fault(&section.place_of("service"), "service", what, write);
    }
}
