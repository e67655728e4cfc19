//! Tests of the files of processes, and of text that is no such file.

mod examples;

use std::path::Path;

use biplane_config::{parse_cluster, text_of};
use biplane_model::{DeviceName, EngineKind};
use proptest::prelude::*;

use super::*;

#[test]
fn duplicate_or_conflicting_addresses_are_rejected() {
    let gateway = |lines: &str| {
        let head = "name = \"e\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"c\"\ntoken = \"t\"\n";
        let text = format!("{head}{lines}");
        parse_gateway(Path::new("g"), &text).map(|_| ()).map_err(|faults| faults.to_string())
    };
    let two = |one: &str, other: &str| {
        let listen = |at| format!("[[listen]]\naddress = \"{at}\"\nroute = \"web\"\n");
        gateway(&format!("{}{}", listen(one), listen(other)))
    };
    assert_eq!(two("192.0.2.9:80", "192.0.2.9:81"), Ok(()));
    assert_eq!(two("192.0.2.9:80", "192.0.2.10:80"), Ok(()));
    assert_eq!(two("[::1]:80", "0.0.0.0:80"), Ok(()));
    assert_eq!(two("127.0.0.1:0", "127.0.0.1:0"), Ok(()), "each is given a port of its own");
    let equal = two("192.0.2.9:80", "192.0.2.9:80").unwrap_err();
    let words = "g:9:11: `listen[1].address`: 192.0.2.9:80 is `address` of listen[0] too (line 6)";
    assert!(equal.starts_with(words), "{equal}");
    for (one, other) in [("0.0.0.0:80", "192.0.2.9:80"), ("192.0.2.9:80", "[::]:80")] {
        let shown = two(one, other).unwrap_err();
        let words = format!("{other} takes the port of {one}, `address` of listen[0] (line 6)");
        assert!(shown.contains(&words), "{shown}");
    }
    // The admin address conflicts too, whether it is explicit or the default.
    let shown = two("192.0.2.9:80", "127.0.0.1:7460").unwrap_err();
    assert!(shown.contains("127.0.0.1:7460 is `admin`"), "{shown}");
    let admin =
        "admin = \"192.0.2.9:80\"\n[[listen]]\naddress = \"192.0.2.9:80\"\nroute = \"web\"\n";
    let shown = gateway(admin).unwrap_err();
    assert!(shown.contains("192.0.2.9:80 is `admin` too (line 5)"), "{shown}");

    let node = include_str!("../../../config/controller.toml");
    let with = |lines: &str| {
        let text = node.replace("dns_threads = 1", lines);
        parse_node(Path::new("n"), &text).map(|_| ()).map_err(|faults| faults.to_string())
    };
    let shown =
        with("member_listen = \"0.0.0.0:7400\"\napi_listen = \"192.0.2.1:7400\"").unwrap_err();
    assert!(shown.contains("takes the port of 0.0.0.0:7400, `member_listen` (line 14)"), "{shown}");
    let shown = with("api_listen = \"[::]:53\"\ndns_listen = \"[::]:53\"").unwrap_err();
    assert!(shown.contains("`dns_listen`: [::]:53 is `api_listen` too (line 14)"), "{shown}");
    assert_eq!(with("api_listen = \"0.0.0.0:7400\"\ndns_listen = \"0.0.0.0:53\""), Ok(()));

    let client =
        "controllers = [\n\"192.0.2.1:7400\",\n\"192.0.2.1:7400\",\n]\nca = \"c\"\ntoken = \"t\"\n";
    let shown = parse_client(Path::new("c"), client).unwrap_err().to_string();
    assert!(
        shown.starts_with("c:3:1: `controllers`: 192.0.2.1:7400 is listed twice (line 2)"),
        "{shown}"
    );
}

