//! The command-line interface. Each subcommand has its own
//! module.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::float_arithmetic,
    reason = "commands print their output and wait on real clocks"
)]

mod audit;
mod backtest;
mod backup;
mod certificate;
mod client;
mod console;
mod database;
pub mod demo;
pub mod exit;
mod files;
mod help;
mod hosts;
pub mod inspect;
mod login;
mod man_pages;
mod mcp;
mod member;
#[cfg(any(feature = "mutants", debug_assertions))]
mod mutant;
mod notify;
pub mod operate;
mod output;
mod replay;
mod report;
mod restore;
mod serve;
pub mod setup;
pub mod simulate;
mod team;
mod token;
mod typed;
mod upgrade;

use std::ffi::OsString;
use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use biplane_model::legible;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use exit::{Exit, Failure};
use futures_util::future::{FutureExt as _, LocalBoxFuture};
use output::terminal::Terminal;
use serde::Serialize;

/// The whole command line.
#[derive(Debug, Parser)]
#[command(name = "biplane", version, about, max_term_width = 100)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub shared: GlobalOptions,
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// Options of every command.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct GlobalOptions {
    /// Print JSON instead of text
    #[arg(long, global = true)]
    pub json: bool,
    /// Directory with client.toml, the token and the CA certificate [default: $BIPLANE_DIR, then ~/.config/biplane]
    #[arg(long, global = true, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Exit when the parent process, which has this PID, exits
    #[arg(long, global = true, hide = true, value_name = "PID")]
    pub parent: Option<i32>,
}

