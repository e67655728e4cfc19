//! Parses `[rules]`, the safety rules, which restrict where groups may run and in which order they
//! move. Each rule has one constraint, and together they must not keep a group on a failed plane.

use std::collections::{BTreeMap, BTreeSet};

use biplane_kernel::policy::{Demand, Rule, traps};
use biplane_model::{GroupName, PlaneName, RuleName};

use super::super::limits;
use super::super::reader::Section;
use super::groups::{Groups, read_group_list};
use super::named_sections;

/// The constraint keys. A rule has exactly one of them.
const DEMANDS: [&str; 4] = ["at_least", "at_most", "after", "gate"];

pub(super) fn read(
    top: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    groups: &Groups,
) -> BTreeMap<RuleName, Rule> {
    let mut all = BTreeMap::new();
    let mut places = BTreeMap::new();
    for (name, section) in named_sections(top, "rules", RuleName::new) {
        let rule = read_rule(&section, planes, groups);
        section.finish();
        places.insert(name.value.clone(), section.place);
        all.extend(rule.map(|rule| (name.value, rule)));
    }
    if u64::try_from(places.len()).is_ok_and(|count| count > limits::RULES.max) {
        let what = format!("there are {} rules, more than {}", places.len(), limits::RULES.max);
        top.fault(
            &top.place_of("rules"),
            "rules",
            what,
            "combine rules: one rule can name several groups",
        );
    }
    for (name, group) in &groups.sound {
        let named = group.value.drill.iter().flat_map(|drill| &drill.overrides);
        let outage = group.value.drill.as_ref().filter(|it| it.kind.tests_policy());
        if outage.is_some_and(|drill| !drill.overrides.is_empty()) {
            let what =
                "a drill of this kind cannot override rules: the quorum moves the group".to_owned();
            let path = format!("groups.{name}.drill.override");
            top.fault(&group.place, &path, what, "write kind = \"switch\", or leave it out");
        }
        for rule in named.filter(|rule| !places.contains_key(*rule)) {
            let what = format!("there is no rule `{rule}`");
            let path = format!("groups.{name}.drill.override");
            top.fault(&group.place, &path, what, "write the name of a rule from [rules]");
        }
    }
    for trap in planes.map(|planes| traps(&all, planes.each_ref())).into_iter().flatten() {
        if let Some(place) = places.get(&trap.rule) {
            top.fault(place, &format!("rules.{}", trap.rule), trap.what, &trap.write);
        }
    }
    all
}

fn read_rule(
    section: &Section<'_>,
    planes: Option<&[PlaneName; 2]>,
    groups: &Groups,
) -> Option<Rule> {
    let of = read_group_list(section, "of", groups);
    if section.is_empty("of") {
        let what = "names no group".to_owned();
        section.fault(
            &section.place_of("of"),
            "of",
            what,
            "write the groups of this rule, for example of = [\"shop\"]",
        );
    }
    let on = section.parsed_or_none("on", "the name of a plane", |text| {
        let plane = PlaneName::new(text).map_err(|error| error.to_string())?;
        let known = planes.is_none_or(|planes| planes.contains(&plane));
        if known { Ok(plane) } else { Err(format!("`{text}` is not one of the two planes")) }
    });
    let demand = read_demand(section, groups, &of);
    Some(Rule { demand: demand?, of, on })
}

fn read_demand(section: &Section<'_>, groups: &Groups, of: &BTreeSet<GroupName>) -> Option<Demand> {
    let [at_least, at_most, after, gate] = DEMANDS.map(|key| section.has(key));
    if [at_least, at_most, after, gate].into_iter().filter(|there| *there).count() != 1 {
        let what = "a rule needs exactly one of at_least, at_most, after and gate".to_owned();
        section.fault(&section.place, "", what, "write one of them, for example at_most = 1");
        return None;
    }
    let yields = read_group_list(section, "yields", groups);
    if section.has("yields") && !at_most {
        let what = "works only with at_most".to_owned();
        let write = "remove it: other rules never keep a group on a failed plane";
        section.fault(&section.place_of("yields"), "yields", what, write);
    }
    within(section, "yields", &yields, of);
    let number = |key, limit| section.number(key, limit).and_then(|n| usize::try_from(n).ok());
    if at_most {
        return Some(Demand::AtMost { count: number("at_most", &limits::RULE_AT_MOST)?, yields });
    }
    if after || gate {
        let key = if after { "after" } else { "gate" };
        let groups = read_group_list(section, key, groups);
        if let Some(group) = groups.intersection(of).next() {
            let what = format!("`{group}` would have to move after itself");
            section.fault(
                &section.place_of(key),
                key,
                what,
                "remove it from this list, or from `of`",
            );
        }
        return Some(if after { Demand::After { groups } } else { Demand::Gate { groups } });
    }
    let count = number("at_least", &limits::RULE_AT_LEAST)?;
    if count > of.len() && !of.is_empty() {
        let what = format!("{count} groups must stay, but the rule names only {}", of.len());
        section.fault(&section.place_of("at_least"), "at_least", what, "write a smaller number");
    }
    Some(Demand::AtLeast { count })
}

/// Records an error unless all groups in `named` are among the rule's groups `of`.
fn within(
    section: &Section<'_>,
    key: &'static str,
    named: &BTreeSet<GroupName>,
    of: &BTreeSet<GroupName>,
) {
    if let Some(other) = named.difference(of).next() {
        let what = format!("`{other}` is not one of the rule's groups");
        section.fault(&section.place_of(key), key, what, "add it to `of`, or remove it here");
    }
}
