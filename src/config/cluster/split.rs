//! Parses `split`, `sticky` and `pin`, which decide the users that each plane of a group gets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use biplane_kernel::ledger::Cluster;
use biplane_kernel::ledger::limits::{PIN_BYTES, PINS};
use biplane_model::{Affinity, GroupName, PlaneName, StickyKey};

use super::groups::Groups;
use crate::limits::NumberLimit;
use crate::reader::{Placed, Section};

const PERCENT: NumberLimit = NumberLimit { key: "groups.split", default: None, min: 1, max: 99 };

type Planes<'a> = Option<&'a [PlaneName; 2]>;

/// Reads `split`. The result is empty if the key is absent or invalid.
pub(super) fn read(group: &Section<'_>, planes: Planes<'_>) -> BTreeMap<PlaneName, u8> {
    let Some(mut section) = group.section("split") else { return BTreeMap::new() };
    let keys = section.keys();
    let share = |key| {
        let (plane, percent) =
            (read_plane(&section, key, planes), section.named_number(key, &PERCENT));
        Some((plane?, u8::try_from(percent?).ok()?))
    };
    let split: BTreeMap<_, _> = keys.iter().filter_map(share).collect();
    let sum: u32 = split.values().copied().map(u32::from).sum();
    if sum == 100 {
        return split;
    }
    if let Some([one, other]) = planes.filter(|_| split.len() == keys.len()) {
        let what = format!("the percentages add up to {sum}, and must add up to 100");
        let write = format!("name both planes, for example {{ {one} = 50, {other} = 50 }}");
        group.fault(&group.place_of("split"), "split", what, &write);
    }
    BTreeMap::new()
}

fn read_plane(
    section: &Section<'_>,
    key: &Placed<String>,
    planes: Planes<'_>,
) -> Option<PlaneName> {
    let [one, other] = planes?;
    let plane = [one, other].into_iter().find(|plane| plane.as_str() == key.value);
    if plane.is_none() {
        let what = format!("`{}` is not one of the two planes", key.value);
        section.fault(&key.place, &key.value, what, &format!("write {one} or {other}"));
    }
    plane.cloned()
}

/// Reads `sticky` and `pin`.
pub(super) fn read_affinity(group: &Section<'_>, planes: Planes<'_>) -> Affinity {
    let sticky = read_sticky(group);
    let mut pins = BTreeMap::new();
    let Some(mut section) = group.section("pin") else { return Affinity { sticky, pins } };
    let by_address = !group.has("sticky");
    let write = if by_address {
        "write an IP address, or name a cookie or header in `sticky`"
    } else {
        "write the value as the request has it, without quotes"
    };
    for key in section.keys() {
        let plane = read_plane(&section, &key, planes);
        for item in section.named_list(&key, "a list of values, for example [\"tester-1\"]") {
            let value = if by_address {
                address(&item.value)
            } else {
                pinned_value(&item.value, sticky.as_ref())
            };
            match value {
                Err(what) => section.fault(&item.place, &key.value, what, write),
                Ok(value) if pins.contains_key(&value) => {
                    let what = format!("`{value}` is pinned already");
                    section.fault(&item.place, &key.value, what, "list each value once");
                }
                Ok(value) => pins.extend(plane.clone().map(|plane| (value, plane))),
            }
        }
    }
    if pins.len() > PINS {
        let what = format!("has {} values; the limit is {PINS}", pins.len());
        group.fault(&group.place_of("pin"), "pin", what, "give the testers one common value");
    }
    Affinity { sticky, pins }
}

fn read_sticky(group: &Section<'_>) -> Option<StickyKey> {
    let section = group.section("sticky")?;
    let cookie =
        section.parsed_or_none("cookie", "the name of a cookie, for example \"uid\"", token);
    let header =
        section.parsed_or_none("header", "the name of a header, for example \"X-User\"", token);
    if section.has("cookie") == section.has("header") {
        let what = "needs exactly one of `cookie` and `header`".to_owned();
        group.fault(
            &group.place_of("sticky"),
            "sticky",
            what,
            "write, for example, { cookie = \"uid\" }",
        );
    }
    section.finish();
    cookie.map(StickyKey::Cookie).or_else(|| Some(StickyKey::Header(header?.to_ascii_lowercase())))
}

