//! Tests targets whose planes have host names: CNAME records on real DNS servers and in a real
//! Kubernetes API server, and CNAME and alias records in the emulator ministack.

use std::path::Path;

use biplane_drivers::{Target, inspect};
use biplane_kernel::driver::{Failure, Inspection, Wanted};
use biplane_model::ServiceName;
use biplane_net::names::Names;
use biplane_runtime::config::parse_driver;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::apiserver::ApiServer;
use super::dns::{self, nsupdate};
use super::rig::head;
use super::route53::{self, plain_records, sets_of, upsert};
use super::server::{ADDRESSES, Daemon, LIMIT, Server, output, write};
use super::{kubernetes, reconfigure};
use crate::evidence::TestDir;
use crate::process::{Running, until};
use crate::room::{in_own_namespaces, override_system_file};
use crate::world::{EAST, World};

const NAMES: &str = "addresses = { east = 'Old.example.net.', west = 'lb-west.example.com' }";
const MIXED: &str =
    "addresses = { east = ['192.0.2.20', '2001:db8::20'], west = 'lb.example.net' }";
const WWW: &str = "kind = 'rfc2136'\nzone = 'example.com'\nname = 'www.example.com'\nkey = 'key'";

/// One target, called as a driver would call it.
pub(super) struct Writer {
    target: Box<dyn Target>,
    runtime: Runtime,
}

/// Returns the route at epoch 1.`counter`. `share` is the percentage of the other plane.
pub(super) fn route(counter: u64, plane: &str, share: u8) -> Wanted {
    let entry = json!({
        "group": "site", "plane": plane, "epoch": format!("1.{counter}"), "on_switch": "cut",
        "share": share, "upstream": { "east": "127.0.0.11:80", "west": "127.0.0.12:80" },
    });
    let name = ServiceName::new("site").unwrap();
    Wanted::of("world", &name, &serde_json::from_value(entry).unwrap()).unwrap()
}

impl Writer {
    pub(super) fn open(dir: &Path, keys: &str) -> Self {
        let text = format!(
            "name = 'd'\nowner = 'world'\ncontrollers = ['127.0.0.1:1']\nca = 'ca'\ntoken = 'token'\n\
             data_dir = 'data'\n[targets.t]\nroute = 'site'\nttl = 5\ntimeout = '1m'\n{keys}"
        );
        let settings = parse_driver(&dir.join("driver.toml"), &text).unwrap();
        let target = settings.targets[0].open(dir, &Names::of_servers(&[]));
        Self { target, runtime: Runtime::new().unwrap() }
    }

    /// Writes the route, and requires that the target then is in sync and passes its check.
    #[track_caller]
    fn sync(&self, route: &Wanted) {
        let seen = self.runtime.block_on(self.target.observe(route)).unwrap();
        self.runtime.block_on(self.target.apply(route, &seen)).unwrap();
        assert_eq!(self.inspect(route), Ok(Inspection::InSync));
    }

    pub(super) fn inspect(&self, route: &Wanted) -> Result<Inspection, Failure> {
        self.runtime.block_on(inspect(&*self.target, route, LIMIT))
    }

    /// Requires that `biplane driver --check` would fail with this text.
    #[track_caller]
    fn refuses(&self, route: &Wanted, text: &str) {
        let found = self.inspect(route);
        let is_refusal = |it: &Failure| it.is_lasting() && it.to_string().contains(text);
        assert!(found.as_ref().is_err_and(is_refusal), "{found:?}");
    }
}

/// Returns the types and data of the answer for the IPv4 address of `www`.
fn dig(port: u16) -> String {
    let line = format!("dig +tcp +noall +answer -p {port} @127.0.0.1 www.example.com A");
    let answer = output(&line).unwrap_or_default().to_lowercase();
    let fields = answer.lines().flat_map(|record| record.split_whitespace().skip(3));
    fields.collect::<Vec<_>>().join(" ")
}

fn start(server: &dyn Server, dir: &Path) -> Daemon {
    let daemon = Daemon::start(&server.command(), &dir.join("log"));
    until(LIMIT, || server.is_up());
    daemon
}

