//! Runs a real OpenID provider beside a cluster.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::Command;

use biplane_net::identity::Authority;

use crate::process::Running;
use crate::world::{LIMIT, NODES, World};

/// How controllers reach the provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Path {
    Direct,
    /// The provider has a name that only the proxy knows.
    ByProxy,
}

#[derive(Debug)]
pub(super) struct Provider {
    pub(super) process: Running,
    port: String,
    ca: PathBuf,
}

/// Returns the URL of a console. Each has its own host name, which Chromium resolves to loopback.
pub(super) fn console(world: &World, node: usize) -> String {
    format!("https://{}.localhost:{}", NODES[node], world.api_address(node).port())
}

/// Starts a provider, and a cluster whose controllers use it.
pub(super) fn start(path: Path, edit: impl FnOnce(String) -> String) -> (World, Provider) {
    let mut provider = None;
    let edit = |text| edit(crate::console::cluster(text));
    let world =
        World::steady_of_prepared(edit, |world| provider = Some(Provider::start(world, path)));
    (world, provider.unwrap())
}

impl Provider {
    fn start(world: &World, path: Path) -> Self {
        let package = std::env::var_os("BIPLANE_OIDC_PROVIDER")
            .expect("this test needs BIPLANE_OIDC_PROVIDER=node_modules/oidc-provider");
        let authority = Authority::create("id").unwrap();
        let hosts = ["127.0.0.1", "id.test"].map(str::to_owned);
        let issued = authority.issue_member("id", "provider", &hosts, (2200, 1, 1)).unwrap();
        for (name, text) in [
            ("id-ca.crt", authority.issued.certificate.as_str()),
            ("id.crt", issued.certificate.as_str()),
            ("id.key", issued.key.as_str()),
            ("id.secret", "\u{feff}se:cr+et/%20\r\n"),
        ] {
            std::fs::write(world.file(name), text).unwrap();
        }
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/cluster/login/provider.mjs");
        let mut node = Command::new("node");
        node.arg(script).arg(package).arg(world.cluster_dir());
        node.arg(&hosts[usize::from(path == Path::ByProxy)]);
        node.args((0..NODES.len()).map(|node| console(world, node) + "/login/callback"));
        let mut process = Running::start(&mut node);
        let line = process.wait_for_line("listening", 3 * LIMIT);
        let [_, issuer, port, proxy] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };

        let mut tables = format!(
            "[oidc]\nissuer = '{issuer}'\nclient_id = 'biplane'\nclient_secret = '../id.secret'\n\
             ca = '../id-ca.crt'\nscopes = ['email', 'groups']\n\
             [oidc.roles]\nstaff = 'viewer'\nsre = 'operator'\n\
             shop-team = {{ role = 'operator', groups = ['shop'] }}\n[oidc.consoles]\n"
        );
        for (node, name) in NODES.iter().enumerate() {
            let _ = writeln!(tables, "{name} = '{}'", console(world, node));
        }
        if path == Path::ByProxy {
            let _ = writeln!(tables, "[proxy]\nurl = 'http://127.0.0.1:{proxy}'");
        }
        for name in NODES {
            let file = world.file(&format!("{name}/controller.toml"));
            std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + &tables).unwrap();
        }
        Self { port: port.to_owned(), ca: world.file("id-ca.crt"), process }
    }

    /// Calls one of the script's `controls`, such as `spoil?flaw=expired`.
    pub(super) fn control(&self, request: &str) {
        let url = format!("https://127.0.0.1:{}/test/{request}", self.port);
        let mut curl = Command::new("curl");
        curl.args(["--fail", "--silent", "--show-error", "--noproxy", "*", "--cacert"])
            .arg(&self.ca);
        assert!(curl.arg(url).status().unwrap().success(), "{request}");
    }
}