/// All commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a demo cluster on this machine and fail one plane
    Demo(demo::DemoArgs),
    /// Turn three hosts into a cluster, over SSH
    Setup(Box<hosts::setup::SetupArgs>),
    /// Make the hosts match the cluster's directory and this program
    Apply(hosts::apply::ApplyArgs),
    /// Replace a host that `setup` has installed
    #[command(subcommand)]
    Host(hosts::HostCommand),
    /// Create the configuration, keys and first token of a new cluster
    Init(setup::new_cluster::InitArgs),
    /// Run a controller. Or list, replace and move controllers
    // The systemd units of 0.4.0 start `biplane node`.
    #[command(name = "controller", alias = "node")]
    Node(serve::node::NodeArgs),
    /// Run a standalone observer, which checks planes and votes
    Observer(serve::observer::ObserverArgs),
    /// Run a proxy to the active plane. Or remove one that is gone
    Gateway(serve::gateway::GatewayArgs),
    /// Run the agent of an exclusive group. Or remove one that is gone
    Agent(serve::agent::AgentArgs),
    /// Run a driver: it updates your DNS servers, proxies and routers
    Driver(serve::driver::DriverArgs),
    /// Check configuration files; show and change the active one
    #[command(subcommand)]
    Config(setup::config::ConfigCommand),
    /// Show what is wrong, what users get, and what to do
    Status(inspect::status::StatusArgs),
    /// Log in at your identity provider, instead of using a token
    Login,
    /// Remove the login that `biplane login` stored
    Logout(login::LogoutArgs),
    /// Print a link that logs you in to the web console, once
    Console,
    /// Serve an AI assistant over MCP, on standard input and output
    Mcp,
    /// Switch a group to the other plane, and wait for the result
    #[command(alias = "failover")]
    Switch(operate::switch::SwitchArgs),
    /// List switchovers, or retry, skip, abort, pause or resume one
    #[command(subcommand)]
    Switchover(operate::switchover::SwitchoverCommand),
    /// Check, maintain, restart, rebuild or rejoin a database
    #[command(subcommand)]
    Database(database::DatabaseCommand),
    /// Bring back earlier files, or move files into their volume
    #[command(subcommand)]
    Files(files::FilesCommand),
    /// Run a failover drill to the other plane and back
    #[command(subcommand)]
    Drill(operate::drill::DrillCommand),
    /// Shift traffic in steps; roll back if the other plane does worse
    #[command(subcommand)]
    Shift(operate::shift::ShiftCommand),
    /// Create, list and revoke API tokens
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Issue, list and renew certificates, or replace the CA
    Certificate(certificate::CertificateArgs),
    /// List pending approval requests
    Pending(operate::approvals::PendingArgs),
    /// Approve a request; a failover starts if health checks still agree
    Approve(operate::approvals::ApproveArgs),
    /// Deny a pending request: the group stays where it is
    Deny(operate::approvals::DenyArgs),
    /// List open alarms
    Alarms(operate::approvals::AlarmsArgs),
    /// Acknowledge alarms
    Ack(operate::approvals::AckArgs),
    /// Test the receivers of alarms
    #[command(subcommand)]
    Notify(notify::NotifyCommand),
    /// Suspend automatic switchovers of a group; manual ones still work
    Freeze(operate::freeze::FreezeArgs),
    /// Resume automatic switchovers of a group
    #[command(alias = "unfreeze")]
    Thaw(operate::freeze::ThawArgs),
    /// Exclude a plane as a switchover target; groups on it stay
    #[command(name = "exclude")]
    Drain(operate::freeze::DrainArgs),
    /// Allow a plane as a switchover target again
    #[command(name = "include")]
    Undrain(operate::freeze::UndrainArgs),
    /// Switch every group away from a plane, and exclude it as a target
    Evacuate(operate::evacuate::EvacuateArgs),
    /// Prepare a reboot: empty a site, so that its absence pages no one
    Work(operate::work::WorkArgs),
    /// Show whether groups could fail over now, and what to do if not
    Ready(inspect::ready::ReadyArgs),
    /// Explain why a group switched or did not
    Explain(inspect::explain::ExplainArgs),
    /// Show which plane is slower or fails more than usual, and why
    Compare(inspect::compare::CompareArgs),
    /// Show what groups need, and what the loss of a site would break
    Dependencies(inspect::dependencies::DependenciesArgs),
    /// Write an incident report, with user impact and recovery times
    Report(report::ReportArgs),
    /// Show cluster events, or follow them
    Events(inspect::events::EventsArgs),
    /// Export and verify the audit log
    #[command(subcommand)]
    Audit(audit::AuditCommand),
    /// Save the state of the cluster to a file, or check such a file
    Backup(backup::BackupArgs),
    /// Create a new cluster from a backup, without moving traffic
    Restore(restore::RestoreArgs),
    /// Create a new cluster from what is left after a majority is lost
    Recover(restore::RecoverArgs),
    /// Check a cluster before each step of an upgrade, and finish it
    #[command(subcommand)]
    Upgrade(upgrade::UpgradeCommand),
    /// Run failure scenarios in the simulator
    Simulate(simulate::SimulateArgs),
    /// Replay a controller's journal, or try another policy on it
    Replay(replay::ReplayArgs),
    /// Run the detection over your history, from a file or Prometheus
    Backtest(Box<backtest::BacktestArgs>),
    /// Generate shell completions
    Completions(man_pages::CompletionsArgs),
    /// Generate man pages, one for each command
    Man(man_pages::ManArgs),
    /// One plane of the demo: services that can be made to fail
    #[command(hide = true)]
    DemoPlane(demo::plane::PlaneArgs),
    /// Runs a program of the demo, and ends all its processes when standard input closes
    #[command(hide = true)]
    DemoTether(demo::tether::TetherArgs),
}

/// The input of a command other than its own arguments.
#[derive(Clone, Debug)]
pub struct Context {
    /// The options that all commands accept.
    pub shared: GlobalOptions,
}