fn cname_cases(set_up: fn(&Path) -> Box<dyn Server>, port: u16) {
    let dir = TestDir::new();
    let server = set_up(dir.path());
    let _daemon = start(&*server, dir.path());
    let open =
        |keys| Writer::open(dir.path(), &format!("{WWW}\nserver = '127.0.0.1:{port}'\n{keys}"));
    let (names, mixed, addresses) = (open(NAMES), open(MIXED), open(ADDRESSES));

    // The name starts as a CNAME that no driver has written.
    mixed.refuses(&route(1, "east", 0), "is a CNAME of old.example.net, which is no plane's host");
    addresses.refuses(&route(1, "east", 0), "is a CNAME of old.example.net");
    let serial = server.version();
    assert_eq!(names.inspect(&route(1, "east", 0)), Ok(Inspection::Differs));
    assert_eq!(server.version(), serial, "a check changes nothing");
    names.sync(&route(1, "east", 0));
    assert_eq!(dig(port), "cname old.example.net.");
    let late = names.runtime.block_on(names.target.observe(&route(1, "east", 0))).unwrap();
    names.sync(&route(2, "west", 0));
    assert_eq!(dig(port), "cname lb-west.example.com. a 127.0.0.12");
    let late = names.runtime.block_on(names.target.apply(&route(1, "east", 0), &late));
    assert_eq!(late, Err(Failure::Newer));

    // The settings change, and the epoch stays.
    assert_eq!(addresses.inspect(&route(2, "west", 0)), Ok(Inspection::Differs));
    addresses.sync(&route(2, "west", 0));
    assert_eq!(dig(port), "a 198.51.100.20");
    mixed.sync(&route(3, "east", 0));
    mixed.sync(&route(4, "west", 0));
    assert_eq!(dig(port), "cname lb.example.net.");
    mixed.sync(&route(5, "east", 0));

    // Another record appears after the last read. The server would delete the addresses, and then
    // ignore the CNAME.
    let seen = mixed.runtime.block_on(mixed.target.observe(&route(5, "east", 0))).unwrap();
    nsupdate(port, "add www.example.com 5 CAA 0 issue \"ca.example\"");
    mixed.refuses(&route(5, "east", 0), "has CAA records");
    let written = mixed.runtime.block_on(mixed.target.apply(&route(6, "west", 0), &seen));
    assert!(matches!(&written, Err(Failure::Invalid(text)) if text.contains("CAA")), "{written:?}");
    assert_eq!(dig(port), "a 192.0.2.20");
    nsupdate(port, "del www.example.com CAA");
    mixed.sync(&route(6, "west", 0));

    // PowerDNS has no permissions by type.
    if port != 5303 {
        let keys = format!("{}\nserver = '127.0.0.1:{port}'\n{MIXED}", WWW.replace("www", "shop"));
        Writer::open(dir.path(), &keys).refuses(&route(1, "east", 0), "A, AAAA and CNAME of shop");
    }
}

#[test]
#[ignore = "needs root, dig, BIND, Knot and PowerDNS"]
fn name_moves_between_cnames_and_addresses_on_each_dns_server() {
    in_own_namespaces(|| {
        cname_cases(dns::bind, 5301);
        cname_cases(dns::knot, 5302);
        cname_cases(dns::powerdns, 5303);
    });
}

#[test]
#[ignore = "needs root, dig and BIND"]
fn cname_follows_a_failover_and_is_verified_only_if_a_health_check_covers_it() {
    in_own_namespaces(|| {
        let hosts = "127.0.0.11 lb-east.example.com\n127.0.0.12 lb-west.example.com\n";
        override_system_file("/etc/hosts", hosts);
        let mut world = World::steady();
        let dir = TestDir::new();
        let _bind = start(&*dns::bind(dir.path()), dir.path());
        nsupdate(5301, "del www.example.com CNAME");
        let file = dir.path().join("driver.toml");
        let target = format!(
            "[targets.www]\nroute = 'shop'\n{WWW}\nserver = '127.0.0.1:5301'\n\
             addresses = {{ east = 'lb-east.example.com', west = 'lb-west.example.com' }}"
        );
        write(&file, &(head(&world.cluster_dir(), "edge", 7501) + &target));
        let _driver = Running::biplane(&["driver", file.to_str().unwrap()]);
        let users_get = |answer: &str| {
            until(LIMIT, || Some(dig(5301)).filter(|it| it == answer).ok_or_else(|| dig(5301)));
        };
        let ready_says = |world: &World, text: &str| {
            until(LIMIT, || {
                let output = world.biplane(&["ready", "shop", "--json"]).1;
                if output.contains(text) { Ok(()) } else { Err(output) }
            });
        };
        users_get("cname lb-east.example.com. a 127.0.0.11");
        ready_says(
            &world,
            "sends users to lb-west.example.com, but no check shows that this is west",
        );

        for (ip, name) in hosts.lines().filter_map(|line| line.split_once(' ')) {
            reconfigure(&world, &format!("\"{ip}:"), &format!("\"{name}:"));
        }
        ready_says(&world, "edge-www leads to west");
        world.wait_until_healthy(EAST);
        world.kill_plane(EAST);
        users_get("cname lb-west.example.com. a 127.0.0.12");
        let record = world.last_ended();
        assert_eq!(record["verification"]["result"], "verified", "{record}");
    });
}

