//! Writes the demo's configuration: the files of `biplane init`, with a custom cluster file.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use biplane_model::{MemberId, MemberName, SiteName};
use biplane_net::identity::new_token;
use biplane_runtime::clock::Clock;

use super::Profile;
use super::child::args;
use super::load::NAME;
use super::ports::{Block, HTTP_GATEWAYS, NODES, PLANES, SERVICES};
use super::story::GROUP;
use crate::exit::Failure;
use crate::setup::init::{
    GATEWAY_ADMIN, InitOptions, NewMember, SharedGateway, Writer, entropy_needed, init_with_tokens,
};
use crate::setup::new_cluster::entropy;
use crate::token::{day_of, in_days};

/// Lifetime of the demo's certificates, in days. Its files are not meant to be kept.
const CERTIFICATE_DAYS: u16 = 365;

/// The subdirectory for process logs.
pub(super) const LOGS: &str = "log";
/// The subdirectory that serves as the client directory (`BIPLANE_DIR`).
pub(super) const CLIENT: &str = "cluster";

/// The address that `init` gives the gateway for a route without a `public_endpoint`.
const GATEWAY_LISTEN: &str = "127.0.0.1:7480";

/// The sites of the controllers, in order. The planes are at the first two.
const SITES: [&str; 3] = ["east", "west", "third"];

/// Returns the health check settings of a timing `Profile`: interval, fast interval, timeout, and
/// the number of failures after which a service is down (`fall`).
const fn checks(profile: Profile) -> (&'static str, &'static str, &'static str, u32) {
    match profile {
        Profile::Default => ("1s", "200ms", "500ms", 3),
        Profile::Fast => ("100ms", "100ms", "100ms", 2),
    }
}

/// Writes all configuration files into `dir`.
pub(super) fn write(dir: &Path, block: &Block, profile: Profile) -> Result<(), Failure> {
    write_cluster(dir, block, cluster_file(block, profile))?;
    write_http_gateways(&dir.join(CLIENT), block)
        .map_err(|error| Failure::failed(format!("cannot create the demo's files: {error}"), ""))
}

/// Derives the files of the gateways in `http` mode from that of the first gateway.
fn write_http_gateways(cluster: &Path, block: &Block) -> std::io::Result<()> {
    let first = std::fs::read_to_string(cluster.join("gateway.toml"))?;
    let head = first.split("[[listen]]").next().unwrap_or_default();
    for number in HTTP_GATEWAYS {
        let (admin, address) = (block.http_gateway_admin(number), block.http_gateway(number));
        let head = head
            .replace("gateway-1", &format!("gateway-{number}"))
            .replace("\"gateway.token\"", &format!("\"gateway-{number}.token\""))
            .replace(&block.gateway_admin().to_string(), &admin.to_string());
        let text = format!(
            "{head}[[listen]]\naddress = \"{address}\"\nroute = \"{GROUP}\"\nmode = \"http\"\n"
        );
        std::fs::write(http_gateway_file(cluster, number), text)?;
    }
    Ok(())
}

fn http_gateway_file(cluster: &Path, number: u16) -> PathBuf {
    cluster.join(format!("gateway-{number}.toml"))
}

/// Returns the arguments that start one of the gateways in `http` mode.
pub(super) fn http_gateway_args(dir: &Path, number: u16) -> Vec<OsString> {
    args([&"gateway", &http_gateway_file(&dir.join(CLIENT), number)])
}

/// Writes the files of the controllers, the gateway and the CLI, with this cluster file.
pub(super) fn write_cluster(
    dir: &Path,
    block: &Block,
    cluster_toml: String,
) -> Result<(), Failure> {
    let bad =
        |error: String| Failure::failed(format!("cannot create the demo's files: {error}"), "");
    let controller = |node: usize| -> Result<NewMember, String> {
        Ok(NewMember {
            name: MemberName::new(NODES[node]).map_err(|error| error.to_string())?,
            id: MemberId(u64::try_from(node).map_err(|error| error.to_string())? + 1),
            site: SiteName::new(SITES[node]).map_err(|error| error.to_string())?,
            member: block.member(node).into(),
            api: Some(block.api(node).into()),
            dns: Some(block.dns(node).into()),
        })
    };
    let cluster = dir.join(CLIENT);
    let options = InitOptions {
        certificates_until: day_of(in_days(CERTIFICATE_DAYS)),
        dir: cluster.clone(),
        cluster: MemberName::new("demo").map_err(|error| bad(error.to_string()))?,
        members: (0..NODES.len()).map(controller).collect::<Result<_, _>>().map_err(bad)?,
        cluster_toml: Some(cluster_toml),
        entropy: entropy(entropy_needed(NODES.len())),
    };
    // Gateways with one token would count as one witness for `max_errors`.
    let tokens =
        HTTP_GATEWAYS.map(|number| (format!("gateway-{number}"), new_token(Clock.entropy())));
    let lines = tokens.iter().map(|(name, (_, hash))| format!("{name} gateway {hash}\n"));
    init_with_tokens(&options, &lines.collect::<String>(), SharedGateway::Token)
        .map_err(|error| bad(error.to_string()))?;
    for (name, (token, _)) in tokens {
        let written =
            Writer { dir: &cluster }.secret(&format!("{name}.token"), &format!("{token}\n"));
        written.map_err(|error| bad(error.to_string()))?;
    }
    // `init` gives the gateway the default ports, but the demo must stay in its own port block.
    let gateway = cluster.join("gateway.toml");
    let text = std::fs::read_to_string(&gateway).map_err(|error| bad(error.to_string()))?;
    let text = text.replacen(GATEWAY_ADMIN, &block.gateway_admin().to_string(), 1);
    let text = text.replacen("# site = \"east\"", "site = \"third\"", 1);
    let text = text.replacen(GATEWAY_LISTEN, &block.gateway().to_string(), 1);
    std::fs::write(&gateway, text).map_err(|error| bad(error.to_string()))
}