/// Runs the program: parses the command line, runs the command and reports a failure.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    install_panic_hook();
    let cli = match parse(args) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() => {
            // clap does not wrap its errors.
            eprint_line(error.to_string().trim_end());
            return Exit::Usage.into();
        }
        Err(help_or_version) => {
            // A closed pipe is ignored.
            let _ = help_or_version.print();
            return Exit::Done.into();
        }
    };
    let Cli { shared, command } = cli;
    let json = shared.json;
    let act = || {
        #[cfg(any(feature = "mutants", debug_assertions))]
        mutant::plant_from_environment()?;
        serve::parent::bind(shared.parent)?;
        run(command, &Context { shared })
    };
    // After a panic only the exit code is needed, so unwind safety does not matter. The panic hook
    // has printed the panic or, in the simulator, recorded it.
    match std::panic::catch_unwind(std::panic::AssertUnwindSafe(act)) {
        Ok(Ok(exit)) => report_stdout_error(exit, json).into(),
        Ok(Err(failure)) => {
            print_failure(&failure, json);
            failure.exit.into()
        }
        Err(_) => {
            let place = biplane_sim::trace::last_panic();
            if !place.is_empty() {
                eprint_line(&format!(
                    "biplane: internal error at {place}\n  next: report this line and the command that you ran"
                ));
            }
            Exit::Bug.into()
        }
    }
}

/// Commands that do not contact a cluster. They accept `--dir` like all commands, but their help
/// omits it. (`init`, `setup` and `man` have their own directory argument.)
const WITHOUT_A_CLUSTER: &[&[&str]] = &[
    &["demo"],
    &["observer"],
    &["driver"],
    &["config", "check"],
    &["database", "check"],
    &["certificate", "renew"],
    &["audit", "verify"],
    &["restore"],
    &["recover"],
    &["simulate"],
    &["replay"],
    &["backtest"],
    &["completions"],
];

/// Returns the clap definition, used for parsing and for the generated documentation.
pub fn command_line() -> clap::Command {
    help::with_sections(without_dir(Cli::command(), &[]))
}

/// Hides `--dir` in the help of every subcommand below `path` that does not use it.
fn without_dir(command: clap::Command, path: &[String]) -> clap::Command {
    command.mut_subcommands(|inner| {
        let path = [path, &[inner.get_name().to_owned()]].concat();
        let inner = without_dir(inner, &path);
        if !WITHOUT_A_CLUSTER.iter().any(|words| *words == path) {
            return inner;
        }
        // Overrides the global `--dir` argument.
        let dir = clap::Arg::new("dir").long("dir").value_name("DIR").hide(true).global(true);
        inner.arg(dir.value_parser(clap::value_parser!(PathBuf)))
    })
}

fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let command = || command_line().after_help(exit::exit_help());
    let args: Vec<OsString> = args.into_iter().collect();
    let matches = command().try_get_matches_from(&args).or_else(|error| {
        let args = certificate::with_name_last(&args);
        args.and_then(|args| command().try_get_matches_from(args).ok()).ok_or(error)
    });
    Cli::from_arg_matches(&matches.map_err(|error| help::with_tip(error, &args))?)
}

