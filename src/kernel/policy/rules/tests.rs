//! Tests of what each kind of rule forbids, and that a rule set is refused exactly when an
//! exhaustive search finds a trapped group.

use proptest::prelude::*;

use super::*;

const GROUPS: [&str; 5] = ["a", "b", "c", "d", "e"];

fn group(name: &str) -> GroupName {
    GroupName::new(name).unwrap()
}

fn groups(names: &[&str]) -> BTreeSet<GroupName> {
    names.iter().map(|name| group(name)).collect()
}

fn planes() -> [PlaneName; 2] {
    ["east", "west"].map(|name| PlaneName::new(name).unwrap())
}

fn at_most(count: usize, of: &[&str], yields: &[&str]) -> Rule {
    Rule { demand: Demand::AtMost { count, yields: groups(yields) }, of: groups(of), on: None }
}

fn gate(of: &[&str], first: &[&str]) -> Rule {
    Rule { demand: Demand::Gate { groups: groups(first) }, of: groups(of), on: None }
}

/// Returns a placement with these groups on `west` and all others on `east`.
fn placed_on_west(on_west: &'static [&'static str]) -> impl Fn(&GroupName) -> Presence {
    move |group| {
        let west = on_west.contains(&group.as_str());
        Presence([!west, west])
    }
}

fn against(
    rule: &Rule,
    name: &str,
    out: bool,
    presence: impl Fn(&GroupName) -> Presence,
) -> Option<String> {
    let planes = planes();
    let group = group(name);
    let to = usize::from(presence(&group).0[0]);
    rule.against(&ProposedMove { group: &group, planes: planes.each_ref(), to, out }, presence)
        .map(|why| why.legacy())
}

#[test]
fn each_kind_of_rule_says_what_a_move_would_break() {
    let full = at_most(1, &["a", "b"], &["b"]);
    assert_eq!(against(&full, "a", false, placed_on_west(&[])), None);
    let reported = against(&full, "a", false, placed_on_west(&["b"])).unwrap();
    assert_eq!(reported, "at most 1 of a, b may be on west, and b is");
    // In a failover `a` moves anyway, but `b`, which yields, does not.
    assert_eq!(against(&full, "a", true, placed_on_west(&["b"])), None);
    assert!(against(&full, "b", true, placed_on_west(&["a"])).is_some());
    let stay = Rule { demand: Demand::AtLeast { count: 1 }, of: groups(&["a", "b"]), on: None };
    assert_eq!(against(&stay, "a", false, placed_on_west(&[])), None);
    let reported = against(&stay, "a", false, placed_on_west(&["b"])).unwrap();
    assert_eq!(reported, "0 of a, b would be left on east, and 1 have to stay");
    assert_eq!(
        against(&stay, "a", true, placed_on_west(&["b"])),
        None,
        "nobody is kept on a plane that is out"
    );
    let order = gate(&["a"], &["b"]);
    assert_eq!(against(&order, "a", false, placed_on_west(&[])).unwrap(), "b goes to west first");
    assert_eq!(against(&order, "a", false, placed_on_west(&["b"])), None);
    assert_eq!(against(&order, "a", true, placed_on_west(&[])), None);
    assert_eq!(
        against(&order, "b", false, placed_on_west(&[])),
        None,
        "whoever is waited for waits for nobody"
    );
}

#[test]
fn moving_group_counts_on_both_planes() {
    let moving = |group: &GroupName| Presence([true, group.as_str() == "b"]);
    assert!(against_to_west(&at_most(1, &["a", "b"], &["b"]), moving).is_some());
    let stay = Rule { demand: Demand::AtLeast { count: 1 }, of: groups(&["a", "b"]), on: None };
    assert!(against_to_west(&stay, moving).is_some(), "b is about to leave");
    assert!(against_to_west(&gate(&["a"], &["b"]), moving).is_some(), "b has not arrived");
}

fn against_to_west(rule: &Rule, presence: impl Fn(&GroupName) -> Presence) -> Option<String> {
    let planes = planes();
    rule.against(
        &ProposedMove { group: &group("a"), planes: planes.each_ref(), to: 1, out: false },
        presence,
    )
    .map(|why| why.legacy())
}

#[test]
fn rule_applies_only_to_its_plane_and_describes_violation() {
    let [east, west] = planes();
    let only_west = Rule { on: Some(west.clone()), ..at_most(0, &["a"], &["a"]) };
    assert!(against(&only_west, "a", false, placed_on_west(&[])).is_some());
    assert_eq!(
        against(&only_west, "a", false, placed_on_west(&["a"])),
        None,
        "the way back is open"
    );
    assert_eq!(only_west.broken([&east, &west], placed_on_west(&[])), None);
    let reported = only_west.broken([&east, &west], placed_on_west(&["a"])).unwrap();
    assert_eq!(reported, "1 of a are on west, and at most 0 may be");
    let stay = Rule {
        demand: Demand::AtLeast { count: 1 },
        of: groups(&["a", "b"]),
        on: Some(west.clone()),
    };
    assert_eq!(stay.broken([&east, &west], placed_on_west(&["b"])), None);
    assert_eq!(
        stay.broken([&east, &west], placed_on_west(&[])).unwrap(),
        "0 of a, b are on west, and 1 have to be"
    );
}

