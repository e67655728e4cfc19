//! Checks that the configuration reader (the parser of the TOML files) accepts every TOML snippet
//! in the manual, and knows every key in its tables.

use std::collections::BTreeSet;
use std::path::Path;

use biplane::config::{self, Fault};
use toml::{Table, Value};

use super::pages::{Excerpt, Manual, root, spans};

/// Snippets that do not belong at the top level of the cluster file: the page, a part of the text,
/// and the place. The first match counts. A place is the kind of file, followed by the path of a
/// table in it.
const SNIPPETS: &[(&str, &str, &str)] = &[
    ("access-control", "certificate =", "client"),
    ("agents", "controllers =", "agent"),
    ("applications", "units =", "agent"),
    ("applications", "valkey-hooks", "agent"),
    ("files", "paths =", "agent"),
    ("alerting", "secret =", "controller"),
    ("alerting", "# controller.toml", "controller"),
    ("public-sites", "[[listen]]", "gateway"),
    ("readiness", "site =", "gateway"),
    ("chats", "token =", "controller"),
    ("database-hooks", "controllers =", "agent"),
    ("docs/quick-start/database", "controllers =", "agent"),
    ("docs/SECURITY", "secret_hosts =", "controller"),
    ("drivers", "[targets.", "driver"),
    ("drivers-cloud", "[targets.", "driver"),
    ("drivers-dns", "[targets.", "driver"),
    ("drivers-files", "[targets.", "driver"),
    ("drivers-programs", "[targets.", "driver"),
    ("fencing", "[kernel_gate]", "agent"),
    ("fencing", "allow_from =", "agent"),
    ("fencing", "watchdog =", "agent"),
    ("fencing", "program =", "controller"),
    ("gateways", "[[listen]]", "gateway"),
    ("public-sites", "access_log =", "gateway"),
    ("single-sign-on", "[oidc", "controller"),
    ("teams", "[oidc", "controller"),
    ("deployment", "[proxy]", "controller"),
    ("clients", "[[listen]]", "gateway"),
    ("public-sites", "[acme]", "gateway"),
    ("public-sites", "[upstreams.", "gateway"),
    ("http-mode", "[upstreams.", "gateway"),
    ("health-checks", "[services.", "cluster"),
    ("health-checks", "[routes.", "cluster"),
    ("health-checks", "exec =", "controller"),
    ("health-checks", "kind =", "cluster/services/web/checks/added"),
    ("health-checks", "/secrets/", CHECK),
    ("gradual-shifts", "[upstreams.", "gateway"),
    ("isolation-drills", "[isolation]", "agent"),
    ("site-drills", "[[limits]]", "gateway"),
    ("monitoring", "[log]", "controller"),
    ("partial-outages", "[[listen]]", "gateway"),
    ("mysql", "controllers =", "agent"),
    ("postgresql", "disposable =", "agent"),
    ("pull-interfaces", "[pull]", "controller"),
    ("readiness", "kind =", "cluster/services/web/checks/added"),
    ("recipes", "program = [", "controller"),
    ("recipes", "certificate =", "controller"),
    ("dns", "[secondaries.", "controller"),
    ("backup-and-recovery", "[backup]", "controller"),
    ("upgrades", "[upgrade]", "controller"),
];

const CHECK: &str = "cluster/services/web/checks/page";

/// The manual's tables whose first column is "key": the page, one of the keys, and the places where
/// the keys belong.
const TABLES: &[(&str, &str, &[&str])] = &[("postgresql", "unit", &["agent/databases/postgresql"])];

