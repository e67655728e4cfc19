//! Parses the scheduled drills of a group or a plane, and a group's rules for aborting a drill.

use std::collections::BTreeSet;

use biplane_kernel::drill::{
    AbortRule, DrillKind, RegularDrill, RegularSiteDrill, SiteDrillKind, SiteDrillWish,
};
use biplane_kernel::schedule::{Schedule, ScheduleSpec, Window, in_full};
use biplane_model::{PlaneName, ProbeTarget, RuleName, whole_ms};

use super::super::host::endpoint;
use super::super::limits;
use super::super::reader::Section;
use super::checks;

/// Reads a group's `drill` table.
pub(super) fn read(group: &Section<'_>) -> Option<RegularDrill> {
    let section = group.section("drill")?;
    let kinds = DrillKind::ALL.map(|kind| (kind.as_str(), kind));
    let kind = section.choice("kind", &kinds);
    // This also keeps the kinds from a cluster whose ruleset has neither them nor these keys.
    let noticed_by = match kind {
        DrillKind::Errors => Some("max_errors"),
        DrillKind::Delay => Some("when_slow"),
        _ => None,
    };
    if let Some(key) = noticed_by.filter(|key| !group.has_name(key)) {
        let what = format!("needs `{key}` in the group, or Biplane would not act on the fault");
        section.fault(
            &section.place_of("kind"),
            "kind",
            what,
            &format!("set `{key}`, or choose another kind"),
        );
    }
    let stay = section.time("stay", &limits::DRILL_STAY);
    let goal = section.time_or_none("goal", &limits::DRILL_GOAL);
    let late = section.time("late", &limits::DRILL_LATE);
    let when = read_when(&section);
    let overrides = read_overrides(&section);
    section.finish();
    Some(RegularDrill { when: when?, kind, stay, goal, late, overrides })
}

/// Reads `[[site_drills]]`.
pub(super) fn read_of_sites(
    top: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
) -> Vec<RegularSiteDrill> {
    let tables = top.tables("site_drills");
    let most = limits::SITE_DRILLS.max;
    if tables.len() as u64 > most {
        let what = format!("has {} entries; the limit is {most}", tables.len());
        top.fault(&top.place_of("site_drills"), "site_drills", what, "combine their schedules");
    }
    tables.iter().filter_map(|table| read_of_site(table, planes)).collect()
}

fn read_of_site(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
) -> Option<RegularSiteDrill> {
    let mut wish =
        SiteDrillWish::of(section.choice("kind", &SiteDrillKind::ALL.map(|it| (it.as_str(), it))));
    wish.plane = section.parsed_or_none("plane", "the name of a plane", |text| {
        let plane =
            PlaneName::new(text).ok().filter(|it| planes.is_none_or(|all| all.contains(it)));
        plane.ok_or_else(|| format!("`{text}` is not a plane"))
    });
    if wish.kind == SiteDrillKind::Site {
        wish.step_ms = whole_ms(section.time("step", &limits::SITE_DRILL_STEP));
        wish.cuts = section.boolean("cut", false);
    } else {
        for key in ["step", "cut"].into_iter().filter(|key| section.has(key)) {
            let what = "is only for a drill that moves the users".to_owned();
            section.fault(
                &section.place_of(key),
                key,
                what,
                "write kind = \"site\", or remove this key",
            );
        }
    }
    wish.stay_ms =
        section.time_or_none("stay", &limits::SITE_DRILL_STAY).map_or(wish.stay_ms, whole_ms);
    let when = read_when(section);
    section.finish();
    Some(RegularSiteDrill { when: when?, wish })
}

/// Reads the names of the safety rules (constraints between groups, from `[rules]`) that a drill
/// overrides. Their existence is checked later, when the rules are read.
fn read_overrides(section: &Section<'_>) -> BTreeSet<RuleName> {
    let mut rules = BTreeSet::new();
    for item in section.list("override", "a list of safety rules, for example [\"db-first\"]") {
        match RuleName::new(&item.value) {
            Ok(rule) => {
                rules.insert(rule);
            }
            Err(error) => {
                section.fault(&item.place, "override", error.to_string(), "write a rule's name");
            }
        }
    }
    rules
}

/// Reads a recurring schedule: `at`, `zone`, `only` and `except`.
pub(super) fn read_when(section: &Section<'_>) -> Option<ScheduleSpec> {
    let five = "a schedule: MINUTE HOUR DAY MONTH WEEKDAY, for example \"0 3 * * tue\"";
    let at = section.text("at", five);
    let zone = section.text_or_none("zone", "a time zone, for example \"Europe/Berlin\"");
    let only = windows(section, "only");
    let except = windows(section, "except");
    let zone = zone.map_or_else(|| "UTC".to_owned(), |zone| zone.value);
    let when = ScheduleSpec { at: in_full(&at?.value).to_owned(), zone, only, except };
    let Err(faults) = Schedule::read(&when) else { return Some(when) };
    for fault in faults {
        let place = section.place_of(fault.key);
        section.fault(
            &place,
            fault.key,
            fault.what,
            "see \"Schedule keys\" in docs/reference/configuration.md",
        );
    }
    None
}

/// Reads a group's `abort` table.
pub(super) fn read_abort(group: &Section<'_>) -> Option<AbortRule> {
    let section = group.section("abort")?;
    let within = section.time_or_none("within", &limits::ABORT_WITHIN);
    let losses = section.has("losses").then(|| section.number("losses", &limits::ABORT_LOSSES));
    let failed = section.has("failed").then(|| section.number("failed", &limits::ABORT_FAILED));
    let check = section.section("check").and_then(|check| read_check(&check));
    section.finish();
    Some(AbortRule { within, losses: losses.flatten(), failed: failed.flatten(), check })
}

fn read_check(section: &Section<'_>) -> Option<ProbeTarget> {
    let kind = checks::read(section);
    let endpoint = section.parsed("endpoint", "\"HOST:PORT\"", endpoint);
    let timeout = section.time("timeout", &limits::TIMEOUT);
    section.finish();
    Some(ProbeTarget { endpoint: endpoint?, kind: kind?, timeout })
}

fn windows(section: &Section<'_>, key: &'static str) -> Vec<Window> {
    let day = "a day or a time, for example \"2026-12-20\"";
    let window = |table: &Section<'_>| {
        let from = table.text("from", day);
        let to = table.text("to", day);
        table.finish();
        Some(Window { from: from?.value, to: to?.value })
    };
    let tables = section.tables(key);
    let most = limits::DRILL_WINDOWS.max;
    if u64::try_from(tables.len()).unwrap_or(u64::MAX) > most {
        let what = format!("has {} windows; the limit is {most}", tables.len());
        section.fault(&section.place_of(key), key, what, "remove some, or combine them");
        return Vec::new();
    }
    tables.iter().filter_map(window).collect()
}
