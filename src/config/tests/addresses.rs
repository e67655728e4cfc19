//! Tests that routes and DNS names default to a service's addresses, and that an address without a
//! health check causes a warning.

use super::*;

const WEB: &str = "endpoints = { east = '192.0.2.20:443', west = '198.51.100.20:443' }";
const ROUTE: &str = "[routes.front]\ngroup = 'shop'\n";
const NAME: &str = "[zones.'z.test']\nname_servers = { 'ns.test' = [] }\n\
                    [zones.'z.test'.names.'www.z.test']\ngroup = 'shop'\n";

/// Builds a file whose group `shop` has the service `web` and, if `services` has a second item,
/// `api`.
fn file(services: &[&str], rest: &str) -> String {
    let mut text = EXAMPLE[..EXAMPLE.find("# A service:").unwrap()].to_owned();
    let names = &["web", "api"][..services.len()];
    for (name, keys) in names.iter().zip(services) {
        text += &format!("[services.{name}]\nchecks.port.kind = 'tcp'\n{keys}\n");
    }
    format!("{text}[groups.shop]\nservices = {names:?}\n{rest}\n")
}

fn at(east: &str, west: &str) -> String {
    format!("endpoints = {{ east = '{east}', west = '{west}' }}")
}

fn upstream(east: &str, west: &str) -> String {
    format!("upstream = {{ east = '{east}', west = '{west}' }}")
}

#[track_caller]
fn assert_same(services: &[&str], short: &str, long: &str) {
    let checked = check(&file(services, short)).unwrap();
    assert_eq!(checked.cluster, check(&file(services, long)).unwrap().cluster);
    assert_eq!(checked.warnings, Vec::<String>::new());
}

#[test]
fn route_and_name_default_to_the_only_service() {
    let route = format!("{ROUTE}{}", upstream("192.0.2.20:443", "198.51.100.20:443"));
    let name = format!("{NAME}east = ['192.0.2.20']\nwest = ['198.51.100.20']");
    let management = format!("{WEB}\nchecks.port.{}", at("192.0.2.20:9000", "198.51.100.20:9000"));
    for service in [WEB, &management] {
        assert_same(&[service], ROUTE, &route);
        assert_same(&[service], NAME, &name);
    }
    let mixed = format!("{NAME}east = ['2001:db8::20']\nwest = ['lb.cloud.example.']");
    assert_same(&[&at("[2001:db8::20]:443", "lb.cloud.example:443")], NAME, &mixed);
}

#[test]
fn service_key_or_route_name_selects_among_several_services() {
    let east = "192.0.2.30:80";
    let west = "198.51.100.30:80";
    let services = [WEB, &at(east, west)];
    let long = format!("{ROUTE}{}", upstream(east, west));
    assert_same(&services, &format!("{ROUTE}service = 'api'"), &long);
    assert_same(&services, &ROUTE.replace("front", "api"), &long.replace("front", "api"));
    let web = format!("{ROUTE}service = 'api'").replace("front", "web");
    assert_same(&services, &web, &long.replace("front", "web"));
    let name = format!("{NAME}east = ['192.0.2.30']\nwest = ['198.51.100.30']");
    assert_same(&services, &format!("{NAME}service = 'api'"), &name);
    let same_hosts = [&at("192.0.2.30:443", "198.51.100.30:443"), services[1]];
    assert_same(&same_hosts, NAME, &name);
}

#[test]
fn ambiguous_or_unusable_default_gives_exactly_one_error() {
    let other_port = at("192.0.2.20:80", "198.51.100.20:80");
    let other_host = at("192.0.2.30:443", "198.51.100.30:443");
    let apex = NAME.replace("www.z.test", "@");
    let both = format!("{ROUTE}service = 'web'\n{}", upstream("a.test:1", "b.test:1"));
    let cases: [(&[&str], &str, &str); 10] = [
        (&[WEB, &other_port], ROUTE, "have different endpoints: web, api"),
        (&[WEB, &other_host], NAME, "write service = \"NAME\""),
        (&[WEB], &format!("{ROUTE}service = 'wbe'"), "group `shop` has no service `wbe`"),
        (&[WEB], &format!("{NAME}service = 1"), "has the wrong type"),
        (&[WEB], &both, "has no effect"),
        (&[WEB], &format!("{NAME}east = ['192.0.2.20']"), "west`: has no address"),
        (&[&at("192.0.2.20:1", "192.0.2.20:2")], NAME, "has the same host on both planes"),
        (&[&at("web-east:80", "192.0.2.20:80")], NAME, "`web-east` has no dot"),
        (&[&at("a.test:80", "b.test:80")], &apex, "CNAME"),
        (&[&at("192.0.2.20", "198.51.100.20:1")], &format!("{ROUTE}{NAME}"), "port is missing"),
    ];
    for (services, rest, wanted) in cases {
        let shown = check(&file(services, rest)).unwrap_err();
        assert!(shown.contains(wanted) && shown.ends_with(": 1 error"), "{shown}");
    }
}