/// Further places for the settings that the prose names.
const PLACES: &[&str] = &[
    "agent",
    "agent/databases/files",
    "agent/databases/mysql",
    "agent/databases/patroni",
    "agent/databases/postgresql/login",
    "agent/groups/db",
    "agent/kernel_gate",
    "cluster/comparison/prometheus",
    "cluster/databases/orders",
    "cluster/devices/example",
    "cluster/freezes/example",
    "cluster/groups/db/hooks",
    "cluster/groups/db/lease",
    "cluster/groups/db/replication",
    "cluster/groups/orders/lease",
    "cluster/groups/shop",
    "cluster/groups/shop/abort",
    "cluster/groups/shop/drill",
    "cluster/controllers/c",
    "cluster/notify/example",
    "cluster/planes/east",
    "cluster/routes/web",
    "cluster/rules/example",
    "cluster/rules/limit",
    "cluster/services/web",
    "cluster/services/web/checks/certificate",
    "cluster/zones/gslb.example.com",
    "cluster/zones/gslb.example.com/records/a.gslb.example.com",
    "driver/targets/dns",
    "gateway",
    "gateway/kernel_gate/passes[]",
    "gateway/listen[]",
    "gateway/upstreams/web",
    "gateway/upstreams/web/mirror",
    "controller",
    "controller/log",
    "controller/notify/example",
    "controller/oidc",
    "controller/pull",
    "controller/secondaries/example",
    CHECK,
];

/// Tables to add to the base file, because the reader accepts `days` only in a `tls` check, and
/// `yields` only in a `[rules.NAME]` table with `at_most`.
const TABLES_WITH_MORE_KEYS: &str = "services.web.checks.certificate.kind = 'tls'
    rules.limit = { at_most = 1, of = ['web', 'job'], on = 'west', yields = ['job'] }";

/// A database of each engine for PostgreSQL, for the agent's base file.
const POSTGRESQL_ENGINES: &str = "[databases]
    postgresql = { engine = 'postgresql', login.user = 'biplane', data_dir = '/srv/data' }
    orders = { engine = 'postgresql', login.user = 'biplane', data_dir = '/srv/orders' }
    [databases.patroni]
    engine = 'patroni'
    login.user = 'biplane'
    api = ['http://192.0.2.51:8008']
    config = '/etc/patroni/config.yml'";

/// The database that the guides refer to, for the base cluster file.
const DATABASE: &str = "[databases.orders]
    engine = 'postgresql'
    endpoints = { east = 'orders.east:1', west = 'orders.west:1' }";

/// Returns the example file of this kind. The cluster file also gets the groups that the guides
/// refer to.
fn base(kind: &str) -> Table {
    let mut text = std::fs::read_to_string(root().join(format!("config/{kind}.toml"))).unwrap();
    let groups = [
        "db",
        "job",
        "ledger",
        "batch",
        "reports",
        "login",
        "login-spare",
        "cache",
        "search",
        "web",
    ];
    for name in groups.into_iter().filter(|_| kind == "cluster") {
        let (service, kind) = match name {
            "db" | "job" => (name.to_owned(), "exclusive"),
            _ => (format!("{name}-service"), "shared"),
        };
        text += &format!(
            "[services.{service}]\nendpoints = {{ east = '{name}.east:1', west = '{name}.west:1' }}\n\
             checks.port.kind = 'tcp'\n[groups.{name}]\nservices = ['{service}']\nkind = '{kind}'\n"
        );
    }
    let mut file: Table = text.parse().unwrap();
    match kind {
        "cluster" => {
            // Remove `timing`, because the default timers adapt to the checks. `out_when` needs a
            // second critical service.
            file.remove("timing");
            file["services"]["search"]["critical"] = true.into();
            merge(&mut file, TABLES_WITH_MORE_KEYS.parse().unwrap());
            merge(&mut file, DATABASE.parse().unwrap());
        }
        // The keys of a database depend on its engine.
        "agent" => {
            let mysql = "databases.mysql = { engine = 'mysql', login.user = 'biplane' }";
            merge(&mut file, mysql.parse().unwrap());
            merge(&mut file, POSTGRESQL_ENGINES.parse().unwrap());
            let files =
                "databases.files = { engine = 'files', paths = ['/srv/app'], key = 'files.key' }";
            merge(&mut file, files.parse().unwrap());
        }
        "controller" => {
            let oidc =
                "oidc = { issuer = 'https://id.example', client_id = 'x', roles.x = 'viewer' }";
            merge(&mut file, oidc.parse().unwrap());
        }
        // The guide replaces the token by a certificate.
        "client" => drop(file.remove("token")),
        // `[upstreams.NAME]` needs a listener in `http` mode for its route.
        "gateway" => {
            let http = "mode = 'http'\nrules = [{ path = '/api', route = 'api' }]";
            merge(file["listen"][0].as_table_mut().unwrap(), http.parse().unwrap());
        }
        _ => {}
    }
    file
}

