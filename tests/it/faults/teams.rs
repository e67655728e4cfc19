//! Several teams on one cluster: their pages, their commands and their limits.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use super::notices::{Receivers, alertmanager_with};
use crate::console::{run, token};
use crate::evidence::TestDir;
use crate::process::until;
use crate::world::{EAST, LIMIT, World};

const TEAMS: [&str; 8] = ["auth", "cart", "chat", "docs", "mail", "maps", "news", "pay"];

fn groups_of(team: &str) -> Vec<String> {
    (1..=5).map(|number| format!("{team}-{number}")).collect()
}

/// Adds groups, each with its further keys, to the cluster file. All check the servers of `web`.
pub(crate) fn with_groups(
    text: String,
    groups: impl IntoIterator<Item = (String, String)>,
) -> String {
    let endpoints = text.lines().find(|line| line.starts_with("endpoints")).unwrap().to_owned();
    let mut text = crate::console::cluster(text);
    for (name, keys) in groups {
        let _ = write!(
            text,
            "[services.{name}]\n{endpoints}\nchecks.port = {{ kind = 'tcp', timeout = '1s' }}\n\
             [groups.{name}]\nservices = ['{name}']\n{keys}\n\
             [zones.'world.test'.names.'{name}.world.test']\ngroup = '{name}'\n"
        );
    }
    text
}

/// An operator with a limited token.
struct Operator<'a> {
    world: &'a World,
    dir: PathBuf,
}

impl<'a> Operator<'a> {
    fn new(world: &'a World, name: &str, limits: &[&str]) -> Self {
        let dir = world.file(name);
        std::fs::create_dir(&dir).unwrap();
        for file in ["ca.crt", "client.toml"] {
            std::fs::copy(world.file(file), dir.join(file)).unwrap();
        }
        std::fs::write(dir.join("token"), token(world, name, &[&["operator"], limits].concat()))
            .unwrap();
        Self { world, dir }
    }

    /// Asserts the exit code of a command, and a part of its output. Returns the output.
    fn says(&self, command: &str, code: i32, part: &str) -> String {
        let words = command.split(' ').chain(["--dir", self.dir.to_str().unwrap()]);
        let (found, output) = self.world.biplane(&Vec::from_iter(words));
        assert!(found == Some(code) && output.contains(part), "{command}: {found:?}: {output}");
        output
    }
}

