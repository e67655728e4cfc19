//! Parses `[observers]`: the standalone observers.

use std::collections::BTreeMap;

use biplane_kernel::ledger::{Member, Observer};
use biplane_model::{MemberId, MemberName, SiteName};

use super::super::limits;
use super::super::reader::Section;
use super::{Ids, named_sections};

pub(super) fn read(
    top: &Section<'_>,
    controllers: &BTreeMap<MemberId, Member>,
    ids: &mut Ids,
) -> BTreeMap<MemberId, Observer> {
    let mut observers: BTreeMap<MemberId, Observer> = BTreeMap::new();
    let sections = named_sections(top, "observers", MemberName::new);
    let count = u64::try_from(sections.len()).unwrap_or(u64::MAX);
    for (name, section) in sections {
        if controllers.values().any(|controller| controller.name == name.value) {
            let what = format!(
                "`{}` is the name of a controller, and every controller is already an observer",
                name.value
            );
            section.fault(&name.place, "", what, "choose another name");
        }
        let id = section.number("id", &limits::ID).map(MemberId);
        let site = section.parsed("site", "the name of its site", SiteName::new);
        let own = id.filter(|id| ids.take(&section, *id, format!("observer `{}`", name.value)));
        if let (Some(id), Some(site)) = (own, site) {
            observers.insert(id, Observer { id, name: name.value, site });
        }
        section.finish();
    }
    if count > limits::OBSERVERS.max {
        let what = format!("there are {count} observers; the limit is {}", limits::OBSERVERS.max);
        let place = top.place_of("observers");
        top.fault(&place, "observers", what, "remove some: one for each site is enough");
    }
    observers
}
