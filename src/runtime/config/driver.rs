//! Parses `driver.toml`. Relative paths are resolved against the file's directory.

mod kinds;
mod records;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use biplane_config::cluster::named_sections;
use biplane_config::reader::{Reader, Section, path};
use biplane_config::{Faults, limits};
use biplane_drivers::TargetSettings;
use biplane_kernel::driver::Timing;
use biplane_model::{Address, GatewayName, MemberName, ServiceName, SiteName};

use super::files::{LogSettings, read_controllers, read_log, read_site};
use super::listen_address::listen_address;
use super::proxy::read_proxy;

/// The default of `admin`.
const ADMIN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7465);

/// The settings in `driver.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DriverSettings {
    /// The name of this process.
    pub name: GatewayName,
    /// The site at which the driver runs, if the file names it.
    pub site: Option<SiteName>,
    /// The marker that is written to the targets with each epoch. All drivers of one cluster use
    /// the same marker.
    pub owner: MemberName,
    /// The controllers' API addresses.
    pub controllers: Vec<Address>,
    /// The cluster's CA certificate.
    pub ca: PathBuf,
    /// A file with a token of the role `gateway`.
    pub token: PathBuf,
    /// The directory that stores the epochs of targets without conditional writes.
    pub data_dir: PathBuf,
    /// The address at which the driver serves its health, targets and metrics.
    pub admin: SocketAddr,
    /// The targets to write routes to. There is at least one.
    pub targets: Vec<TargetSettings>,
    pub log: LogSettings,
}

/// Parses `driver.toml`. `file` names it in errors, and relative paths are resolved against its
/// directory.
pub fn parse_driver(file: &Path, text: &str) -> Result<DriverSettings, Faults> {
    Reader::read(&file.display().to_string(), text, |top| {
        let name = top.parsed("name", "a name for this driver", GatewayName::new);
        let site = read_site(top);
        let owner = top.parsed("owner", "the name of the cluster", MemberName::new);
        let controllers = read_controllers(top);
        let ca = path(file, top, "ca", "the path of ca.crt");
        let token = path(file, top, "token", "the path of a file that holds a token");
        let data_dir = path(file, top, "data_dir", "the path of a directory");
        let admin = top.parsed_or_none("admin", "ADDRESS:PORT", listen_address).unwrap_or(ADMIN);
        let targets = read_targets(file, top, name.as_ref());
        let log = read_log(top);
        Some(DriverSettings {
            name: name?,
            site,
            owner: owner?,
            controllers,
            ca: ca?,
            token: token?,
            data_dir: data_dir?,
            admin,
            targets,
            log,
        })
    })
}

