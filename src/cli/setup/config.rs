//! `biplane config`: checks files, and changes the configuration of a running cluster.

use std::io::{IsTerminal as _, stderr, stdin, stdout};
use std::path::PathBuf;

use biplane_api::client::{ApiError, ApiResponse};
use biplane_api::{ConfigBody, ConfigWish, ConfiguredBody};
use biplane_config::{ClusterText, Places, current_key, is_joined, keys_of, parse_cluster};
use biplane_kernel::controller::ConfigPlan;
use biplane_kernel::ledger::Change;
use clap::Subcommand;
use serde_json::Value;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::{self};
use crate::output::table::Table;
use crate::setup::config_endpoints::{self, Doubts};
use crate::setup::removals::{Subject, Unallowed, unallowed};
use crate::setup::submitted::Submitted;
use crate::setup::{config_check, toml_values};
use crate::{Context, block_on, eprint_line, output, print, print_exactly, print_json};

/// Commands on configurations.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Check files and show each error with its position. The name of a file tells its kind
    Check {
        /// cluster.toml, controller.toml, observer.toml, gateway.toml, agent.toml, driver.toml or client.toml. If the name
        /// begins like none of them, the contents tell the kind. A directory is a cluster file in parts, and one of its
        /// files is checked together with the others
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
        /// Also fail on warnings, such as a certificate with which the process would not start on this machine
        #[arg(long)]
        strict: bool,
    },
    /// Print the active configuration, or an earlier one
    Show {
        /// Version to print [default: the active one]
        #[arg(long, value_name = "N")]
        version: Option<u64>,
        /// List the stored configurations instead
        #[arg(long, conflicts_with = "version")]
        list: bool,
    },
    /// Show what a cluster file would change, without changing it
    Diff {
        /// The cluster file, or a directory of *.toml files
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        removals: RemovalArgs,
    },
    /// Activate a cluster file on all controllers. Groups stay on their planes, unless the command announces
    /// a failover or failback. At a terminal, a removal, a failover or a doubtful address needs a confirmation
    Apply(ApplyArgs),
}

/// Arguments of `config apply`.
#[derive(Clone, Debug, clap::Args)]
pub struct ApplyArgs {
    /// The cluster file, or a directory of *.toml files
    #[arg(value_name = "FILE", required_unless_present = "kept")]
    file: Option<PathBuf>,
    /// Activate the stored configuration with this version instead of a file
    #[arg(long, value_name = "N", conflicts_with = "file")]
    kept: Option<u64>,
    /// Show what would change, without changing it
    #[arg(long)]
    dry_run: bool,
    /// Fail if another version than this one is active
    #[arg(long, value_name = "N")]
    version: Option<u64>,
    /// Reason, stored with the configuration
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
    /// Confirm removals and doubtful changes in advance
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    removals: RemovalArgs,
}

/// The removals that `config diff` and `config apply` accept.
#[derive(Clone, Debug, clap::Args)]
pub struct RemovalArgs {
    /// Fail if anything would be removed, such as a group, a DNS name or a receiver, if the change
    /// would cause a failover, or if a changed address stops answering or was that of the other plane
    #[arg(long)]
    no_removals: bool,
    /// Like --no-removals, but allow the removal of NAME, such as a group with its services, routes and DNS names. A key,
    /// such as groups.shop.mode, allows the end of that safeguard. Repeat it for several; a name that is gone is ignored
    #[arg(long, value_name = "NAME")]
    allow_removal: Vec<String>,
}

pub(crate) fn run(command: ConfigCommand, context: &Context) -> Result<Exit, Failure> {
    match command {
        ConfigCommand::Check { files, strict } => config_check::run(&files, strict, context),
        ConfigCommand::Show { version, list } => show(version, list, context),
        ConfigCommand::Diff { file, removals } => {
            let args = ApplyArgs {
                file: Some(file),
                kept: None,
                dry_run: true,
                version: None,
                reason: String::new(),
                yes: false,
                removals,
            };
            apply(args, context)
        }
        ConfigCommand::Apply(args) => apply(args, context),
    }
}