fn named(rules: Vec<Rule>) -> BTreeMap<RuleName, Rule> {
    let name = |n: usize| RuleName::new(&format!("r{n}")).unwrap();
    rules.into_iter().enumerate().map(|(n, rule)| (name(n), rule)).collect()
}

#[test]
fn trapping_rule_is_reported_with_example() {
    let planes = planes();
    let reported = |rules| traps(&named(rules), planes.each_ref());
    assert_eq!(reported(vec![at_most(1, &["a", "b"], &["b"]), gate(&["a"], &["b"])]), []);
    let [full] = reported(vec![at_most(1, &["a", "b"], &[])]).try_into().unwrap();
    assert_eq!(full.what, "if east failed while a is on west, b could not leave it");
    let [full] = reported(vec![at_most(0, &["a"], &[])]).try_into().unwrap();
    assert_eq!(full.what, "if east failed, a could not leave it");
    let round = vec![
        gate(&["a"], &["b"]),
        gate(&["b"], &["c"]),
        gate(&["c"], &["a"]),
        gate(&["d"], &["a"]),
    ];
    let [round] = reported(round).try_into().unwrap();
    assert!(round.what.starts_with("a, b, c would each go to"), "{round:?}");
}

/// Tries every order in which groups can leave the plane `from`. Returns whether some order leaves
/// a group blocked by a rule to which it does not yield. `on_west` is a bit set of the groups that
/// start on `west`.
fn some_group_is_trapped(
    rules: &BTreeMap<RuleName, Rule>,
    out: bool,
    (from, on_west): (usize, u32),
) -> bool {
    let planes = planes();
    let start: Vec<usize> =
        (0..GROUPS.len()).map(|n| usize::from(on_west & (1 << n) != 0)).collect();
    let mut todo = vec![start];
    let mut seen = BTreeSet::new();
    while let Some(at) = todo.pop() {
        if !seen.insert(at.clone()) {
            continue;
        }
        let presence = |name: &GroupName| {
            let at = GROUPS.iter().position(|known| *known == name.as_str()).map_or(0, |n| at[n]);
            Presence([at == 0, at == 1])
        };
        let mut trapped = false;
        let mut went = false;
        for (n, name) in GROUPS.iter().enumerate().filter(|(n, _)| at[*n] == from) {
            let group = group(name);
            let going =
                ProposedMove { group: &group, planes: planes.each_ref(), to: 1 - from, out };
            let against: Vec<&Rule> =
                rules.values().filter(|rule| rule.against(&going, presence).is_some()).collect();
            if against.is_empty() {
                let mut next = at.clone();
                next[n] = 1 - from;
                todo.push(next);
                went = true;
            }
            let gives_way = |rule: &Rule| matches!(&rule.demand, Demand::AtMost { yields, .. } if yields.contains(&group));
            trapped |= against.iter().any(|rule| !gives_way(rule));
        }
        if !went && trapped {
            return true;
        }
    }
    false
}

fn some_groups() -> impl Strategy<Value = BTreeSet<GroupName>> {
    (1_u32..32).prop_map(|bits| {
        let there = GROUPS.iter().enumerate().filter(|(n, _)| bits & (1 << n) != 0);
        there.map(|(_, name)| group(name)).collect()
    })
}

fn a_plane() -> impl Strategy<Value = Option<PlaneName>> {
    (0_usize..3).prop_map(|n| planes().get(n).cloned())
}

fn full_rule() -> impl Strategy<Value = Rule> {
    (some_groups(), some_groups(), a_plane(), 0_usize..5).prop_map(|(of, others, on, count)| {
        let yields = of.intersection(&others).cloned().collect();
        Rule { demand: Demand::AtMost { count, yields }, of, on }
    })
}

fn order_rule() -> impl Strategy<Value = Rule> {
    (some_groups(), some_groups(), a_plane()).prop_filter_map(
        "nobody waits for himself",
        |(of, groups, on)| {
            let groups: BTreeSet<GroupName> = groups.difference(&of).cloned().collect();
            (!groups.is_empty()).then_some(Rule { demand: Demand::Gate { groups }, of, on })
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn rule_set_is_refused_exactly_when_outage_can_trap_group(
        full in prop::collection::vec(full_rule(), 0..3),
        others in prop::collection::vec(order_rule(), 0..2),
        least in (some_groups(), a_plane(), 1_usize..4),
    ) {
        let planes = planes();
        let refused = !traps(&named(full.clone()), planes.each_ref()).is_empty();
        let (of, on, count) = least;
        // Rules that apply only to healthy groups trap no group in an outage.
        let least = Rule { demand: Demand::AtLeast { count }, of, on };
        let rules = named(full.into_iter().chain(others).chain([least]).collect());
        let states = (0..2).flat_map(|from| (0..32).map(move |on_west| (from, on_west)));
        let trapped = states.into_iter().any(|state| some_group_is_trapped(&rules, true, state));
        prop_assert_eq!(refused, trapped);
    }

    #[test]
    fn ordering_rules_are_refused_exactly_when_plane_cannot_be_emptied(
        rules in prop::collection::vec(order_rule(), 0..4),
    ) {
        let planes = planes();
let rules = named(rules);
        let refused = !traps(&rules, planes.each_ref()).is_empty();
        let trapped = [(0, 0), (1, 31)].into_iter().any(|all| some_group_is_trapped(&rules, false, all));
        prop_assert_eq!(refused, trapped);
    }
}
