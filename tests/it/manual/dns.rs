//! Configures real DNS servers and resolvers with the snippets of the guides, and checks that their
//! answers follow a switchover.

use super::super::room::in_own_namespaces;
use super::tour::Step::{self, Await, Do, InputOf, Page, Replace, Run, Until};
use super::tour::run_tour;

pub(super) const TOUR: &[&[Step]] = &[CLUSTER, PROVIDERS, RESOLVERS, SWITCH];

const CLUSTER: &[Step] = &[
    Do(". \"$TESTS/shop.sh\" && . \"$TESTS/dns.sh\" && start_planes && create_cluster"),
    Do("prepare_dns && start_root"),
    Page("dns"),
    InputOf("name_servers", "cat >> prod/cluster.toml"),
    Page("recipes"),
    Do("mkdir hooks && tsig-keygen biplane | tee update-dns.key > /etc/bind/update-dns.key"),
    Replace("/etc/biplane/", "/mnt/home/"),
    InputOf("nsupdate", "cat > hooks/update-dns && chmod +x hooks/update-dns"),
    Do("sed -i \"1 i exec = ['$PWD/hooks']\" prod/?/controller.toml"),
    Replace("/usr/lib/biplane/", "/mnt/home/hooks/"),
    InputOf(".hooks]", "cat >> prod/cluster.toml"),
    Do("start_controllers"),
];

const PROVIDERS: &[Step] = &[
    Page("dns"),
    InputOf("ns1.gslb  A", "write_zone"),
    Page("recipes"),
    InputOf("update-policy", "start_bind_provider"),
    Page("dns"),
    Do("create_powerdns_zone"),
    Run("add-record"),
    Do("pdns_server &> pdns.log &"),
];

const RESOLVERS: &[Step] = &[
    // Resolvers cache failures, so start them only when all authoritative servers respond.
    Until("resolves www.gslb.example.com 192.0.2.20 192.0.2.10 198.51.100.10 203.0.113.10"),
    Until("for at in 192.0.2.{53,54}; do dig @$at example.com SOA; done | grep -c ' aa' | grep 2"),
    Until("resolves root 192.0.2.1 192.0.2.1"),
    Do("start_public_resolver 127.0.0.1 192.0.2.53 && start_public_resolver 127.0.0.2 192.0.2.54"),
    InputOf("static-stub", "start_internal_bind"),
    InputOf("addNTA", "cat > recursor.lua"),
    InputOf("forward-zones", "start_internal_recursor"),
    InputOf("stub-zone", "start_internal_unbound"),
    Await("+short www.example.com"),
    Until("resolves www.example.com 192.0.2.20 127.0.0.2"),
    Until("resolves www.gslb.example.com 192.0.2.20 10.0.0.{1..3}"),
];

const SWITCH: &[Step] = &[
    Until("healthy 1"),
    Do("resolves shop.example.com 192.0.2.20 192.0.2.53 && biplane switch shop"),
    Until("biplane explain last | grep 'hook `after`: passed'"),
    Do("[ \"$(dig +short @192.0.2.53 shop.example.com)\" = 198.51.100.20 ]"),
    Until("resolves www.example.com 198.51.100.20 127.0.0.{1,2}"),
    Until("resolves www.gslb.example.com 198.51.100.20 10.0.0.{1..3}"),
];

#[test]
#[ignore = "needs namespaces, python3, dig, BIND, PowerDNS and unbound"]
fn dns_servers_and_resolvers_follow_a_switchover() {
    let tools = ["python3", "dig", "nsupdate", "named", "pdnsutil", "pdns_recursor", "unbound"];
    in_own_namespaces(|| run_tour(TOUR, &tools));
}

/// Route 53 cannot run here, so Moto emulates its API. The real `aws` CLI still validates the
/// arguments.
const AWS: &str = r#"moto_server -H 127.0.0.1 -p 5000 &> moto.log &
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_DEFAULT_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true
aws() { command aws --endpoint-url http://127.0.0.1:5000 --output text "$@"; }"#;

/// Lists the records in the format of a zone file for example.com.
const RECORDS: &str = r#"aws route53 list-resource-record-sets --hosted-zone-id "$zone" --output json |
    jq -r '.ResourceRecordSets[] | select(.Name != "example.com.") |
        "\(.Name | rtrimstr(".example.com.")) \(.Type) \(.ResourceRecords[].Value)"' | sort > records"#;

pub(super) const ROUTE_53: &[&[Step]] = &[&[
    Do(AWS),
    Until("curl -f 127.0.0.1:5000/moto-api/"),
    Do(
        "zone=$(aws route53 create-hosted-zone --name example.com --caller-reference 1 --query HostedZone.Id)",
    ),
    Page("dns"),
    Replace("ZONE", "$zone"),
    InputOf("aws route53", "eval \"$(cat)\""),
    Do(RECORDS),
    InputOf("ns1.gslb  A", "tr -s ' ' | sort | diff records -"),
]];

#[test]
#[ignore = "needs namespaces, aws, moto_server, curl and jq"]
fn route_53_command_creates_the_documented_records() {
    in_own_namespaces(|| run_tour(ROUTE_53, &["aws", "moto_server", "curl", "jq"]));
}
