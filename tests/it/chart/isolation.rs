//! Runs `config/isolate-namespace.sh` against a real API server and its controllers. No network plugin
//! runs, so no packet meets the policy.

use serde_json::{Value, json};

use super::{Desk, LIMIT, api_server};
use crate::process::{Running, until};
use crate::room::in_own_namespaces;

#[test]
#[ignore = "needs namespaces and Kubernetes"]
fn network_policy_cuts_the_other_plane_off_and_ends_without_the_agent() {
    in_own_namespaces(|| {
        let desk = Desk::new();
        let _server = api_server::start(&desk);
        let manager = "exec kube-controller-manager --kubeconfig=\"$KUBECONFIG\" --leader-elect=false --secure-port=0 \
                       --controllers=job,ttl-after-finished,garbagecollector >manager.log 2>&1";
        let _manager = Running::start(&mut desk.command(manager));
        let hook = |hook: &str, seconds: u32| {
            format!(
                "BIPLANE_HOOK={hook} BIPLANE_SECONDS={seconds} BIPLANE_NETWORKS='192.0.2.0/24 2001:db8::/32' \
                 BIPLANE_PASS='192.0.2.10:7400 [2001:db8::7]:53 192.0.2.64/26' config/isolate-namespace.sh \"$KUBECONFIG\" default"
            )
        };
        let policies = || desk.run("kubectl get networkpolicies -o name");
        desk.run(&hook("cut", 600));
        let policy: Value =
            serde_json::from_str(&desk.run("kubectl get networkpolicy biplane-isolation -o json"))
                .unwrap();
        let egress = &policy["spec"]["egress"];
        assert_eq!(
            egress[0]["to"][1]["ipBlock"],
            json!({ "cidr": "0.0.0.0/0", "except": ["192.0.2.0/24"] })
        );
        assert_eq!(egress[0]["to"][2]["ipBlock"]["except"], json!(["2001:db8::/32"]));
        let passes = [1, 2, 3].map(|at| {
            format!("{} {}", egress[at]["to"][0]["ipBlock"]["cidr"], egress[at]["ports"][0]["port"])
        });
        assert_eq!(
            passes,
            [r#""192.0.2.10/32" 7400"#, r#""2001:db8::7/128" 53"#, r#""192.0.2.64/26" null"#]
        );
        desk.run(&hook("uncut", 600));
        assert_eq!(policies(), "");

        // The last renewal decides when the cut ends.
        desk.run(&format!("{}; {}", hook("cut", 600), hook("cut", 2)));
        until(LIMIT, || {
            if policies().is_empty() { Ok(()) } else { Err("the policy is still there".to_owned()) }
        });

        let other = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": { "name": "deny" },
            "spec": { "podSelector": {}, "policyTypes": ["Egress"] },
        });
        desk.run(&format!("kubectl create -f - <<<'{other}'"));
        desk.refuses(&hook("cut", 600), "has egress policies (deny)");
    });
}
