//! Tests a configuration that is kept in a directory, without a cluster.

use std::os::unix::fs::symlink;
use std::process::Command;

use biplane_config::parse_cluster;

use crate::evidence::TestDir;

const HEAD: &str = r#"cluster = "test"
planes.east.site = "east"
planes.west.site = "west"
controllers.a = { id = 1, site = "east", peer = "127.0.0.1:1", api = "127.0.0.1:2", dns = "127.0.0.1:3" }
[zones."x.test"]
name_servers."ns.example" = []
"#;

/// Returns the file of a team with one group, in five lines.
fn team(name: &str) -> String {
    format!(
        "[services.{name}]\nendpoints = {{ east = \"192.0.2.1:80\", west = \"192.0.2.2:80\" }}\n\
         checks.port.kind = \"tcp\"\n[groups.{name}]\nservices = [\"{name}\"]\n"
    )
}

struct Teams(TestDir);

impl Teams {
    /// Creates the directory `teams`, with the head `main.toml` and the teams `pay` and `shop`.
    fn new() -> Self {
        let this = Self(TestDir::new());
        std::fs::create_dir(this.0.path().join("teams")).unwrap();
        this.write("main.toml", HEAD);
        ["pay", "shop"].into_iter().for_each(|it| this.write(&format!("{it}.toml"), team(it)));
        this
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) {
        std::fs::write(self.0.path().join("teams").join(name), text).unwrap();
    }

    /// Runs a command, asserts its exit code and that it prints `parts`, and returns its output.
    #[track_caller]
    fn run(&self, args: &str, code: i32, parts: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_biplane"));
        let ended = command.current_dir(self.0.path()).args(args.split(' ')).output().unwrap();
        let output = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
        assert_eq!(ended.status.code(), Some(code), "{output}");
        parts.iter().for_each(|part| assert!(output.contains(part), "no {part:?} in\n{output}"));
        output
    }

    /// Returns the text that a cluster would store.
    fn joined(&self) -> String {
        self.run("init new --cluster-file teams", 0, &[]);
        let text = std::fs::read_to_string(self.0.path().join("new/cluster.toml")).unwrap();
        std::fs::remove_dir_all(self.0.path().join("new")).unwrap();
        text
    }
}

#[test]
fn every_way_to_write_a_team_gives_the_settings_of_one_file() {
    let service = r#"{ endpoints = { east = "192.0.2.1:80", west = "192.0.2.2:80" }, checks.port.kind = "tcp" }"#;
    let forms = |it: &str| {
        let (name, group) = (format!("\"{it}.x.test\""), format!("group = \"{it}\""));
        let plain = format!("{}[zones.\"x.test\".names.{name}]\n{group}\n", team(it));
        [
            plain.clone(),
            format!("\u{feff}{}", plain.replace('\n', "\r\n").trim_end()),
            format!(
                "services.{it} = {service}\ngroups.{it}.services = [\n'{it}',\n]\nzones.'x.test'.names.{name}.{group}"
            ),
            format!(
                "[services] # ours\n  {it} = {service}\n[ groups ]\n{it}.services = [ # [x]\n\"\"\"\n{it}\"\"\"]\n\
                 [zones.\"x.test\".names]\n# a name\n{name} = {{ {group} }}\n"
            ),
        ]
    };
    let settings = |text: &str| {
        let mut cluster = parse_cluster("joined", text).unwrap().cluster;
        cluster.zones.values_mut().for_each(|zone| zone.names.sort_by_key(|it| it.name.clone()));
        cluster
    };
    let wanted = settings(&format!("{HEAD}{}{}", forms("pay")[0], forms("shop")[0]));
    let teams = Teams::new();
    for (at, pay) in forms("pay").iter().enumerate() {
        for shop in &forms("shop")[at..] {
            teams.write("pay.toml", pay);
            teams.write("shop.toml", shop);
            let joined = teams.joined();
            assert_eq!(settings(&joined), wanted, "{joined}");
        }
    }
    teams.write("pay.toml", forms("pay")[3].replace("{ group = \"pay\"", "{ group = \"pai\""));
    teams.run("config check teams", 1, &["teams/pay.toml:9:26: ", " 9 | \"pay.x.test\" = { group"]);
}

