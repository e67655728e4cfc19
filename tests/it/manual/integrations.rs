//! Validates the guides' snippets for Prometheus and Alertmanager with `promtool` and `amtool`.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, InputOf, Page, Replace, Run};
use super::tour::run_tour;

const PROMETHEUS: &str = "cat > prometheus.yml && promtool check config prometheus.yml";

pub(super) const TOUR: &[&[Step]] = &[&[
    Do("cp \"$TREE/docs/alerts.yml\" biplane-alerts.yml"),
    Page("docs/reference/api"),
    InputOf("\"reasons\"", "python3 -m json.tool"),
    Page("monitoring"),
    InputOf("scrape_configs", PROMETHEUS),
    Run("promtool check rules"),
    Replace("expr:", "groups:\n- name: a\n  rules:\n  - alert: A\n    expr:"),
    InputOf("expr:", "cat > rule.yml && promtool check rules rule.yml"),
    Page("alerting"),
    Replace("route:", "receivers: [name: heartbeat, name: pager]\nroute:\n  receiver: pager"),
    InputOf("matchers", "cat > alertmanager.yml && amtool check-config alertmanager.yml"),
    Page("teams"),
    InputOf("matchers", "cat > alertmanager.yml && amtool check-config alertmanager.yml"),
]];

#[test]
#[ignore = "needs namespaces, promtool, amtool and python3"]
fn promtool_and_amtool_accept_the_snippets() {
    in_own_namespaces(|| run_tour(TOUR, &["promtool", "amtool", "python3"]));
}