fn show(version: Option<u64>, list: bool, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let body: ConfigBody = block_on(reach.show(&path_of(version)))?.map_err(not_kept)?;
    if context.shared.json {
        print_json(&body)?;
    } else if list {
        print(&listed(&body));
    } else {
        let number = body.version;
        let text = text_of(body)?;
        print_exactly(&text);
        // Give the hint only for the active version. With an earlier one, the suggested command
        // would always fail.
        if version.is_none() && is_joined(&text) {
            eprint_line(&format!(
                "biplane: configuration {number}, joined from a directory; make your changes there"
            ));
        } else if version.is_none() {
            eprint_line(&format!(
                "biplane: configuration {number}; apply your changes with `config apply --version {number}`"
            ));
        }
    }
    reach.shown()
}

fn path_of(version: Option<u64>) -> String {
    version.map_or_else(|| "/v1/config".to_owned(), |n| format!("/v1/config/{n}"))
}

async fn kept(reach: &Reach, version: Option<u64>) -> Result<ConfigBody, Failure> {
    reach.client.get_json(&path_of(version)).await.map_err(not_kept)
}

/// Replaces the API's advice for an unknown version, which names a URL, with a command.
fn not_kept(error: ApiError) -> Failure {
    if error.status() != Some(404) {
        return error.into();
    }
    let next = "`biplane config show --list` lists the stored versions".to_owned();
    Failure { next, ..error.into() }
}

/// Returns the configuration text, or an error if the cluster has not stored it yet.
pub(crate) fn text_of(body: ConfigBody) -> Result<String, Failure> {
    body.text.ok_or_else(|| {
        Failure::failed(
            format!("the cluster has not stored the text of configuration {} yet", body.version),
            "the leader stores it once its cluster.toml matches: check that every controller runs this version of \
             biplane, and check `biplane status` for a file that differs",
        )
    })
}

fn listed(body: &ConfigBody) -> String {
    let mut table = Table::new(&["VERSION", "ACTIVE", "BY", "WHEN", "REASON"]);
    for (number, origin) in &body.kept {
        let in_force = render::yes_no(*number == body.version);
        table.row([
            number.to_string(),
            in_force.to_owned(),
            origin.by.clone(),
            origin.at.to_string(),
            origin.reason.clone(),
        ]);
    }
    table.render()
}

fn apply(args: ApplyArgs, context: &Context) -> Result<Exit, Failure> {
    let own = args.file.as_deref().map(|it| Submitted::read(it, args.dry_run)).transpose()?;
    let reach = Reach::open(&context.shared)?;
    block_on(apply_to(own, args, context, &reach))?
}