/// Parses a text as several kinds of file, and checks that the errors render without control
/// characters.
fn read_as_every_kind(text: &str) {
    let file = Path::new("f.toml");
    let faults = [
        parse_cluster("f", text).err(),
        parse_node(file, text).err(),
        parse_gateway(file, text).err(),
        parse_client(file, text).err(),
    ];
    for faults in faults.into_iter().flatten() {
        assert!(!faults.list().is_empty());
        assert!(faults.to_string().chars().all(|c| c == '\n' || !c.is_control()));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    #[test]
    fn arbitrary_bytes_yield_printable_errors(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        match text_of("f", bytes.clone()) {
            Ok(text) => read_as_every_kind(&text),
            Err(faults) => prop_assert!(!faults.to_string().is_empty()),
        }
        read_as_every_kind(&String::from_utf8_lossy(&bytes));
    }

    #[test]
    fn random_toml_tokens_yield_printable_errors(
        words in prop::collection::vec(prop::sample::select(WORDS), 0..60),
    ) {
        read_as_every_kind(&words.concat());
    }
}

const WORDS: &[&str] = &[
    "[",
    "]",
    "[[",
    "]]",
    "{",
    "}",
    "=",
    ".",
    ",",
    "\n",
    " ",
    "\"",
    "'",
    "\"\"\"",
    "#",
    "1",
    "-",
    "0x",
    "1e9",
    "nan",
    "true",
    "planes",
    "members",
    "services",
    "groups",
    "zones",
    "routes",
    "timing",
    "references",
    "listen",
    "controllers",
    "east",
    "west",
    "a",
    "id",
    "checks",
    "kind",
    "\"http\"",
    "\"1s\"",
    "endpoints",
    "\"h:1\"",
    "log",
    "name",
    "2026-11-24",
    "\u{e9}",
    "\t",
    "\\u0000",
];

#[test]
fn exec_directories_over_the_limit_are_rejected() {
    let node = |count: usize| {
        let dirs: Vec<String> = (0..count).map(|n| format!("\"/checks/{n}\"")).collect();
        let exec = format!("exec = [{}]\n", dirs.join(","));
        parse_node(
            Path::new("controller.toml"),
            &(exec + include_str!("../../../config/controller.toml")),
        )
    };
    assert_eq!(node(0).unwrap().exec, Vec::<std::path::PathBuf>::new());
    assert_eq!(node(16).unwrap().exec.len(), 16);
    let shown = node(17).unwrap_err().to_string();
    assert!(shown.contains("names 17 directories; the limit is 16"), "{shown}");
}

#[test]
fn device_program_needs_an_absolute_path() {
    let read = |lines: &str| {
        let text = include_str!("../../../config/controller.toml").to_owned()
            + "\n[devices.rack]\n"
            + lines;
        parse_node(Path::new("controller.toml"), &text).map_err(|faults| faults.to_string())
    };
    let own = read("program = [\"/usr/local/sbin/fence\", \"-v\"]\n").unwrap();
    assert_eq!(own.devices[&DeviceName::new("rack").unwrap()], ["/usr/local/sbin/fence", "-v"]);
    for (lines, expected) in [
        ("program = [\"fence\"]\n", "`fence` is not an absolute path"),
        ("", "`devices.rack.program`: has no program"),
        ("program = []\n", "has no program"),
    ] {
        let shown = read(lines).unwrap_err();
        assert!(shown.contains(expected), "{lines}: {shown}");
    }
}

fn agent(tables: &str) -> Result<AgentSettings, String> {
    let top = "name = 'a'\nplane = 'east'\ncontrollers = ['192.0.2.1:7400']\nca = 'c'\ntoken = 't'\ndata_dir = 'd'";
    let parsed = parse_agent(Path::new("/etc/agent.toml"), &format!("{top}\n{tables}"));
    parsed.map_err(|faults| faults.to_string())
}

#[test]
fn agent_has_a_database_by_an_engine_or_by_hooks() {
    let built_in = "[databases.orders]\ngroup = 'shop'\nengine = 'mysql'\nlogin.user = 'biplane'\n";
    let hooks = "[groups.cache]\nactivate = ['/a']\nfence = ['/f']\nstate = ['/s']\n";
    let settings = agent(&format!("{built_in}{hooks}follow = ['/f']")).unwrap();
    let (shop, cache) = (&settings.databases["shop"], &settings.databases["cache"]);
    assert_eq!(shop.engine.as_ref().map(|it| it.kind()), Some(EngineKind::Mysql));
    assert_eq!(
        (shop.name.as_str(), cache.name.as_str(), &cache.engine),
        ("orders", "cache", &None)
    );
    assert_eq!(settings.groups["shop"], Hooks::default());
    assert_eq!(settings.listen.unwrap().to_string(), "0.0.0.0:7470");
    for (text, expected) in [
        (hooks.to_owned(), "needs both `state` and `follow`"),
        (format!("{built_in}login.password = 'sesame'"), "must name a file"),
        (built_in.replace("mysql", "hooks"), "`databases.orders.state`: is missing"),
    ] {
        let shown = agent(&text).expect_err(expected);
        assert!(shown.contains(expected) && !shown.contains("sesame"), "{expected}: {shown}");
    }
}

#[test]
fn secret_directories_have_a_default_and_a_limit() {
    let node = |count: usize| {
        let dirs: Vec<String> = (0..count).map(|n| format!("\"/secrets/{n}\"")).collect();
        let secrets = format!("secrets = [{}]\n", dirs.join(","));
        parse_node(
            Path::new("controller.toml"),
            &(secrets + include_str!("../../../config/controller.toml")),
        )
    };
    assert_eq!(node(16).unwrap().secrets.len(), 16);
    let shown = node(17).unwrap_err().to_string();
    assert!(shown.contains("names 17 directories; the limit is 16"), "{shown}");
    let usual =
        parse_node(Path::new("controller.toml"), include_str!("../../../config/controller.toml"));
    assert_eq!(usual.unwrap().secrets, [Path::new("/etc/biplane/secrets")]);
}

#[test]
fn node_file_with_old_names_has_the_same_settings() {
    let text =
        include_str!("../../../config/controller.toml").replace("# peer_listen", "peer_listen");
    let old = text
        .replace("\ncontroller =", "\nmember =")
        .replace("\npeer_listen =", "\nmember_listen =");
    assert!(old.contains("\nmember =") && old.contains("\nmember_listen ="));
    let parsed = |text| format!("{:?}", parse_node(Path::new("controller.toml"), text).unwrap());
    assert_eq!(parsed(&old), parsed(&text));
}