fn merge(base: &mut Table, snippet: Table) {
    for (key, value) in snippet {
        match (base.get_mut(&key), value) {
            // Replace controllers instead of merging them, because a witness's snippet omits keys on
            // purpose.
            (Some(Value::Table(old)), Value::Table(new)) if key == "controllers" => old.extend(new),
            (Some(Value::Table(old)), Value::Table(new)) => merge(old, new),
            (_, value) => drop(base.insert(key, value)),
        }
    }
}

/// Returns the errors that `config check` finds in the base file with this snippet merged in at
/// `place`.
fn check(place: &str, snippet: Table) -> Vec<Fault> {
    let mut path = place.split('/');
    let kind = path.next().unwrap();
    let nested = path.rev().fold(snippet, |inner, key| match key.strip_suffix("[]") {
        Some(list) => Table::from_iter([(list.to_owned(), vec![inner].into())]),
        None => Table::from_iter([(key.to_owned(), inner.into())]),
    });
    let mut file = base(kind);
    // A database implies a group of its name.
    let databases = nested.get("databases").and_then(Value::as_table);
    for (group, service) in [("cache", "cache-service"), ("db", "db")] {
        if kind == "cluster" && databases.is_some_and(|it| it.contains_key(group)) {
            file["groups"].as_table_mut().unwrap().remove(group);
            file["services"].as_table_mut().unwrap().remove(service);
        }
    }
    // Units replace the hooks of the base file's group.
    if nested.get("groups").and_then(|it| it.get("db")?.get("units")).is_some() {
        file["groups"].as_table_mut().unwrap().remove("db");
    }
    merge(&mut file, nested);
    let (name, text) = (Path::new(kind), file.to_string());
    let faults = match kind {
        "agent" => config::parse_agent(name, &text).err(),
        "client" => config::parse_client(name, &text).err(),
        "driver" => config::parse_driver(name, &text).err(),
        "gateway" => config::parse_gateway(name, &text).err(),
        "controller" => config::parse_node(name, &text).err(),
        _ => config::parse_cluster(kind, &text).map_or_else(Some, |checked| checked.idle),
    };
    faults.map_or_else(Vec::new, |faults| faults.list().to_vec())
}

/// Returns the snippets of a block with their places, or `None` if it is not TOML. The comment
/// `# controller.toml` starts a second snippet.
fn snippets(block: &Excerpt) -> Option<Vec<(&'static str, Table)>> {
    // This block quotes the output of `biplane init`, and the test that runs the tutorial compares
    // the two.
    if block.is("docs/quick-start/web-servers", "[services.web]") {
        return None;
    }
    let parts = block.text.split_at(block.text.find("# controller.toml").unwrap_or(0));
    let placed = |text: &str| {
        let row = SNIPPETS.iter().find(|row| row.0 == block.page && text.contains(row.1));
        Some((row.map_or("cluster", |row| row.2), text.parse().ok()?))
    };
    [parts.0, parts.1].into_iter().filter(|text| !text.is_empty()).map(placed).collect()
}

/// Returns whether these tests check the block.
pub(super) fn covers(block: &Excerpt) -> bool {
    snippets(block).is_some()
}

fn snippet_faults(manual: &Manual) -> Vec<String> {
    let mut faults = Vec::new();
    for block in &manual.blocks {
        for (place, snippet) in snippets(block).unwrap_or_default() {
            for Fault { path, what, write, .. } in check(place, snippet) {
                faults.push(block.fault(format!("read as {place}: `{path}`: {what}; {write}")));
            }
        }
    }
    faults
}