async fn apply_to(
    own: Option<Submitted>,
    args: ApplyArgs,
    context: &Context,
    reach: &Reach,
) -> Result<Exit, Failure> {
    let stored;
    let source = match &own {
        Some(own) => &own.source,
        None => {
            stored = ClusterText::received("cluster.toml", text_of(kept(reach, args.kept).await?)?);
            &stored
        }
    };
    let (text, places) = (source.text().to_owned(), source.places());
    let active = kept(reach, None).await?;
    let base = args.version.unwrap_or(active.version);
    let mut request = ConfigWish { text, reason: args.reason, dry_run: true };
    let condition = base.to_string();
    let plan: ApiResponse<ConfigPlan> =
        reach.client.put_json_over("/v1/config", &request, &condition).await?;
    let mut plan = plan.body;
    plan.obstacle = plan.obstacle.map(|why| with_places(why, &plan.changes, &places));
    let json = context.shared.json;
    // If the configuration is already active, the final line is enough.
    let shown = args.dry_run || (!json && !plan.in_force);
    let beyond_teams = own.iter().flat_map(|it| &it.beyond_teams);
    let warnings: String =
        beyond_teams.clone().map(|it| paragraph(&format!("warning: {it}"))).collect();
    if json {
        plan.notes.extend(beyond_teams.cloned());
    }
    if shown {
        output(json, &plan, || planned(&plan, &places) + &warnings)?;
    } else if !warnings.is_empty() {
        eprint_line(warnings.trim_end());
    }
    let parsed = |text| parse_cluster("cluster.toml", text).ok().map(|checked| checked.cluster);
    let before = active.text.as_deref().and_then(parsed);
    let doubts = match before.as_ref().zip(parsed(source.text())) {
        Some((before, new)) => config_endpoints::doubts(before, &new, &places).await,
        None => Doubts::default(),
    };
    for doubt in doubts.faults.iter().chain(&doubts.dns_changes).chain(&doubts.untried) {
        eprint_line(paragraph(&format!("warning: {doubt}")).trim_end());
    }
    let removals = plan.removals.as_deref().unwrap_or_default();
    let RemovalArgs { no_removals, allow_removal } = args.removals;
    let flag = if no_removals { "--no-removals" } else { "--allow-removal" };
    let no_removals = no_removals || !allow_removal.is_empty();
    let refused = unallowed(removals, &allow_removal, before.as_ref());
    let subjects: Vec<Subject> = refused.removals.iter().filter_map(|it| Subject::of(it)).collect();
    let groups: Vec<&str> = subjects.iter().filter_map(Subject::group).collect();
    if let Some(failure) =
        own.as_ref().and_then(|it| it.refusal_to_remove(&groups, active.text.as_deref()))
    {
        return Err(failure);
    }
    if no_removals && !refused.removals.is_empty() {
        let listed = shown && plan.removals.as_ref() == Some(&refused.removals);
        return Err(refused_removals(flag, &refused, listed));
    }
    if no_removals && !doubts.faults.is_empty() {
        return Err(Failure::failed(
            format!("{flag} refuses a changed address that looks wrong"),
            format!("correct it, or leave out {flag} if it is right"),
        ));
    }
    if args.dry_run {
        return Ok(if plan.obstacle.is_none() { Exit::Done } else { Exit::Failed });
    }
    let risky = !refused.removals.is_empty() || doubts != Doubts::default();
    let attended = stdin().is_terminal() && stderr().is_terminal();
    if !attended && !args.yes && !refused.removals.is_empty() {
        let listed = shown && plan.removals.as_ref() == Some(&refused.removals);
        return Err(refused_removals(
            "without a terminal or --yes, this command",
            &refused,
            listed,
        ));
    }
    // Ask even if the plan names an obstacle, because that may pass before the real request.
    if risky && attended && !args.yes {
        if json || !stdout().is_terminal() {
            eprint_line(planned(&plan, &places).trim_end());
        }
        confirm().await?;
    }
    request.dry_run = false;
    let answer: ApiResponse<ConfiguredBody> =
        reach.client.put_json_over("/v1/config", &request, &condition).await.map_err(unsettled)?;
    output(json, &answer.body, || done(&answer.body, plan.in_force))?;
    crate::notify::warn_of_unusable_receivers(reach).await;
    Ok(Exit::Done)
}

/// Advice for a file that removes something by mistake.
const START_FROM_ACTIVE: &str =
    "if your copy is out of date, compare it with `biplane config show`";

/// Maximum number of values of `--allow-removal` that an error suggests.
const ARGUMENTS_SHOWN: usize = 10;

/// Returns the error of `--no-removals`. It names the removals unless the plan has `listed` them.
fn refused_removals(who: &str, refused: &Unallowed, listed: bool) -> Failure {
    let Unallowed { removals, arguments } = refused;
    let list = if listed {
        " what is listed above".to_owned()
    } else {
        format!(":\n{}", indented(removals).trim_end())
    };
    let shown = arguments.iter().take(ARGUMENTS_SHOWN).map(|it| format!("--allow-removal {it}"));
    let more = (arguments.len() > ARGUMENTS_SHOWN).then(|| "…".to_owned());
    let flags: String = shown.chain(more).map(|it| format!("\n    {it}")).collect();
    let next = if flags.is_empty() {
        START_FROM_ACTIVE.to_owned()
    } else {
        format!("{START_FROM_ACTIVE}.\n  If you mean it, add:{flags}")
    };
    Failure::failed(format!("{who} refuses a configuration that ends{list}"), next)
}