#[test]
fn errors_and_warnings_name_their_file_and_line() {
    let teams = Teams::new();
    let route = "[routes.r]\ngroup = \"pay\"\nupstream = { east = \"192.0.2.9:80\", west = \"192.0.2.2:80\" }";
    teams.write("pay.toml", team("pay") + route);
    let warning = "warning: teams/pay.toml:6: routes.r sends users";
    teams.run("config check teams", 0, &[warning, "automation is off"]);
    teams.run("config check teams/pay.toml --strict", 1, &[warning]);
    teams.run("config check teams/shop.toml --strict", 0, &[]);

    let database =
        "engine = \"mysql\"\nendpoints = { east = \"192.0.2.1:1\", west = \"192.0.2.2:1\" }";
    teams.write("db.toml", format!("[databases.db]\n{database}\nmax_loss = \"10s\""));
    teams.run("config check teams/db.toml", 0, &["note: teams/db.toml:1: groups.db: "]);

    teams.write("shop.toml", team("shop") + "mode = \"on\"\n");
    teams.run(
        "config check teams",
        1,
        &["teams/shop.toml:6:8: `groups.shop.mode`", "teams: 1 error"],
    );
    teams.run("config check teams --json", 1, &["\"file\": \"teams/shop.toml\"", "\"line\": 6"]);
    teams.write("shop.toml", "[observers.o]\nid = 1\nsite = \"third\"");
    teams.run("config check teams", 1, &["teams/shop.toml:2:6: ", "too (teams/main.toml:4)"]);
}

#[test]
fn table_in_two_files_is_an_error_of_both() {
    let teams = Teams::new();
    for (more, other, line) in [
        ("[groups.pay]\nmode = \"auto\"", "pay", 4),
        ("[groups.pay.hooks]\nbefore = [\"/bin/true\"]", "pay", 4),
        ("[zones.\"x.test\".cut_off]\nservfail = \"1m\"", "main", 6),
    ] {
        teams.write("shop.toml", team("shop") + more);
        let there = format!("is defined in teams/{other}.toml:{line} too");
        teams.run("config check teams", 1, &["teams/shop.toml:6:", &there]);
        teams.run("config check teams/shop.toml", 1, &[&there]);
    }
    teams.write("shop.toml", "groups = { shop.services = [\"pay\"] }");
    teams.run("config check teams/pay.toml", 1, &["is one value in teams/shop.toml:1"]);
}

#[test]
fn team_is_blamed_for_its_own_mistakes_only() {
    let teams = Teams::new();
    let pay = team("pay") + "[routes.r]\ngroup = \"shop\"\n";
    for broken in [&b"mode = \"on\""[..], b"mode = [", b"mode = auto", b"[groups.shop]"] {
        teams.write("shop.toml", [team("shop").as_bytes(), broken].concat());
        teams.write("pay.toml", &pay);
        teams.run("config check teams/pay.toml --strict", 0, &["errors in shop.toml"]);
        teams.run("config check teams/shop.toml", 1, &["teams/shop.toml:6:"]);
        teams.write("pay.toml", pay.replace("\"tcp\"", "\"tpc\""));
        teams.run("config check teams/pay.toml", 1, &["teams/pay.toml:3:", "1 error"]);
    }
    // The error is in the later file, but the earlier one has caused it.
    teams.write("shop.toml", team("shop"));
    teams.write("pay.toml", team("pay").replace("[\"pay\"]", "[\"pay\", \"shop\"]"));
    teams.run("config check teams/pay.toml", 1, &["teams/shop.toml:5:"]);
    teams.write("pay.toml", team("pay"));
    teams.write("shop.toml", format!("cluster = \"mine\"\n{}", team("shop")));
    teams.run("config check teams/pay.toml", 0, &["errors in shop.toml"]);
    teams.write("shop.toml", team("shop"));
    teams.write("clients.toml", team("clients").replace("[groups.", "[group."));
    teams.run("config check teams/clients.toml", 1, &["did you mean `groups`?"]);
    teams.run("config check teams/main.toml", 0, &["valid alone, but"]);
    teams.write("clients.toml", team("clients"));
    teams.run("config check teams/clients.toml", 0, &["teams/clients.toml: ok"]);
    teams.run("config apply teams/pay.toml", 1, &["only a part", "config apply teams`"]);
}