#[test]
#[ignore = "needs namespaces, kube-apiserver and etcd"]
fn dnsendpoint_moves_between_a_cname_and_addresses() {
    in_own_namespaces(|| {
        let dir = TestDir::new();
        let (api, url) = (ApiServer::start(dir.path()), ApiServer::URL);
        kubernetes::define_resources(&api);
        let path = "/apis/externaldns.k8s.io/v1alpha1/namespaces/default/dnsendpoints";
        let entry = |kind: &str, target: &str| {
            json!({
                "dnsName": "www.example.com", "recordType": kind, "recordTTL": 5, "targets": [target],
                "providerSpecific": [{ "name": "cloudflare-proxied", "value": "true" }],
            })
        };
        let object = json!({
            "apiVersion": "externaldns.k8s.io/v1alpha1", "kind": "DNSEndpoint", "metadata": { "name": "www" },
            "spec": { "endpoints": [entry("CNAME", "old.example.net")] },
        });
        api.create(path, &object);
        write(dir.path().join("admin"), ApiServer::ADMIN_TOKEN);
        let keys = format!(
            "kind = 'dnsendpoint'\nurl = '{url}'\nca = {:?}\ntoken = 'admin'\nnamespace = 'default'\n\
             name = 'www'\ndns_name = 'www.example.com'",
            api.ca()
        );
        let open = |planes| Writer::open(dir.path(), &format!("{keys}\n{planes}"));
        open(MIXED).refuses(&route(1, "east", 0), "is a CNAME of old.example.net");
        for (counter, planes, plane, entries) in [
            (1, NAMES, "west", vec![entry("CNAME", "lb-west.example.com")]),
            (2, MIXED, "east", vec![entry("A", "192.0.2.20"), entry("AAAA", "2001:db8::20")]),
            (3, MIXED, "west", vec![entry("CNAME", "lb.example.net")]),
            (3, ADDRESSES, "west", vec![entry("A", "198.51.100.20")]),
        ] {
            open(planes).sync(&route(counter, plane, 0));
            let found: Value = api.curl(&format!("{url}{path}/www")).unwrap().parse().unwrap();
            assert_eq!(found["spec"]["endpoints"], json!(entries));
        }
    });
}

#[test]
#[ignore = "needs namespaces and ministack"]
fn route53_name_moves_between_aliases_cnames_and_addresses() {
    const EAST_LB: &str =
        "aliases.east = { name = 'dualstack.East.elb.example.', zone_id = 'ZE', ipv6 = true }";
    const WEST_LB: &str = "aliases.west = { name = 'west.elb.example', zone_id = 'ZW' }";
    in_own_namespaces(|| {
        let dir = TestDir::new();
        let path = dir.path().to_str().unwrap();
        route53::write_credentials(path, true);
        let _emulator = route53::start_emulator(dir.path());
        let _proxy = Daemon::start(&route53::proxy_command("aws", path), &dir.path().join("log"));
        let zone = route53::create_zone("example.com");
        until(LIMIT, route53::proxy_is_up);
        let open = |name: &str, planes: &str| {
            Writer::open(dir.path(), &route53::target(&zone, name).replace(ADDRESSES, planes))
        };
        let www = "www.example.com";
        let aliases = &*format!("{EAST_LB}\n{WEST_LB}");

        // The name starts as an alias that no driver has written.
        let old = "<AliasTarget><HostedZoneId>ZE</HostedZoneId><DNSName>east.elb.example.</DNSName>\
                   <EvaluateTargetHealth>true</EvaluateTargetHealth></AliasTarget>";
        upsert(&zone, www, "A", old);
        upsert(&zone, www, "AAAA", old);
        let first = route(1, "east", 0);
        open(www, ADDRESSES).refuses(&first, "is an alias of east.elb.example");
        open(www, &aliases.replace("true", "false")).refuses(&first, "has an AAAA alias");

        let east = "ZE dualstack.east.elb.example. false";
        let with_ips = &*format!("{WEST_LB}\naddresses.east = '192.0.2.20'");
        let steps = [
            (aliases, "east", 0, format!("A {east}; AAAA {east}")),
            (
                aliases,
                "east",
                25,
                format!(
                    "A east 75 {east}; A west 25 ZW west.elb.example. false; AAAA east 75 {east}"
                ),
            ),
            (aliases, "west", 0, "A ZW west.elb.example. false".to_owned()),
            (
                with_ips,
                "west",
                40,
                "A east 40 5 192.0.2.20; A west 60 ZW west.elb.example. false".to_owned(),
            ),
            (
                NAMES,
                "west",
                40,
                "CNAME east 40 5 old.example.net; CNAME west 60 5 lb-west.example.com".to_owned(),
            ),
            (MIXED, "west", 40, "CNAME 5 lb.example.net".to_owned()),
            (MIXED, "east", 40, "A 5 192.0.2.20; AAAA 5 2001:db8::20".to_owned()),
            (NAMES, "east", 0, "CNAME 5 old.example.net".to_owned()),
            (ADDRESSES, "east", 0, "A 5 192.0.2.20".to_owned()),
        ];
        for (counter, (planes, plane, share, sets)) in (1..).zip(steps) {
            open(www, planes).sync(&route(counter, plane, share));
            assert_eq!(sets_of(&zone, www).join("; "), sets);
        }

        // The check finds the conflict while the plane with addresses is still active.
        upsert(&zone, www, "MX", &plain_records("10 mail.example.com"));
        open(www, MIXED).refuses(&route(10, "east", 0), "has MX records");
        open("example.com", MIXED).refuses(&first, "is the apex of its zone");
        open("example.com", aliases).sync(&first);
    });
}