fn groups_on_west(world: &World) -> BTreeSet<String> {
    let status = until(LIMIT, || world.api().get("/v1/status"));
    let moved = status["groups"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| it["plane"] == "west" && it["team"].is_string());
    moved.map(|it| it["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "needs prometheus-alertmanager"]
fn lost_site_pages_each_team_once_and_each_approves_in_one_step() {
    let (dir, pagers) = (TestDir::new(), Receivers::start(|_, _| true));
    let mut routes =
        "route:\n  receiver: nobody\n  group_by: [team]\n  group_wait: 3s\n  routes:\n".to_owned();
    let mut receivers = "receivers:\n  - name: nobody\n".to_owned();
    for team in TEAMS {
        let _ = writeln!(
            routes,
            "    - {{ matchers: ['team={team}', 'severity=page'], receiver: {team} }}"
        );
        let _ = writeln!(
            receivers,
            "  - {{ name: {team}, webhook_configs: [{{ url: 'http://{}/{team}', send_resolved: false }}] }}",
            pagers.address
        );
    }
    let (_alertmanager, address) = alertmanager_with(dir.path(), &(routes + &receivers), "{}");
    let groups = TEAMS.into_iter().flat_map(|team| {
        groups_of(team).into_iter().map(move |it| (it, format!("team = '{team}'")))
    });
    let mut world = World::steady_of(|text| {
        with_groups(text, groups)
            + &format!("[notify.alertmanager]\nwebhook = 'http://{address}/api/v2/alerts'\n")
    });
    world.kill_node(0);
    world.kill_plane(EAST);

    let mut pages: BTreeMap<String, Vec<String>> = BTreeMap::new();
    while pages.len() < TEAMS.len() {
        let (path, page) = pagers
            .taken
            .recv_timeout(LIMIT + Duration::from_secs(60))
            .unwrap_or_else(|_| panic!("{pages:#?}"));
        let group = |alert: &Value| alert["labels"]["group"].as_str().unwrap().to_owned();
        let mut named: Vec<String> = page["alerts"].as_array().unwrap().iter().map(group).collect();
        named.sort();
        assert_eq!(pages.insert(path[1..].to_owned(), named), None, "a second page: {page:#}");
    }
    until(LIMIT, || {
        let text = crate::cluster::metrics::metrics(&world, 1);
        let member =
            format!(r#"biplane_group_team{{group="{}",team="pay"}} 1"#, groups_of("pay")[0]);
        let has_both = text.contains(&member)
            && text.contains(r#"biplane_team_alarms{team="pay",kind="ask"} 5"#);
        has_both.then_some(()).ok_or(text)
    });
    let mut moved = BTreeSet::new();
    for team in TEAMS {
        assert_eq!(pages[team], groups_of(team));
        let operator = Operator::new(&world, &format!("of-{team}"), &["--team", team]);
        if team != "pay" {
            operator.says(
                "approve --team pay",
                1,
                &format!("may act on the groups of team {team} only"),
            );
        }
        assert_eq!(
            operator.says(&format!("pending --team {team}"), 0, "").matches("open").count(),
            5
        );
        assert_eq!(
            operator.says(&format!("approve --team {team}"), 0, "").matches("is on west").count(),
            5
        );
        moved.extend(groups_of(team));
        assert_eq!(groups_on_west(&world), moved);
    }
    assert_eq!(Vec::from_iter(pagers.taken.try_iter()), [], "no team is paged again");
}

#[test]
fn token_of_a_team_covers_new_groups_and_nothing_of_others() {
    let groups = [
        ("bill", "team = 'money'"),
        ("receipt", "team = 'money'\nfollows = 'bill'"),
        ("card", "team = 'money'"),
        ("help", "team = 'docs'"),
        ("wiki", "team = 'docs'"),
        ("search", "follows = 'wiki'"),
    ];
    let more = "[rules.order]\nof = ['card']\ngate = ['bill']\n[rules.home]\nof = ['help', 'shop']\nat_least = 2\non = 'east'\n\
                [notify.money]\nwebhook = 'http://127.0.0.1:9/api/v2/alerts'\nteams = ['money']\n";
    let world = World::steady_of(|text| {
        with_groups(text, groups.map(|(name, keys)| (name.to_owned(), keys.to_owned()))) + more
    });
    let (money, docs) = (
        Operator::new(&world, "ann", &["--team", "money"]),
        Operator::new(&world, "bob", &["--team", "docs"]),
    );

    docs.says("switch wiki", 1, "group `search` follows `wiki`");
    docs.says("freeze wiki", 1, "group `search` follows `wiki`");
    docs.says("drill start wiki", 1, "group `search` follows `wiki`");
    docs.says("switch help --override home", 1, "the rule `home` also covers group `shop`");
    docs.says("drill start help --kind controllers", 1, "affects all groups");
    docs.says("notify test money", 1, "also serves group `bill`");
    run(&world, &["switch", "help", "--override", "home", "--with-approval"]);
    docs.says("approve help", 1, "the rule `home` also covers group `shop`");
    docs.says("freeze --team money", 1, "not done for bill, card, receipt");
    docs.says("status --team mony", 1, "did you mean `money`?");
    assert_eq!(groups_on_west(&world), BTreeSet::new());

    // `card` may move only after `bill`, and `receipt` follows by itself.
    money.says("switch --team money --to west", 0, "");
    assert_eq!(Vec::from_iter(groups_on_west(&world)), ["bill", "card", "receipt"]);
    assert!(!money.says("status --team money", 0, "receipt").contains("wiki"));

    let file = world.file("cluster.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("follows = 'wiki'", "follows = 'wiki'\nteam = 'docs'"))
        .unwrap();
    run(&world, &["config", "apply", file.to_str().unwrap()]);
    until(LIMIT, || {
        let versions = world
            .running_nodes()
            .map(|node| Ok(world.api_of(node).get("/v1/status")?["config_version"] == 2));
        versions
            .collect::<Result<Vec<bool>, String>>()?
            .iter()
            .all(|it| *it)
            .then_some(())
            .ok_or_else(String::new)
    });
    docs.says("freeze --team docs --for 1h", 0, "search");
    until(LIMIT, || {
        let (_, output) = world.biplane(&["ready", "search"]);
        output.contains("wiki, which it follows, is frozen").then_some(()).ok_or(output)
    });
    docs.says("switch wiki", 0, "wiki is on west");
}