/// Accepts the name of a header or cookie: a token (RFC 9110, section 5.6.2).
fn token(text: &str) -> Result<String, String> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(it);
    if (1..=PIN_BYTES).contains(&text.len()) && text.chars().all(is_allowed) {
        return Ok(text.to_owned());
    }
    Err(format!("must have 1 to {PIN_BYTES} letters, digits or signs such as `-` and `_`"))
}

/// Returns an address in the form in which gateways look it up.
fn address(text: &str) -> Result<String, String> {
    let address: IpAddr = text.parse().map_err(|_| format!("`{text}` is not an IP address"))?;
    Ok(address.to_canonical().to_string())
}

/// Refuses a value that no request could have.
fn pinned_value(text: &str, sticky: Option<&StickyKey>) -> Result<String, String> {
    if !(1..=PIN_BYTES).contains(&text.len()) {
        return Err(format!("a value must have 1 to {PIN_BYTES} bytes"));
    }
    if text.trim() != text || text.contains(char::is_control) {
        return Err("a value has a control character, or a space at one end".to_owned());
    }
    if matches!(sticky, Some(StickyKey::Cookie(_))) && text.contains([';', '"']) {
        return Err("the value of a cookie cannot contain `;` or `\"`".to_owned());
    }
    Ok(text.to_owned())
}

/// Refuses these keys for groups whose users cannot be on both planes.
pub(super) fn check(sections: &[(Placed<GroupName>, Section<'_>)], groups: &Groups) {
    let all = || groups.sound.values().map(|it| &it.value);
    let leaders: BTreeSet<_> = all().filter_map(|group| group.follows.as_ref()).collect();
    for (name, section) in sections {
        let Some(group) = groups.sound.get(&name.value).map(|it| &it.value) else { continue };
        let refuse = |key, what: &str| {
            if section.has(key) {
                section.fault(&section.place_of(key), key, what.to_owned(), "leave this out");
            }
        };
        if group.exclusive.is_some() || group.follows.is_some() {
            let kind = if group.follows.is_some() {
                "a group with `follows`"
            } else {
                "an exclusive group"
            };
            let what = format!("{kind} has all its users on one plane");
            ["split", "sticky", "pin"].into_iter().for_each(|key| refuse(key, &what));
        } else if leaders.contains(&name.value) {
            refuse("split", "another group follows this one, and cannot follow it to both planes");
        } else if group.hooks.before.is_some() {
            refuse("split", "a split returns by a shift, which cannot run the hook `before`");
        } else if group.two_persons {
            refuse("split", "a split returns by a shift, which `two_persons` does not allow");
        }
    }
}

/// Names the ways to a group that follow its split, or tell its users apart, only in part.
pub(super) fn notes(cluster: &Cluster) -> Vec<String> {
    let routed: BTreeSet<_> = cluster.routes.values().map(|route| &route.group).collect();
    let names = cluster.zones.values().flat_map(|zone| &zone.names);
    let named: BTreeSet<_> = names.map(|name| &name.group).collect();
    let mut notes = Vec::new();
    for (name, group) in &cluster.groups {
        let without_weights = [
            named.contains(name).then_some("secondary name servers"),
            routed
                .contains(name)
                .then_some("drivers of the kinds rfc2136, endpointslice and dnsendpoint"),
        ];
        let without_weights: Vec<_> = without_weights.into_iter().flatten().collect();
        if !group.split.is_empty() && !without_weights.is_empty() {
            notes.push(format!(
                "groups.{name}.split: {} have no weights, and send all their users to one plane; \
                 `biplane ready {name}` lists those in use",
                without_weights.join(" and ")
            ));
        }
        if !group.affinity.is_default() {
            let (key, mode) = if group.affinity.sticky.is_some() {
                ("sticky", " in HTTP mode")
            } else {
                ("pin", "")
            };
            notes.push(if routed.contains(name) {
                format!("groups.{name}.{key}: only gateways{mode} follow it, not DNS, pull interfaces or drivers")
            } else {
                format!("groups.{name}.{key} has no effect: only gateways follow it, and the group has no route")
            });
        }
    }
    notes
}
