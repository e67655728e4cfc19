//! Tests for the safety rules in the cluster file: constraints on where groups may run and in which
//! order they move. Covers their errors, and the rejection of rule sets that would keep a group on
//! a failed plane.

use biplane_kernel::policy::Demand;
use biplane_model::{GroupName, RuleName};

use super::*;

/// Parses the example with a second group and these rules.
fn with(rules: &str) -> Result<Checked, String> {
    let apart = edited("services = [\"web\", \"search\"]", "services = [\"web\"]");
    let apart = apart.replace("critical = false", "critical = true");
    check(&format!("{apart}\n[groups.find]\nservices = [\"search\"]\n{rules}"))
}

#[test]
fn safety_rules_are_parsed() {
    let rules = "[rules.small]\nat_most = 1\nof = [\"shop\", \"find\"]\non = \"west\"\nyields = [\"find\"]\n\
                 [rules.order]\nafter = [\"find\"]\nof = [\"shop\"]\n[rules.one]\nat_least = 1\nof = [\"shop\", \"find\"]\n";
    let cluster = with(rules).unwrap().cluster;
    let rule = |name: &str| &cluster.rules[&RuleName::new(name).unwrap()];
    let find = || [GroupName::new("find").unwrap()].into();
    assert_eq!(rule("small").demand, Demand::AtMost { count: 1, yields: find() });
    assert_eq!(rule("small").on.as_ref().map(|on| on.as_str()), Some("west"));
    assert_eq!(rule("order").demand, Demand::After { groups: find() });
    assert_eq!((&rule("one").demand, rule("one").of.len()), (&Demand::AtLeast { count: 1 }, 2));
}

#[test]
fn rule_errors_have_specific_messages() {
    let both = "of = [\"shop\", \"find\"]";
    let mistakes = [
        (both.to_owned(), "one of at_least, at_most, after and gate"),
        (format!("{both}\nat_most = 1\nat_least = 1"), "one of at_least, at_most, after and gate"),
        ("of = []\nat_most = 1".to_owned(), "names no group"),
        ("of = [\"shap\"]\nat_most = 1".to_owned(), "did you mean `shop`"),
        (format!("{both}\nat_least = 3"), "3 groups must stay, but the rule names only 2"),
        (format!("{both}\nat_least = 1\nyields = [\"shop\"]"), "works only with at_most"),
        (format!("{both}\nat_most = 2\non = \"north\""), "is not one of the two planes"),
        ("of = [\"shop\"]\nat_most = 1\nyields = [\"find\"]".to_owned(), "is not one of the rule's groups"),
        (format!("{both}\nafter = [\"find\"]"), "would have to move after itself"),
        (format!("{both}\nat_most = 1"), "if east failed while find is on west, shop could not leave it"),
        (
            "of = [\"shop\"]\nafter = [\"find\"]\n[rules.back]\nof = [\"find\"]\nafter = [\"shop\"]".to_owned(),
            "none could ever go first",
        ),
    ];
    for (lines, expected) in mistakes {
        let shown = with(&format!("\n[rules.small]\n{lines}\n")).unwrap_err();
        assert!(shown.contains(expected), "{lines}: {shown}");
    }
}

#[test]
fn rules_over_the_limit_are_rejected() {
    let rules = |count: u64| -> String {
        (0..count).map(|n| format!("\n[rules.r{n}]\nat_least = 1\nof = [\"shop\"]\n")).collect()
    };
    with(&rules(limits::RULES.max)).unwrap();
    let shown = with(&rules(limits::RULES.max + 1)).unwrap_err();
    assert!(shown.contains("there are 101 rules, more than 100"), "{shown}");
}

#[test]
fn rule_that_pins_a_group_causes_a_warning() {
    let rules = "[rules.one]\nat_least = 2\nof = [\"shop\", \"find\"]\non = \"east\"\n";
    let warnings = with(rules).unwrap().warnings.join("\n");
    assert!(
        warnings.contains("rules.one keeps shop on its preferred plane east, also in drills"),
        "{warnings}"
    );
    let apart =
        "[rules.one]\nat_most = 1\nof = [\"shop\", \"find\"]\non = \"west\"\nyields = [\"find\"]\n";
    assert!(!with(apart).unwrap().warnings.join("\n").contains("also in drills"));
}