/// Maximum number of lines that are named beside the reason for refusing a configuration.
const PLACES_SHOWN: usize = 4;

/// Adds to the cluster's objection the files and lines of the changes whose names it mentions.
fn with_places(why: String, changes: &[Change], places: &Places<'_>) -> String {
    let words: Vec<&str> =
        why.split(|c: char| c.is_whitespace() || "`'(),:;".contains(c)).collect();
    let is_mentioned = |change: &&Change| {
        let keys = keys_of(&change.path).unwrap_or_default();
        let subjects = match keys.first().map(String::as_str) {
            Some("cluster") => return why.contains("cluster's name"),
            Some("planes" | "members") => &keys[..1],
            Some("zones") => keys.get(3..4).unwrap_or_default(),
            _ => keys.get(1..2).unwrap_or_default(),
        };
        subjects.iter().any(|subject| words.contains(&subject.as_str()))
    };
    let found = changes.iter().filter(is_mentioned).filter_map(|it| places.of_dotted(&it.path));
    let mut found: Vec<String> = found.take(PLACES_SHOWN).collect();
    found.sort();
    found.dedup();
    if found.is_empty() { why } else { format!("{why} (see {})", found.join(", ")) }
}

/// Asks the person at the terminal, and fails unless the answer is yes.
async fn confirm() -> Result<(), Failure> {
    eprint_line("Apply this configuration? Type yes to go on (--yes skips this question):");
    // Read on another thread, so that the runtime keeps serving the connection to the controller.
    let typed = tokio::task::spawn_blocking(|| stdin().lines().next()?.ok()).await;
    match typed.ok().flatten().map(|line| line.trim().to_lowercase()).as_deref() {
        Some("yes" | "y") => Ok(()),
        _ => Err(Failure::failed(
            "the configuration was not confirmed: nothing has changed",
            START_FROM_ACTIVE,
        )),
    }
}

/// Formats a sentence in lines that fit a terminal.
fn paragraph(text: &str) -> String {
    render::wrapped(&render::printable(text), "  ")
}

fn indented(lines: &[String]) -> String {
    // `wrapped` drops leading spaces, so underscores reserve the room for them.
    let item = |line: &String| render::wrapped(&format!("__{}", render::printable(line)), "    ");
    lines.iter().map(|line| item(line).replacen("__", "  ", 1)).collect()
}

fn unsettled(error: ApiError) -> Failure {
    let next = "`biplane config show --list` shows it; it is safe to repeat the command";
    Failure::in_doubt(error, "the configuration may or may not be active", next)
}

/// Formats the result of `config apply`. `before` is whether the configuration was already active.
fn done(body: &ConfiguredBody, before: bool) -> String {
    let ConfiguredBody { version, changed } = body;
    if !*changed || before {
        return format!("configuration {version} is already active: nothing has changed\n");
    }
    paragraph(&format!(
        "configuration {version} is active. Each controller that reads a single file writes it there, if it may and the \
         file was not edited"
    ))
}

