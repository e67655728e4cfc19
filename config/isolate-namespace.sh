#!/bin/sh
# Makes the cut of an isolation drill in a Kubernetes namespace, with a NetworkPolicy. It needs kubectl and jq. In agent.toml:
#
#   [isolation]
#   hook = ["/usr/share/biplane/isolate-namespace.sh", "/etc/biplane/kubeconfig", "shop"]
#
# The policy belongs to a Job that has no pod and ends after BIPLANE_SECONDS. Kubernetes then deletes both, so the cut ends even if
# the agent is gone. The kubeconfig's user needs to create jobs, and to get, list, create, patch and delete networkpolicies.
set -eu
[ $# = 2 ] || { echo "usage: $0 KUBECONFIG NAMESPACE" >&2; exit 2; }
kubeconfig=$1 namespace=$2 name=biplane-isolation
kube() { kubectl --kubeconfig "$kubeconfig" --namespace "$namespace" --cache-dir '' --request-timeout 4s "$@"; }

if [ "$BIPLANE_HOOK" = uncut ]; then
    kube delete networkpolicy "$name" --ignore-not-found --wait=false
    exit
fi

# Policies add up. Beside another one for egress, this one would open more than it closes.
policies=$(kube get networkpolicies -o json)
others=$(printf %s "$policies" | jq -r --arg own "$name" \
    '[.items[] | select(.metadata.name != $own and any(.spec.policyTypes[]; . == "Egress")) | .metadata.name] | join(", ")')
[ -z "$others" ] || { echo "$namespace has egress policies ($others), so cut it off with a firewall instead" >&2; exit 1; }

job=$(jq -n --arg name "$name" --argjson seconds "$BIPLANE_SECONDS" '{
    apiVersion: "batch/v1", kind: "Job", metadata: {generateName: "\($name)-"},
    spec: {
        parallelism: 0, activeDeadlineSeconds: $seconds, ttlSecondsAfterFinished: 0,
        template: {spec: {restartPolicy: "Never", containers: [{name: "none", image: "none"}]}}
    }}' | kube create --validate=false -f - -o json)

printf %s "$job" | jq --arg name "$name" --arg networks "$BIPLANE_NETWORKS" --arg pass "$BIPLANE_PASS" '
    def words: split(" ") | map(select(. != ""));
    def is_v6: test(":.*:");
    def cidr: if test("/") then . elif is_v6 then . + "/128" else . + "/32" end;
    def all_but(everything; chosen): {ipBlock: {cidr: everything, except: [$networks | words[] | select(chosen) | cidr]}};
    # ADDRESS, NETWORK, ADDRESS:PORT or [ADDRESS]:PORT.
    def passing: (capture("^\\[?(?<to>[^:]*|.*\\]):(?<port>[0-9]+)$") // {to: .}) | {to: [{ipBlock: {cidr: (.to | rtrimstr("]") | cidr)}}]}
        + if .port then {ports: [{protocol: ("TCP", "UDP"), port: (.port | tonumber)}]} else {} end;
    {
        apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy",
        metadata: {name: $name, ownerReferences: [{apiVersion, kind, name: .metadata.name, uid: .metadata.uid}]},
        spec: {podSelector: {}, policyTypes: ["Egress"], egress: (
            [{to: [{namespaceSelector: {}}, all_but("0.0.0.0/0"; is_v6 | not), all_but("::/0"; is_v6)]}] + [$pass | words[] | passing]
        )}
    }' | kube apply --server-side --force-conflicts --validate=false -f -