/// Returns the errors about `key` when it has this value.
fn check_key(place: &str, key: &str, value: Value) -> Vec<Fault> {
    let mut table = Table::from_iter([(key.to_owned(), value)]);
    if place == "gateway/listen[]" {
        // Only in this mode does a listener accept all its keys.
        table.entry("mode").or_insert_with(|| "http".into());
        if key == "http2" {
            // This key also needs TLS.
            table.insert("acme".to_owned(), vec!["www.example.com"].into());
        }
    }
    let mut faults = check(place, table);
    faults.retain(|fault| fault.path.split('.').any(|part| part == key));
    faults
}

/// Returns whether the reader knows `key`. It probes with a time of day, which the reader rejects
/// for every known key.
fn exists(place: &str, key: &str) -> bool {
    let faults = check_key(place, key, Value::Datetime("12:00:00".parse().unwrap()));
    !faults.is_empty() && faults.iter().all(|fault| fault.what != "is not known")
}

fn table_faults(manual: &Manual) -> Vec<String> {
    let mut faults = Vec::new();
    for table in manual.tables.iter().filter(|table| table.text.starts_with("| key ")) {
        let cells = table.text.lines().skip(2).filter_map(|row| row.split('|').nth(1));
        let cells: Vec<String> = cells.flat_map(spans).collect();
        let keys =
            cells.iter().filter_map(|cell| cell.trim_matches(['[', ']']).split([' ', '.']).next());
        let keys: Vec<&str> = keys.collect();
        let Some((_, _, places)) =
            TABLES.iter().find(|row| row.0 == table.page && keys.contains(&row.1))
        else {
            faults.push(table.fault(format!("add this table to TABLES in {}", file!())));
            continue;
        };
        for key in keys.iter().filter(|key| !places.iter().any(|place| exists(place, key))) {
            faults.push(table.fault(format!("`{key}` is no key of {places:?}")));
        }
    }
    faults
}

/// Checks that each setting in the prose, such as `mode = "ask"`, is valid in some table.
fn span_faults(manual: &Manual) -> Vec<String> {
    let places: Vec<&str> = TABLES.iter().flat_map(|row| row.2).chain(PLACES).copied().collect();
    let mut seen = BTreeSet::new();
    let mut faults = Vec::new();
    for span in &manual.spans {
        if !span.text.contains(" = ") || span.text.contains('…') || !seen.insert(&span.text) {
            continue;
        }
        for (key, value) in span.text.parse::<Table>().unwrap_or_default() {
            let valid = |place: &&str| {
                exists(place, &key) && check_key(place, &key, value.clone()).is_empty()
            };
            if !places.iter().any(valid) {
                faults.push(span.fault(format!("no file accepts `{}`", span.text)));
            }
        }
    }
    faults
}

#[test]
fn config_reader_accepts_every_snippet() {
    super::assert_none(&snippet_faults(&Manual::read()));
}

#[test]
fn config_reader_knows_every_documented_key() {
    super::assert_none(&table_faults(&Manual::read()));
}

#[test]
fn config_reader_accepts_every_inline_setting() {
    super::assert_none(&span_faults(&Manual::read()));
}

#[test]
fn invalid_setting_in_page_is_detected() {
    for page in [
        "```toml\n[groups.shop]\ncooling = '1m'\n```",
        "```toml\n[groups.shop]\npreferred_plane = 'north'\n```",
        "```toml\n[goals]\ndrill = 'often'\n```",
        "| key | meaning |\n|---|---|\n| `unit`, `interval` | a key of another table |",
        "| key | meaning |\n|---|---|\n| `colour` | a table that is not listed |",
        "Set `mode = 'manual'`.",
    ] {
        let manual = Manual::of("postgresql", page);
        let faults =
            [snippet_faults(&manual), table_faults(&manual), span_faults(&manual)].concat();
        assert_eq!(faults.len(), 1, "{page}: {faults:?}");
    }
}