fn planned(plan: &ConfigPlan, places: &Places<'_>) -> String {
    let mut text = String::new();
    if plan.in_force {
        text.push_str(&format!("this is configuration {}, which is active\n", plan.version));
    } else if plan.changes.is_empty() {
        text.push_str(&format!("no setting of configuration {} changes\n", plan.version));
    } else {
        text.push_str(&format!("changes to configuration {}:\n", plan.version));
    }
    for change in &plan.changes {
        let mut lines = lines(change);
        let place = change.is.as_ref().and_then(|_| places.of_dotted(&change.path));
        if let Some((first, place)) = lines.first_mut().zip(place) {
            first.push_str(&format!("  ({place})"));
        }
        for line in lines {
            text.push_str(&format!("  {}\n", render::printable(&line)));
        }
    }
    if plan.all > plan.changes.len() {
        text.push_str(&format!("  and {} more\n", plan.all - plan.changes.len()));
    }
    if let Some(removals) = plan.removals.as_ref().filter(|removals| !removals.is_empty()) {
        text.push_str(&format!("this ends:\n{}", indented(removals)));
    }
    for note in &plan.notes {
        text.push_str(&paragraph(&format!("note: {note}")));
    }
    let kinds =
        plan.changes.iter().filter_map(|change| Some((group_of_kind(&change.path)?, change)));
    for (group, change) in kinds {
        let exclusive = change.is.as_ref().is_some_and(|is| is == "exclusive");
        let means = if exclusive {
            "has no service until the wait for the other plane has ended and an agent has started the service"
        } else {
            "is no longer started by agents, and they stop it now: start it by other means, on both planes"
        };
        let place = places.of_dotted(&change.path).map(|it| format!("{it}: ")).unwrap_or_default();
        text.push_str(&paragraph(&format!(
            "warning: {place}{group} {means} (docs/guides/exclusive-groups.md)"
        )));
    }
    if let Some(obstacle) = &plan.obstacle {
        text.push_str(&paragraph(&format!("the cluster would refuse this now: {obstacle}")));
    }
    text
}

/// Returns the group name if `path` is `groups.NAME.kind`.
fn group_of_kind(path: &str) -> Option<&str> {
    path.strip_prefix("groups.")?.strip_suffix(".kind")
}

/// Formats a change in the syntax of the file. A new table is followed by its keys.
pub(crate) fn lines(change: &Change) -> Vec<String> {
    let Change { path, was, is, added, removed } = change;
    // The API uses the old names of renamed keys.
    let keys: Vec<&str> = path.split('.').collect();
    let path: Vec<&str> = (1..=keys.len()).map(|depth| current_key(&keys[..depth])).collect();
    let path = path.join(".");
    let one = |line: String| vec![line];
    match (was, is) {
        _ if !added.is_empty() || !removed.is_empty() => {
            let gone = removed.iter().map(|value| format!("- {}", toml_values::value(value)));
            let new = added.iter().map(|value| format!("+ {}", toml_values::value(value)));
            let elements: Vec<String> = gone.chain(new).collect();
            one(format!("~ {path}: {}", elements.join(", ")))
        }
        (Some(was), Some(is)) => {
            one(format!("~ {path}: {} → {}", toml_values::value(was), toml_values::value(is)))
        }
        (None, Some(Value::Object(table))) => {
            let renamed = |(key, value): (&String, &Value)| {
                (current_key(&[&keys[..], &[key]].concat()).to_owned(), value.clone())
            };
            let table = table.iter().map(renamed).collect();
            let keys = toml_values::lines(&table).into_iter().map(|line| format!("    {line}"));
            std::iter::once(format!("+ {path}")).chain(keys).collect()
        }
        (None, Some(is)) => one(format!("+ {path}: {}", toml_values::value(is))),
        (Some(Value::Object(_)), None) => one(format!("- {path}")),
        (Some(was), None) => one(format!("- {path}: {}", toml_values::value(was))),
        (None, None) => one(format!("~ {path}: same values in another order")),
    }
}

#[cfg(test)]
mod tests {
    use biplane_api::{Problem, ProblemKind};
    use serde_json::json;

    use super::*;

    fn change(path: &str, was: Option<Value>, is: Option<Value>) -> Change {
        Change { path: path.to_owned(), was, is, ..Change::default() }
    }

    fn planned(plan: &ConfigPlan) -> String {
        super::planned(plan, &ClusterText::received("cluster.toml", String::new()).places())
    }