#[test]
fn links_are_followed_and_no_file_is_silently_left_out() {
    let teams = Teams::new();
    let dir = teams.0.path().join("teams");
    std::fs::create_dir(dir.join("..data")).unwrap();
    teams.write("..data/blog.toml", team("blog"));
    symlink("..data/blog.toml", dir.join("blog.toml")).unwrap();
    [".hidden.toml", "pay.toml~", "README.md"].into_iter().for_each(|it| teams.write(it, "["));
    teams.write("empty.toml", "");
    assert_eq!(parse_cluster("joined", &teams.joined()).unwrap().cluster.groups.len(), 3);

    std::fs::remove_dir_all(dir.join("..data")).unwrap();
    teams.run("config check teams", 1, &["teams/blog.toml: No such file"]);
    teams.run("config check teams/pay.toml", 0, &["errors in blog.toml"]);
    teams.run("config check .", 1, &["has no *.toml file"]);
    (0..1_000).for_each(|it| teams.write(&format!("{it}.toml"), ""));
    teams.run("config check teams", 1, &["more than 1000"]);
}

#[test]
fn file_that_reaches_beyond_its_team_is_valid_but_fails_a_strict_check() {
    let teams = Teams::new();
    teams.write("pay.toml", team("pay") + "team = \"pay\"\n");
    let freeze = "[freezes.launch]\nat = \"0 9 * * 1\"\nlasts = \"2h\"\n";
    for (table, warning) in [
        (freeze.to_owned(), "`freezes.launch` freezes all groups"),
        (
            format!("{freeze}groups = [\"pay\"]\n"),
            "`freezes.launch` freezes group `pay` of team pay",
        ),
        (
            "[notify.chat]\nwebhook = \"https://chat.test/\"\n".to_owned(),
            "`notify.chat` gets the alarms of all",
        ),
        (
            "[[site_drills]]\nkind = \"site\"\nat = \"0 9 * * 1\"\n".to_owned(),
            "`site_drills` is a setting of the whole",
        ),
        ("[goals]\nrecover = \"10m\"\n".to_owned(), "`goals` is a setting of the whole"),
    ] {
        teams.write("shop.toml", team("shop") + "team = \"web\"\n" + &table);
        let warning = format!("teams/shop.toml:7: {warning}");
        let is_warned =
            |output: String| Vec::from_iter(output.split_whitespace()).join(" ").contains(&warning);
        assert!(is_warned(teams.run("config check teams", 0, &[])), "{warning}");
        assert!(is_warned(teams.run("config check teams/shop.toml --strict", 1, &[])), "{warning}");
        teams.run("config check teams/pay.toml --strict", 0, &[]);
    }
    teams.write("shop.toml", team("shop") + "team = \"web\"\n" + freeze + "groups = [\"shop\"]\n");
    teams.run("config check teams/shop.toml --strict", 0, &[]);
    teams.write("more.toml", freeze.replace("launch", "both") + "groups = [\"pay\", \"shop\"]\n");
    teams.run("config check teams/more.toml --strict", 1, &["`freezes.both`"]);
    teams
        .write("more.toml", team("blog") + "team = \"web\"\n" + &team("cart") + "team = \"pay\"\n");
    teams.run("config check teams/more.toml --strict", 1, &["teams/more.toml:"]);
}

#[test]
fn check_names_the_files_that_it_read_and_the_cause_for_one_that_it_skipped() {
    let teams = Teams::new();
    std::fs::create_dir(teams.0.path().join("teams/old")).unwrap();
    for name in ["Wiki.TOML", "mail.toml.txt", "old/blog.toml"] {
        teams.write(name, team("wiki"));
    }
    teams.write("new.toml", "");
    let notes = [
        "read main.toml, new.toml (empty), pay.toml, shop.toml",
        "skipped Wiki.TOML",
        "skipped mail.toml.txt",
        "skipped old",
    ];
    teams.run("config check teams", 0, &notes);
    teams.run("config check teams/Wiki.TOML", 1, &["is skipped, because its name"]);
    teams.run("config check teams/old/blog.toml", 1, &["is in a subdirectory"]);
    teams.write("client.toml", "controllers = [\"127.0.0.1:2\"]\n");
    for command in ["check", "diff"] {
        teams.run(&format!("config {command} teams/pay.toml"), 1, &["client.toml"]);
    }
}

#[test]
fn files_that_are_not_yet_installed_get_advice_that_fits() {
    let here = Teams::new();
    let hosts = "a=192.0.2.10,b=198.51.100.10,c=203.0.113.10";
    here.run(&format!("init prod --public-site www.example.com --controllers {hosts}"), 0, &[]);
    here.run("config check prod", 1, &["client.toml", "prod/*.toml"]);
    let output = here.run("config check prod/a/controller.toml", 0, &["does not exist"]);
    assert!(!output.contains("lost") && !output.contains("not valid"), "{output}");
}