#[test]
fn plane_may_be_named_service() {
    let text = file(&[WEB], &format!("{NAME}east = ['192.0.2.20']\nwest = ['198.51.100.20']"));
    assert_eq!(check(&text.replace("west", "service")).unwrap().warnings, Vec::<String>::new());
}

#[test]
fn address_without_a_health_check_causes_a_warning() {
    let warnings = |service: &str, rest: &str| check(&file(&[service], rest)).unwrap().warnings;
    let typo = format!("{ROUTE}{}", upstream("192.0.2.20:443", "198.51.100.20:434"));
    let wanted = "routes.front sends users on west to 198.51.100.20:434, which no check of group shop covers: \
                  on west they cover 198.51.100.20:443; correct the address, or add a check for it";
    assert_eq!(warnings(WEB, &typo), [wanted]);
    let swapped = format!("{ROUTE}{}", upstream("198.51.100.20:443", "192.0.2.20:443"));
    assert_eq!(warnings(WEB, &swapped).len(), 2);
    let elsewhere = format!("{WEB}\nchecks.port.{}", at("192.0.2.20:443", "198.51.100.90:9090"));
    assert_eq!(warnings(&elsewhere, &format!("{ROUTE}{NAME}")).len(), 2);
    for stray in ["'198.51.100.20', '198.51.100.21'", "'lb.cloud.example.'"] {
        let found = warnings(WEB, &format!("{NAME}east = ['192.0.2.20']\nwest = [{stray}]"));
        assert!(found.len() == 1 && found[0].contains("\"www.z.test\" sends users on west"));
    }
}

#[test]
fn setups_from_the_guides_cause_no_warning() {
    let proxied =
        format!("{ROUTE}proxy_protocol = 'v2'\n{}", upstream("192.0.2.20:1", "198.51.100.20:1"));
    let gateway = format!(
        "{ROUTE}front_door = '203.0.113.80:443'\n{NAME}east = ['203.0.113.80']\nwest = ['203.0.113.80']"
    );
    let addresses = format!("{NAME}east = ['192.0.2.20']\nwest = ['2001:db8::20']");
    let by_name = at("east.test:443", "[2001:db8:0::20]:443");
    for (service, rest) in [(WEB, proxied), (WEB, gateway), (&by_name, addresses)] {
        assert_eq!(check(&file(&[service], &rest)).unwrap().warnings, Vec::<String>::new());
    }
}

#[test]
fn upstream_takes_a_list_and_each_server_needs_a_check() {
    let route =
        |east: &str| format!("{ROUTE}upstream = {{ east = [{east}], west = '198.51.100.20:443' }}");
    assert_same(&[WEB], &route("'192.0.2.20:443'"), ROUTE);
    let checked = check(&file(&[WEB], &route("'192.0.2.20:443', '192.0.2.21:443'"))).unwrap();
    assert_eq!(checked.cluster.routes["front"].more_servers["east"][0].host, "192.0.2.21");
    assert_eq!(checked.cluster.needs_ruleset(), 12);
    assert!(matches!(&checked.warnings[..], [only] if only.contains("to 192.0.2.21:443")));
    for (list, expected) in
        [("", "has 0 servers"), ("'a:1', 'a:1'", "twice"), ("'a:1', 'b'", "HOST:PORT")]
    {
        let faults = check(&file(&[WEB], &route(list))).unwrap_err();
        assert!(faults.contains(expected), "{faults}");
    }
}