    fn plan(changes: Vec<Change>) -> ConfigPlan {
        let all = changes.len();
        let (removals, notes) = (None, Vec::new());
        ConfigPlan { version: 3, changes, all, removals, notes, in_force: false, obstacle: None }
    }

    #[test]
    fn removals_are_listed_once_and_messages_fit_a_terminal() {
        let long = vec!["a long sentence ".repeat(12) + "about shop"];
        let notes = long.clone();
        let plan = ConfigPlan { removals: Some(long.clone()), notes, ..plan(Vec::new()) };
        let [listed, unlisted] = [true, false].map(|it| {
            refused_removals("--no-removals", &unallowed(&long, &[], None), it).render(false)
        });
        assert!(!listed.contains("shop") && unlisted.contains("ends:\n  a long"), "{unlisted}");
        let applied = done(&ConfiguredBody { version: 3, changed: true }, false);
        for text in [planned(&plan), listed, unlisted, applied] {
            assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        }
    }

    #[test]
    fn unknown_version_points_to_the_list_of_stored_ones() {
        let problem = Problem::new(ProblemKind::NotFound, "none", "GET /v1/config lists them all");
        let failure = not_kept(ApiError::Problem(Box::new(problem)));
        assert!(failure.next.starts_with("`biplane config show --list`"), "{failure}");
    }

    #[test]
    fn plan_lists_each_change_in_file_syntax() {
        let home = |was, is| change("groups.shop.home", was, is);
        let services = Change {
            added: vec![json!("pay")],
            removed: vec![json!("cart")],
            ..change(
                "groups.shop.services",
                Some(json!(["web", "cart"])),
                Some(json!(["web", "pay"])),
            )
        };
        let blog = json!({ "home": "west", "budget": { "switches": 3, "window": "1h" } });
        let reported = ConfigPlan {
            all: 11,
            obstacle: Some("not now".to_owned()),
            ..plan(vec![
                home(Some(json!("east")), Some(json!("west"))),
                home(None, Some(json!("west"))),
                home(Some(json!("east")), None),
                services,
                change("groups.blog", None, Some(blog.clone())),
                change("groups.old", Some(blog), None),
                change("timing.tick", Some(json!("50ms")), Some(json!("1s"))),
                change("services.x.checks.y.args", Some(json!(["-v"])), Some(json!([]))),
                change("planes", None, None),
            ])
        };
        let expected = [
            "changes to configuration 3:",
            "  ~ groups.shop.preferred_plane: \"east\" → \"west\"",
            "  + groups.shop.preferred_plane: \"west\"",
            "  - groups.shop.preferred_plane: \"east\"",
            "  ~ groups.shop.services: - \"cart\", + \"pay\"",
            "  + groups.blog",
            "      budget = { switches = 3, window = \"1h\" }",
            "      preferred_plane = \"west\"",
            "  - groups.old",
            "  ~ timing.tick: \"50ms\" → \"1s\"",
            "  ~ services.x.checks.y.args: [\"-v\"] → []",
            "  ~ planes: same values in another order",
            "  and 2 more",
            "the cluster would refuse this now: not now",
            "",
        ];
        assert_eq!(planned(&reported), expected.join("\n"));
        assert_eq!(planned(&plan(Vec::new())), "no setting of configuration 3 changes\n");
    }

    #[test]
    fn already_active_configuration_is_reported_as_unchanged() {
        let same = ConfigPlan { in_force: true, ..plan(Vec::new()) };
        assert_eq!(planned(&same), "this is configuration 3, which is active\n");
        let words = |changed, before| done(&ConfiguredBody { version: 3, changed }, before);
        assert!(words(true, false).starts_with("configuration 3 is active. Each controller"));
        for (changed, before) in [(false, true), (true, true), (false, false)] {
            let output = words(changed, before);
            assert!(
                output.starts_with("configuration 3 is already active: nothing has changed"),
                "{output}"
            );
        }
    }
}
