//! Parses `[freezes]`: recurring windows without automatic switchovers.

use std::collections::BTreeMap;

use biplane_kernel::ledger::FreezeWindow;
use biplane_model::FreezeName;

use super::super::limits;
use super::super::reader::Section;
use super::drills::read_when;
use super::groups::{Groups, read_group_list};
use super::named_sections;

pub(super) fn read(top: &Section<'_>, groups: &Groups) -> BTreeMap<FreezeName, FreezeWindow> {
    let mut all = BTreeMap::new();
    let sections = named_sections(top, "freezes", FreezeName::new);
    let count = sections.len();
    for (name, section) in sections {
        let when = read_when(&section);
        let lasts = section.time_or_none("lasts", &limits::FREEZE_LASTS);
        if !section.has("lasts") {
            let what = "is missing: how long the freeze lasts".to_owned();
            section.fault(&section.place, "lasts", what, "write lasts = \"12h\", for example");
        }
        let groups = read_group_list(&section, "groups", groups);
        section.finish();
        if let (Some(when), Some(lasts)) = (when, lasts) {
            all.insert(name.value, FreezeWindow { when, lasts, groups });
        }
    }
    if u64::try_from(count).is_ok_and(|count| count > limits::FREEZES.max) {
        let what = format!("there are {count} freeze windows, more than {}", limits::FREEZES.max);
        top.fault(
            &top.place_of("freezes"),
            "freezes",
            what,
            "combine windows: one window can name several groups",
        );
    }
    all
}
