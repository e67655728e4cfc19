//! Runs the documented commands that need no running cluster: the demo, the simulator, backtests
//! and `config check`.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Do, InputOf, OutputOf, Page, Replace, Run};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[DEMOS, TIMERS, BACKTEST, CHECKS];

const DEMOS: &[Step] = &[
    Page("README"),
    Replace("cargo run --", "biplane"),
    Run("cargo run"),
    Page("docs/quick-start/database"),
    Run("biplane demo"),
];

const TIMERS: &[Step] = &[
    Page("timer-validation"),
    Do("cp \"$TREE/config/cluster.toml\" ."),
    Replace("--search", "--search --seeds 1"),
    Run("--search"),
    Do("cp \"$TREE/simulations/clusters/one-failure-is-enough.toml\" cluster.toml"),
    Replace("--seeds 4\n", "--seeds 4; [ $? = 1 ]\n"),
    Run("--trial hiccup"),
];

const BACKTEST: &[Step] =
    &[Page("docs/reference/backtest"), Run("orders.csv"), Run("shop.csv"), Run("incidents.json")];

/// Writes a cluster file that ends with the exclusive group `db`, and has the default timers.
const EXCLUSIVE: &str = r#"sed '/^\[services/,$ d' prod/cluster.toml | cat - "$TESTS/web.toml" |
    sed -e s/shop/db/ -e '$ a kind = "exclusive"' -e 's/, timeout = "10s"//' > cluster.toml"#;

/// Evaluates the guide's formula for the default lease, and looks for the result in the output of
/// `config check`.
const WAIT: &str = r#"formula=$(sed -e 's/×/*/' -e 's/−/-/' -e 's/\(.*[^ ]\)   *\(ρ = .*\)/\2; \1/' -e 's/,000/000/g') &&
    wait=$(python3 -c "length, margin, max_clock_drift_ppm = 5, 0.1, 500; $formula; print(f'waits {W * 1000:.0f}ms')") &&
    biplane config check cluster.toml | tee /dev/stderr | grep -F "$wait""#;

const CHECKS: &[Step] = &[
    Do("biplane init prod --controllers a,b,c"),
    Do(EXCLUSIVE),
    Page("fencing"),
    InputOf("W = length", WAIT),
    Page("exclusive-groups"),
    Do("echo 'lease = { length = \"3s\" }' >> cluster.toml"),
    Replace(":\nthe loss", ": the loss"),
    OutputOf("groups.db.lease", "! biplane config check cluster.toml"),
    Page("health-checks"),
    Do("cd prod/a && cp ../cluster.toml . && sed -i 's|\\.\\./||' controller.toml"),
    Replace("ca = ", "tls = true\nca = "),
    InputOf("/secrets/shop-token\"", "sed '/^path = /r /dev/stdin' ../cluster.toml > cluster.toml"),
    Do("biplane config check cluster.toml"),
    Replace("services.api", "services.web"),
    Run("config check controller.toml"),
];

#[test]
#[ignore = "needs namespaces and python3"]
fn commands_without_a_cluster_print_what_the_pages_show() {
    in_own_namespaces(|| run_tour(TOUR, &["python3"]));
}
