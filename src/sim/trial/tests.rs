//! Tests of trials on the example cluster, and on variants of it.
//!
//! A group that yields stays on a failed plane if the other plane has no room for it.

use biplane_config::parse_cluster;
use biplane_model::GroupName;

use super::*;
use crate::adopt::adopt;
use crate::campaign::{Options, run_seed};

const EXAMPLE: &str = include_str!("../../../config/cluster.toml");

fn example(changes: &[(&str, &str)]) -> Arc<Cluster> {
    let mut text = EXAMPLE.to_owned();
    for (from, to) in changes {
        assert!(text.contains(from), "{from}");
        text = text.replace(from, to);
    }
    let checked = parse_cluster("cluster.toml", &text).map_err(|faults| faults.to_string());
    adopt(&checked.expect("it is sound").cluster).cluster
}

fn complaints(trial: Trial, cluster: &Arc<Cluster>) -> BTreeSet<Complaint> {
    (1..=2).flat_map(|seed| trial.run(cluster, seed).complaints).collect()
}

#[test]
fn example_cluster_has_no_complaints_in_ask_or_auto_mode() {
    for mode in ["ask", "auto"] {
        let cluster = example(&[("mode = \"auto\"", &format!("mode = \"{mode}\""))]);
        for trial in Trial::ALL.into_iter().filter(|trial| trial.pointless(&cluster).is_none()) {
            assert_eq!(complaints(trial, &cluster), BTreeSet::new(), "{mode}: {}", trial.name());
        }
    }
}

#[test]
fn group_without_dns_name_breaks_no_guarantee() {
    let api = "[services.api]\nendpoints = { east = '192.0.2.40:80', west = '198.51.100.40:80' }\n\
               checks.port.kind = 'tcp'\n[groups.api]\nservices = ['api']\n[references]";
    let cluster = example(&[("[references]", api)]);
    assert_eq!(Trial::Calm.run(&cluster, 1).violation, None);
}

#[test]
fn subsecond_pause_causes_no_failover_with_default_checks() {
    let text = "[services.web]\nendpoints = { east = '192.0.2.20:80', west = '198.51.100.20:80' }\n\
                checks.page.kind = 'http'\n[groups.web]\nservices = ['web']\nmode = 'auto'\n";
    let cluster = example(&[(&EXAMPLE[EXAMPLE.find("# A service:").expect("a service")..], text)]);
    // This seed would fail over if the paused service dropped its requests instead of answering
    // them late.
    assert_eq!(Trial::Hiccup.run(&cluster, 12).complaints, BTreeSet::new());
}

#[test]
fn outage_trial_tolerates_drill_requirement_and_yielding_group() {
    let batch = "[services.batch]\nendpoints = { east = '192.0.2.40:80', west = '198.51.100.40:80' }\n\
                 checks.port.kind = 'tcp'\n[groups.batch]\nservices = ['batch']\nmode = 'auto'\n\
                 [rules.small]\nat_most = 1\nof = ['batch', 'shop']\non = 'west'\nyields = ['batch']\n[references]";
    let cluster =
        example(&[("[references]", batch), ("# drill_requirement =", "drill_requirement =")]);
    assert_eq!(Trial::Outage.run(&cluster, 1).complaints, BTreeSet::new());
}

/// Returns the example cluster with its controllers replaced by `count` generated ones, each at its
/// own site.
fn of_size(count: u64) -> Arc<Cluster> {
    let controllers = EXAMPLE.find("[controllers.a]").expect("it has members");
    let services = EXAMPLE.find("# A service:").expect("it has services");
    let controller = |id: u64| {
        format!(
            "[controllers.m{id}]\nid = {id}\nsite = \"site{id}\"\npeer = \"192.0.2.{id}:1\"\napi = \"192.0.2.{id}:2\"\ndns = \"192.0.2.{id}:3\"\n"
        )
    };
    let all: String = (1..=count).map(controller).collect();
    example(&[(&EXAMPLE[controllers..services], &all)])
}

#[test]
fn clusters_of_one_and_five_members_pass_seeds_and_calm_trial() {
    for size in [1, 5] {
        let cluster = of_size(size);
        let options = Options { cluster: Some(Arc::clone(&cluster)), ..Options::default() };
        for seed in 1..=3 {
            let outcome = run_seed(seed, &options);
            assert_eq!(outcome.violation, None, "{size} members, seed {seed}");
        }
        assert_eq!(complaints(Trial::Calm, &cluster), BTreeSet::new(), "{size} members");
    }
}

#[test]
fn advice_changes_only_dependent_keys_and_stays_valid() {
    let cluster = example(&[]);
    let raised = Setting::ElectionMin.with(&cluster, 5_000);
    let keys: Vec<String> =
        changes(&cluster, &raised).into_iter().map(|change| change.key).collect();
    let wanted = [
        "timing.election_min",
        "timing.election_max",
        "timing.observer_silence",
        "timing.question_window",
    ];
    assert_eq!(keys, wanted);
    assert_eq!(changes(&cluster, &cluster), []);
    // The parser must accept the advised values.
    example(&[
        ("election_min = \"500ms\"", "election_min = \"5s\""),
        ("election_max = \"1s\"", "election_max = \"10s\""),
        ("observer_silence = \"3s\"", "observer_silence = \"20s\""),
        (
            "question_window = \"6s\"",
            &format!("question_window = \"{}ms\"", raised.timing.question_window.as_millis()),
        ),
    ]);
}

#[test]
fn long_dns_ttl_is_reported_and_shorter_ttl_cures_it() {
    let cluster = example(&[("\nttl = 5 ", "\nttl = 300 ")]);
    let shop = GroupName::new("shop").unwrap();
    let remembered = Complaint::Remembered(shop.clone());
    assert_eq!(complaints(Trial::Outage, &cluster), BTreeSet::from([remembered]));
    let shorter = Setting::Ttl(shop).with(&cluster, 20);
    let [Change { key, before, after }] = &changes(&cluster, &shorter)[..] else { panic!("one") };
    assert_eq!((key.as_str(), before.as_str()), ("zones.\"gslb.example.com\".ttl", "300"));
    assert_eq!(
        (after.as_str(), complaints(Trial::Outage, &Arc::new(shorter))),
        ("20", BTreeSet::new())
    );
}