/// Returns the beginning of a cluster file, with two planes and three controllers at three sites.
pub(super) fn planes_and_controllers(block: &Block) -> String {
    let mut text = String::from("# The cluster of `biplane demo`.\ncluster = \"demo\"\n\n");
    // Writing to a String cannot fail.
    for (plane, site) in PLANES.iter().zip(SITES) {
        let _ = writeln!(text, "[planes.{plane}]\nsite = \"{site}\"");
    }
    for (node, name) in NODES.iter().enumerate() {
        let site = SITES[node];
        let number = node + 1;
        let (controller, api, dns) = (block.member(node), block.api(node), block.dns(node));
        let _ = write!(
            text,
            "[controllers.{name}]\nid = {number}\nsite = \"{site}\"\n\
             peer = \"{controller}\"\napi = \"{api}\"\ndns = \"{dns}\"\n"
        );
    }
    text
}

/// Returns the demo's cluster file: automatic failover and three sites, with a cooldown, a budget
/// and a `flap_limit` (the number of recent failures that rules a plane out as a target) that allow
/// the scenario.
fn cluster_file(block: &Block, profile: Profile) -> String {
    let mut text = planes_and_controllers(block);
    let both = |service: usize| {
        let [east, west] = [0, 1].map(|plane| block.service(plane, service));
        format!("{{ {} = \"{east}\", {} = \"{west}\" }}", PLANES[0], PLANES[1])
    };
    let (interval, fast, timeout, fall) = checks(profile);
    let eager = format!(
        "interval = \"{interval}\"\nfast_interval = \"{fast}\"\ntimeout = \"{timeout}\"\nfall = {fall}\nrise = 2\n"
    );
    for (index, service) in SERVICES.iter().enumerate() {
        let endpoints = both(index);
        let _ = write!(
            text,
            "\n[services.{service}]\nendpoints = {endpoints}\n[services.{service}.checks.page]\n\
             kind = \"http\"\npath = \"/\"\n{eager}[services.{service}.checks.port]\nkind = \"tcp\"\n{eager}"
        );
    }
    let services = SERVICES.map(|service| format!("\"{service}\"")).join(", ");
    let (upstream, front_door) = (both(0), block.gateway());
    let [east, west] = [0, 1].map(Block::plane);
    let _ = write!(
        text,
        "\n[groups.{GROUP}]\nservices = [{services}]\nmode = \"auto\"\nmax_errors = 5\n\
         # The demo has three automatic failovers within a minute. These limits allow them, and little more.\n\
         cooldown = \"1s\"\n\
         budget = {{ switches = 5, window = \"10m\" }}\nflap_limit = {{ downs = 4, window = \"1m\" }}\n\
         \n[routes.{GROUP}]\ngroup = \"{GROUP}\"\nupstream = {upstream}\npublic_endpoint = \"{front_door}\"\n\
         \n[zones.\"biplane.test\"]\nttl = 1\nname_servers = {{ \"ns1.biplane.test\" = [\"127.0.0.1\"] }}\n\
         mname = \"ns1.biplane.test\"\nrname = \"hostmaster.biplane.test\"\n\
         [zones.\"biplane.test\".names.\"{NAME}\"]\ngroup = \"{GROUP}\"\n{} = [\"{east}\"]\n{} = [\"{west}\"]\n\
         \n[timing]\ntick = \"10ms\"\nheartbeat = \"50ms\"\nelection_min = \"150ms\"\nelection_max = \"300ms\"\n\
         observer_silence = \"1s\"\nreference_interval = \"500ms\"\nverify_timeout = \"3s\"\n",
        PLANES[0], PLANES[1]
    );
    text
}

/// Returns the arguments that start a controller.
pub(super) fn node_args(dir: &Path, name: &str) -> Vec<OsString> {
    args([&"controller", &dir.join(CLIENT).join(name).join("controller.toml")])
}

/// Returns the arguments that start the gateway.
pub(super) fn gateway_args(dir: &Path) -> Vec<OsString> {
    args([&"gateway", &dir.join(CLIENT).join("gateway.toml")])
}

#[cfg(test)]
mod tests {
    use biplane_config::parse_cluster;
    use biplane_kernel::ledger::Mode;
    use biplane_runtime::config::parse_gateway;

    use super::*;

    #[test]
    fn demo_cluster_file_is_valid_without_warnings() {
        let block = Block::claim().unwrap();
        for profile in [Profile::Default, Profile::Fast] {
            let text = cluster_file(&block, profile);
            let checked = parse_cluster("cluster.toml", &text).unwrap_or_else(|f| panic!("{f}"));
            assert_eq!(checked.warnings, Vec::<String>::new());
            let group = &checked.cluster.groups[GROUP];
            assert_eq!((group.policy.mode, group.services.len()), (Mode::Auto, SERVICES.len()));
        }
    }

    #[test]
    fn gateway_uses_ports_of_the_demo_block() {
        let dir = tempfile::tempdir().unwrap();
        let block = Block::claim().unwrap();
        write(dir.path(), &block, Profile::Fast).unwrap();
        let file = dir.path().join(CLIENT).join("gateway.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        let read = parse_gateway(&file, &text).unwrap_or_else(|f| panic!("{f}"));
        assert_eq!(read.admin, block.gateway_admin());
        assert_eq!(read.listen[0].address, block.gateway());
    }
}