fn read_targets(
    file: &Path,
    top: &Section<'_>,
    driver: Option<&GatewayName>,
) -> Vec<TargetSettings> {
    let sections = named_sections(top, "targets", GatewayName::new);
    let most = limits::DRIVER_TARGETS.max;
    if !(1..=most).contains(&(sections.len() as u64)) {
        let what = format!("has {} targets", sections.len());
        let write = format!("write 1 to {most} tables [targets.NAME]");
        top.fault(&top.place_of("targets"), "targets", what, &write);
    }
    let proxy = read_proxy(file, top);
    let mut targets = Vec::new();
    let mut places = BTreeMap::new();
    for (name, section) in sections {
        let route =
            section.parsed("route", "the name of a route in the cluster file", ServiceName::new);
        let timing = Timing {
            timeout: section.time("timeout", &limits::TARGET_TIMEOUT),
            interval: section.time("interval", &limits::TARGET_INTERVAL),
            permission_interval: section.time("permission_interval", &limits::PERMISSION_INTERVAL),
        };
        let required = section.boolean("required", false);
        let kind = kinds::read(file, &section);
        let gateway = driver.map(|driver| GatewayName::new(&format!("{driver}-{}", name.value)));
        if matches!(gateway, Some(Err(_))) {
            let what = "and the driver's `name` have more than 62 characters together".to_owned();
            section.fault(&name.place, "", what, "shorten one of them");
        }
        let mut own = kind.iter().flat_map(kinds::places);
        if let Some(other) = own.find_map(|place| places.insert(place, name.value.clone())) {
            let what = format!("writes to the same place as the target `{other}`");
            section.fault(&name.place, "", what, "remove one of them");
        }
        if let (Some(Ok(gateway)), Some(route), Some(kind)) = (gateway, route, kind) {
            let name = name.value.into();
            let proxy = proxy.clone();
            targets.push(TargetSettings { name, gateway, route, required, timing, kind, proxy });
        }
    }
    targets
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOP: &str = "name = 'd'\nowner = 'prod'\ncontrollers = ['192.0.2.1:1']\n\
                       ca = 'ca'\ntoken = 'token'\ndata_dir = 'data'\n";
    const DNS: &str = "kind = 'rfc2136'\nserver = '192.0.2.53:53'\nkey = 'k'\nzone = 'a.example'\n";
    const FILE: &str = "kind = 'file'\ntemplate = 't'\n";

    fn faults(targets: &[String]) -> String {
        let table = |(at, keys)| format!("[targets.t{at}]\nroute = 'web'\n{keys}\n");
        let text = TOP.to_owned() + &targets.iter().enumerate().map(table).collect::<String>();
        let faults = parse_driver(Path::new("/etc/driver.toml"), &text).err();
        let line = |fault: &biplane_config::Fault| format!("{}: {}\n", fault.path, fault.what);
        faults.iter().flat_map(Faults::list).map(line).collect()
    }

    #[test]
    fn example_driver_file_is_valid() {
        let text = include_str!("../../../config/driver.toml");
        assert_eq!(parse_driver(Path::new("driver.toml"), text).unwrap().targets.len(), 2);
    }

    #[test]
    fn invalid_targets_are_reported() {
        for (keys, fault) in [
            ("kind = 'bind'".to_owned(), "t0.kind: `bind` is not known"),
            (format!("{DNS}name = 'www.b.example'"), "is not inside the zone"),
            (format!("{DNS}name = '*.a.example'"), "is a wildcard"),
            (format!("{DNS}name = '@'\naddresses.east = []"), "addresses.east: has no address"),
            (format!("{DNS}name = '@'\nreload = ['/x']"), "t0.reload: is not known"),
            (format!("{FILE}file = 'f'\nreload = ['nginx']"), "not an absolute path"),
            (format!("{FILE}file = 'f'\nreload = ['/x', '{{{{plan}}}}']"), "did you mean `plane`"),
            (format!("{FILE}file = 'f'\nexpect = 'x'"), "needs `verify`"),
            (format!("{FILE}file = 'a;b'\nhaproxy = '/s'"), "cannot be the name of a map"),
            (format!("{FILE}file = 't'"), "is the template itself"),
            ("kind = 'program'".to_owned(), "t0.program: is missing"),
            ("kind = 'httproute'\nurl = 'http://k8s.example'".to_owned(), "without TLS"),
            ("kind = 'route53'\nzone_id = 'Z/../x'".to_owned(), "not the ID of a hosted zone"),
            ("kind = 'route53'\nsts_url = 'http://sts.example'".to_owned(), "without TLS"),
            ("kind = 'route53'\ncontainer_url = 'http://a.example'".to_owned(), "without TLS"),
            ("kind = 'route53'\ncontainer_token = 't'".to_owned(), "needs `container_url`"),
            (
                "kind = 'route53'\ncontainer_url = 'https://a.example'\ncredentials = 'c'"
                    .to_owned(),
                "is a second source",
            ),
        ] {
            let found = faults(std::slice::from_ref(&keys));
            assert!(found.contains(fault), "{keys}\n{found}");
        }
    }

    #[test]
    fn host_names_that_cannot_work_are_reported() {
        let www = |east: &str| format!("{DNS}name = 'www.a.example'\naddresses.east = {east}");
        let slice =
            "kind = 'endpointslice'\nurl = 'https://k'\ntoken = 't'\nnamespace = 'n'\nname = 'n'";
        let alias = |keys: &str| {
            format!("kind = 'route53'\nzone_id = 'Z1'\nname = 'a.example'\naliases.east = {keys}")
        };
        let balancer = "{ name = 'LB.elb.amazonaws.com.', zone_id = '/hostedzone/Z2' }";
        assert_eq!(faults(&[www("'LB.Example.'"), alias(balancer)]), "");
        for (keys, fault) in [
            (format!("{DNS}name = '@'\naddresses.east = 'lb.example'"), "apex of a zone"),
            (www("'WWW.a.example.'"), "would lead to itself"),
            (www("['a.example', 'b.example']"), "has a host name beside other entries"),
            (www("['lb.example', '192.0.2.1']"), "has a host name beside other entries"),
            (www("'192.0.2.300'"), "is neither"),
            (www("'0.0.0.0'"), "is neither"),
            (www("'lb.example:443'"), "is neither"),
            (www("'lb'"), "is neither"),
            (format!("{slice}\naddresses.east = 'lb.example'"), "holds only IP addresses"),
            (format!("{DNS}name = '@'\naliases.east = {balancer}"), "aliases: is not known"),
            (alias("{ name = 'lb.example' }"), "zone_id: is missing"),
            (alias("{ name = 'a.example', zone_id = 'Z1' }"), "would lead to itself"),
            (alias(&balancer.replace("Z2", "Z1")), "is the target's own hosted zone"),
            (alias(balancer) + "\naddresses.east = '192.0.2.1'", "is in `addresses` too"),
        ] {
            let found = faults(std::slice::from_ref(&keys));
            assert!(found.contains(fault), "{keys}\n{found}");
        }
    }

    #[test]
    fn rfc2136_server_is_one_address_or_a_list_without_duplicates() {
        let dns = |servers| DNS.replace("'192.0.2.53:53'", servers) + "name = '@'";
        let both = dns("['192.0.2.53:53', '192.0.2.54:53']");
        assert_eq!(faults(std::slice::from_ref(&both)), "");
        assert!(faults(&[both, dns("'192.0.2.54:53'")]).contains("same place"));
        assert!(faults(&[dns("[]")]).contains("server: is missing"));
        assert!(faults(&[dns("['192.0.2.53:53', '192.0.2.53:53']")]).contains("twice"));
    }

    #[test]
    fn too_many_route53_zones_in_one_account_cause_a_warning() {
        let warnings = |zones: usize, accounts: usize| {
            let table = |at: usize| {
                format!(
                    "[targets.t{at}]\nroute = 'web'\nkind = 'route53'\nname = 'n{at}.example'\n\
                     zone_id = 'Z{}'\naccount = 'a{}'\n",
                    at % zones,
                    at % accounts
                )
            };
            let text = TOP.to_owned() + &(0..100).map(table).collect::<String>();
            let settings = parse_driver(Path::new("driver.toml"), &text).unwrap();
            biplane_drivers::Accounts::warnings(&settings.targets).len()
        };
        assert_eq!([warnings(5, 1), warnings(10, 1), warnings(10, 2)], [0, 1, 0]);
    }

    #[test]
    fn target_count_is_bounded_and_files_are_not_shared() {
        let files =
            |count: u64| (0..count).map(|at| format!("{FILE}file = 'f{at}'")).collect::<Vec<_>>();
        assert_eq!(faults(&files(limits::DRIVER_TARGETS.max)), "");
        assert!(faults(&files(limits::DRIVER_TARGETS.max + 1)).contains("has 101 targets"));
        assert!(faults(&[]).contains("has 0 targets"));
        assert!(faults(&[files(1), files(1)].concat()).contains("same place as the target `t0`"));
    }
}
