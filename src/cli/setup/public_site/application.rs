//! The options of `biplane init --public-site` that describe the application, and the tables that they produce.

use std::net::{IpAddr, SocketAddr};

/// The ports of the two hosts that Biplane and PostgreSQL take.
const TAKEN: [u16; 9] = [53, 80, 443, 5432, 6432, 7400, 7410, 7470, 7471];

#[derive(Clone, Debug, Default, clap::Args)]
pub(super) struct Application {
    /// The port at which your application serves plain HTTP. Without it, the files fit the example shop
    #[arg(long, requires = "public_site", value_parser = port)]
    port: Option<u16>,
    /// The path of a cheap page that fails if the application does [default: /]
    #[arg(long, value_name = "PATH", requires = "port", value_parser = page)]
    health: Option<String>,
    /// The application's systemd services and timers. They then run on one plane at a time, and move with the database
    #[arg(long, value_name = "UNIT,…", value_delimiter = ',', requires = "port")]
    units: Vec<String>,
    /// The directories in which the application keeps uploads, keys or settings. They are copied to the standby
    #[arg(long, value_name = "DIRECTORY,…", value_delimiter = ',', requires = "units", value_parser = directory)]
    files: Vec<String>,
    /// The application has only files, and no PostgreSQL
    #[arg(long, requires = "files")]
    no_database: bool,
}

fn port(text: &str) -> Result<u16, String> {
    match text.parse() {
        Ok(port) if TAKEN.contains(&port) => Err("Biplane or PostgreSQL listens there: let the application use another port, such as 8080".to_owned()),
        Ok(port @ 1..) => Ok(port),
        Ok(0) | Err(_) => Err("write a number from 1 to 65535".to_owned()),
    }
}

fn page(text: &str) -> Result<String, &'static str> {
    let is_path = text.starts_with('/') && text.bytes().all(|it| it.is_ascii_graphic());
    is_path.then(|| text.to_owned()).ok_or("write only the path, such as /api/healthz")
}

fn directory(text: &str) -> Result<String, &'static str> {
    text.trim()
        .starts_with('/')
        .then(|| text.trim().to_owned())
        .ok_or("write the absolute path that it has on the two hosts")
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn list(items: &[String]) -> String {
    format!("[{}]", Vec::from_iter(items.iter().map(|it| quoted(it.trim()))).join(", "))
}

impl Application {
    /// Returns whether one exclusive group holds the processes and the stores.
    pub(super) const fn moves_as_one(&self) -> bool {
        !self.units.is_empty()
    }

    pub(super) const fn is_example(&self) -> bool {
        self.port.is_none()
    }

    pub(super) const fn has_database(&self) -> bool {
        !self.no_database
    }

    pub(super) const fn has_files(&self) -> bool {
        !self.files.is_empty()
    }

    fn health(&self) -> &str {
        self.health.as_deref().unwrap_or("/")
    }

    /// Returns what the application must be like for the layout to be safe, unless it is safe for any.
    pub(super) fn warning(&self) -> Option<String> {
        let text = match (self.moves_as_one(), self.has_files()) {
            (true, true) => return None,
            (true, false) => {
                "no files are copied, so the application may keep no uploads or generated keys on its disk. If it does, run `init` again with --files"
            }
            (false, _) => {
                "the application will run on both planes at once, so it may keep nothing on its disk, such as uploads or generated keys, and may \
                 have no jobs that must run only once. For any other application, run `init` again with --port, --health, --units and --files"
            }
        };
        Some(text.to_owned())
    }

    /// Returns the services, groups, databases and routes. `public` has the keys about the group's name and gateways.
    pub(super) fn cluster_tables(
        &self,
        first_plane: impl std::fmt::Display,
        public: &str,
        endpoints: impl Fn(u16) -> String,
    ) -> String {
        let policy = format!("preferred_plane = \"{first_plane}\"\nmode = \"auto\"");
        let (web, db) = (endpoints(self.port.unwrap_or(8080)), endpoints(5432));
        if self.moves_as_one() {
            let store = |name, engine, endpoints: &str| {
                format!(
                    "\n[databases.{name}]\nengine = \"{engine}\"\ngroup = \"app\"\nendpoints = {endpoints}\n"
                )
            };
            let database =
                if self.has_database() { store("db", "postgresql", &db) } else { String::new() };
            let files = if self.has_files() {
                store("files", "files", &endpoints(7471))
            } else {
                String::new()
            };
            return format!(
                r#"# The application runs on one plane at a time. Its agents start it and check it.
[groups.app]
{policy}
{public}{database}{files}
# The gateways carry this route.
[routes.web]
group = "app"
upstream = {web}
"#
            );
        }
        let (checks, services, api_route) = if self.is_example() {
            (
                example_checks(&endpoints(8081)),
                r#"["web", "api"]"#,
                "[routes.api]\ngroup = \"app\"\n",
            )
        } else {
            let check = format!(
                "path = {}\n# A real page may be slow, and must outlast a failover of the database.\ninterval = \"2s\"\ntimeout = \"2s\"\nfast_interval = \"2s\"\nfall = 5\n",
                quoted(self.health())
            );
            (check, r#"["web"]"#, "")
        };
        let unless_known = if self.is_example() { "" } else { "# " };
        format!(
            r#"# The application runs on both planes at once, so it may keep nothing on its disk.
[services.web]
endpoints = {web}
[services.web.checks.page]
kind = "http"
{checks}
[groups.app]
services = {services}
{policy}
# Try the other plane if this percentage of the requests fails while the checks pass.
max_errors = 5
# Requests wait at the gateways during a planned move of the database.
needs = ["db"]
# Gateways try the other plane with a write only if the application keeps nothing on its disk.
{unless_known}both_planes_write = true
{public}
[databases.db]
engine = "postgresql"
endpoints = {db}

[groups.db]
{policy}

# The gateways carry these routes.
[routes.web]
group = "app"
{api_route}[routes.db]
group = "db"
"#
        )
    }

    /// Returns the groups and databases in the `agent.toml` of the host at `address`.
    pub(super) fn agent_tables(&self, address: IpAddr, postgresql: u16) -> String {
        let (mut text, mut group) = (String::new(), "");
        if let Some(port) = self.port.filter(|_| self.moves_as_one()) {
            let health =
                quoted(&format!("http://{}{}", SocketAddr::new(address, port), self.health()));
            text += &format!("\n[groups.app]\nunits = {}\nhealth = {health}\n", list(&self.units));
            group = "group = \"app\"\n";
        }
        if self.has_database() {
            text += &format!(
                r#"
[databases.db]
engine = "postgresql"
{group}login = {{ user = "biplane", password = {{ file = "db.password" }} }}
data_dir = "/var/lib/postgresql/{postgresql}/main"
unit = "postgresql@{postgresql}-main"
"#
            );
        }
        if self.has_files() {
            text += &format!(
                "\n[databases.files]\nengine = \"files\"\n{group}paths = {}\nkey = \"files.key\"\n",
                list(&self.files)
            );
        }
        text
    }
}

/// Returns the rest of the example shop's check of its front end, and its API.
fn example_checks(api: &str) -> String {
    format!(
        r#"path = "/"

[services.api]
endpoints = {api}
[services.api.checks.process]
kind = "http"
path = "/api/health"
# This page fails if the API cannot reach the primary. It must outlast a failover of the database.
[services.api.checks.database]
kind = "http"
path = "/api/ready"
fast_interval = "1s"
fall = 10
"#
    )
}