fn run(command: Command, context: &Context) -> Result<Exit, Failure> {
    match command {
        Command::Demo(args) => demo::run(args, context),
        Command::Setup(args) => hosts::setup::run(&args, context),
        Command::Apply(args) => hosts::apply::run(args, context),
        Command::Host(command) => hosts::run(&command, context),
        Command::Init(args) => setup::new_cluster::run(args, context),
        Command::Node(args) => serve::node::run(args, context),
        Command::Observer(args) => serve::observer::run(&args),
        Command::Gateway(args) => serve::gateway::run(&args, context),
        Command::Agent(args) => serve::agent::run(args, context),
        Command::Driver(args) => serve::driver::run(&args, context),
        Command::Config(command) => setup::config::run(command, context),
        Command::Status(args) => inspect::status::run(&args, context),
        Command::Login => login::login(context),
        Command::Logout(args) => login::logout(&args, context),
        Command::Console => console::run(context),
        Command::Mcp => mcp::run(context),
        Command::Switch(args) => operate::switch::run(args, context),
        Command::Switchover(command) => operate::switchover::run(command, context),
        Command::Database(command) => database::run(command, context),
        Command::Files(command) => files::run(&command, context),
        Command::Drill(command) => operate::drill::run(command, context),
        Command::Shift(command) => operate::shift::run(command, context),
        Command::Token(command) => token::run(command, context),
        Command::Certificate(args) => certificate::run(&args, context),
        Command::Pending(args) => operate::approvals::pending(&args, context),
        Command::Approve(args) => operate::approvals::approve(&args, context),
        Command::Deny(args) => operate::approvals::deny(&args, context),
        Command::Alarms(args) => operate::approvals::alarms(&args, context),
        Command::Ack(args) => operate::approvals::acknowledge(&args, context),
        Command::Notify(command) => notify::run(command, context),
        Command::Freeze(args) => operate::freeze::freeze(args, context),
        Command::Thaw(args) => operate::freeze::thaw(args, context),
        Command::Drain(args) => operate::freeze::drain(args, context),
        Command::Undrain(args) => operate::freeze::undrain(args, context),
        Command::Work(args) => operate::work::run(args, context),
        Command::Evacuate(args) => operate::evacuate::run(args, context),
        Command::Explain(args) => inspect::explain::run(&args, context),
        Command::Ready(args) => inspect::ready::run(&args, context),
        Command::Dependencies(args) => inspect::dependencies::run(&args, context),
        Command::Compare(args) => inspect::compare::run(&args, context),
        Command::Report(args) => report::run(args, context),
        Command::Events(args) => inspect::events::run(&args, context),
        Command::Audit(command) => audit::run(command, context),
        Command::Backup(args) => backup::run(&args, context),
        Command::Restore(args) => restore::run(&args, context),
        Command::Recover(args) => restore::recover(&args, context),
        Command::Upgrade(command) => upgrade::run(command, context),
        Command::Simulate(args) => simulate::run(&args, context),
        Command::Replay(args) => replay::run(&args, context),
        Command::Backtest(args) => backtest::run(&args, context),
        Command::Completions(args) => man_pages::completions(&args),
        Command::Man(args) => man_pages::man(&args),
        Command::DemoPlane(args) => demo::plane::run(args),
        Command::DemoTether(args) => demo::tether::run(&args),
    }
}

/// Installs a panic hook that reports each panic as a bug, with its location. A panic on the main
/// thread ends the program with [`Exit::Bug`]; the owner of any other thread decides what its panic
/// means.
fn install_panic_hook() {
    std::panic::set_hook(Box::new(|info| {
        let what = info.payload_as_str().unwrap_or("no message");
        let place = info.location().map_or_else(String::new, |place| format!(" at {place}"));
        let _ = writeln!(
            std::io::stderr(),
            "biplane: this is a bug{place}: {what}\n  next: report this line and what you did"
        );
    }));
}

/// Runs a future to completion on a single-threaded runtime, for commands that talk to controllers.
fn block_on<F: Future>(future: F) -> Result<F::Output, Failure> {
    let mut output = None;
    run_to_end(Box::pin(future.map(|it| output = Some(it))))?;
    Ok(output.expect("the future has ended"))
}

/// The non-generic part of `block_on`, so that the runtime's code is compiled only once.
fn run_to_end(future: LocalBoxFuture<'_, ()>) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}"), ""))?;
    runtime.block_on(future);
    Ok(())
}

/// The first error in writing to standard output, if any.
static STDOUT_ERROR: std::sync::OnceLock<String> = std::sync::OnceLock::new();

/// Prints text for people to standard output, with control characters escaped: text from files and
/// controllers must not control the terminal. A closed pipe is ignored. Any other error is reported
/// on exit, so that the command does not stop half way.
fn print(text: &str) {
    try_print(text, Terminal::of_stdout());
}

/// Like `print`, for JSON, Markdown and HTML, which a line break would change.
fn print_unwrapped(text: &str) {
    try_print(text, None);
}

/// Prints a line to standard error, with control characters escaped.
fn eprint_line(text: &str) {
    write_err(text, Terminal::of_stderr());
}

fn print_failure(failure: &Failure, json: bool) {
    write_err(&failure.render(json), Terminal::of_stderr().filter(|_| !json));
}

fn write_err(text: &str, terminal: Option<Terminal>) {
    if output::capture::collect(|printed| printed.err.extend([text, "\n"])) {
        return;
    }
    // A closed standard error is ignored.
    let _ = writeln!(std::io::stderr(), "{}", displayed(text, terminal));
}

/// Prints `text` unchanged, except on a terminal, where control characters are escaped.
fn print_exactly(text: &str) {
    if std::io::stdout().is_terminal() {
        return print_unwrapped(text);
    }
    write_out(text);
}

/// Like `print`, but returns `false` after a closed pipe or a write error, so that streaming output
/// can stop.
fn try_print(text: &str, terminal: Option<Terminal>) -> bool {
    write_out(&displayed(text, terminal))
}

fn displayed(text: &str, terminal: Option<Terminal>) -> String {
    let text = legible::lines(text);
    terminal.map_or_else(|| text.to_string(), |terminal| terminal.format(&text))
}

fn write_out(text: &str) -> bool {
    if output::capture::collect(|printed| printed.out.push_str(text)) {
        return true;
    }
    let mut out = std::io::stdout().lock();
    let Err(error) = out.write_all(text.as_bytes()).and_then(|()| out.flush()) else { return true };
    if error.kind() != std::io::ErrorKind::BrokenPipe {
        // Only the first error is reported.
        let _ = STDOUT_ERROR.set(error.to_string());
    }
    false
}

/// Returns whether writing to standard output has failed.
fn is_output_lost() -> bool {
    STDOUT_ERROR.get().is_some()
}

/// Reports an earlier error on standard output, and turns a successful exit into a failure.
fn report_stdout_error(exit: Exit, json: bool) -> Exit {
    let Some(why) = STDOUT_ERROR.get() else { return exit };
    let failure = Failure::failed(
        format!("cannot write to standard output: {why}"),
        "the command ran, but its output is incomplete. If it changes something, check `biplane status` before you \
         run it again",
    );
    print_failure(&failure, json);
    if exit == Exit::Done { failure.exit } else { exit }
}

/// Prints `value` as JSON if `json` is set, and `text` otherwise.
fn output<T: Serialize>(json: bool, value: &T, text: impl Fn() -> String) -> Result<(), Failure> {
    if json {
        return print_json(value);
    }
    print(&text());
    Ok(())
}

/// Prints one JSON value and a line feed.
fn print_json<T: Serialize>(value: &T) -> Result<(), Failure> {
    let mut text = serde_json::to_string_pretty(value)
        .map_err(|error| Failure { exit: Exit::Bug, ..Failure::failed(error.to_string(), "") })?;
    text.push('\n');
    print_unwrapped(&text);
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::*;

    #[test]
    fn clap_definition_is_valid() {
        command_line().debug_assert();
    }

    #[test]
    fn dir_is_always_accepted_but_shown_only_for_cluster_commands() {
        let help = |words: &[&str]| {
            let args = ["biplane"].iter().chain(words).chain(&["--help"]).map(OsString::from);
            parse(args).unwrap_err().to_string()
        };
        for path in WITHOUT_A_CLUSTER.iter().copied().chain([&["init"][..], &["man"]]) {
            assert!(!help(path).contains("--dir"), "{path:?}");
        }
        for path in [&["status"][..], &["config", "apply"], &["audit", "export"], &["switch"]] {
            assert!(help(path).contains("--dir"), "{path:?}");
        }
        for args in [["--dir", "d", "driver", "f"], ["driver", "--dir", "d", "f"]] {
            let cli = parse(std::iter::once("biplane").chain(args).map(OsString::from)).unwrap();
            assert_eq!(cli.shared.dir, Some(PathBuf::from("d")), "{args:?}");
        }
        let args = ["biplane", "config", "--dir", "d", "check", "f"].map(OsString::from);
        assert_eq!(parse(args).unwrap().shared.dir, Some(PathBuf::from("d")));
    }

    #[test]
    fn help_ends_with_the_exit_codes() {
        let args = ["biplane", "--help"].map(OsString::from);
        let help = parse(args).unwrap_err().to_string();
        assert!(help.contains("Exit codes:") && help.contains(Exit::Unknown.meaning()), "{help}");
    }
}
