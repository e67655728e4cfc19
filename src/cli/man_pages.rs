//! `biplane completions` and `biplane man`: generate shell completions and man pages for packaging.

use std::path::{Path, PathBuf};

use clap_complete::Shell;

use crate::exit::{Exit, Failure};
use crate::{command_line, print_exactly};

/// Arguments of `biplane completions`.
#[derive(Clone, Debug, clap::Args)]
pub struct CompletionsArgs {
    /// Shell to generate for
    #[arg(value_enum)]
    shell: Shell,
}

/// Arguments of `biplane man`.
#[derive(Clone, Debug, clap::Args)]
pub struct ManArgs {
    /// Directory to write to
    #[arg(value_name = "DIR")]
    dir: PathBuf,
}

pub(super) fn completions(args: &CompletionsArgs) -> Result<Exit, Failure> {
    let mut text = Vec::new();
    clap_complete::generate(args.shell, &mut visible_commands(), "biplane", &mut text);
    print_exactly(&String::from_utf8_lossy(&text));
    Ok(Exit::Done)
}

/// Returns the command line without its hidden commands, which `clap_complete` would offer too.
fn visible_commands() -> clap::Command {
    let all = command_line();
    clap::Command::new("biplane")
        .version(env!("CARGO_PKG_VERSION"))
        .args(all.get_arguments())
        .subcommands(all.get_subcommands().filter(|it| !it.is_hide_set()))
}

pub(super) fn man(args: &ManArgs) -> Result<Exit, Failure> {
    let ManArgs { dir } = args;
    let failed = |error: std::io::Error| {
        let what = format!("{}: {error}", dir.display());
        Failure::failed(what, "name a directory that this user may write to")
    };
    std::fs::create_dir_all(dir).map_err(failed)?;
    let mut command = command_line().disable_help_subcommand(true);
    // This gives each subcommand its full name, and the global options.
    command.build();
    write_pages(&command, dir).map_err(failed)?;
    Ok(Exit::Done)
}

/// Writes the pages of a command and its subcommands. `clap_mangen::generate_to` would leave the
/// version out of the latter, which have no `--version`.
fn write_pages(command: &clap::Command, dir: &Path) -> std::io::Result<()> {
    let source = concat!("biplane ", env!("CARGO_PKG_VERSION"));
    clap_mangen::Man::new(command.clone()).source(source).generate_to(dir)?;
    let mut visible = command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
    visible.try_for_each(|subcommand| write_pages(subcommand, dir))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_of_a_subcommand_has_the_version() {
        let dir = tempfile::tempdir().unwrap();
        man(&ManArgs { dir: dir.path().to_owned() }).unwrap();
        let page = std::fs::read_to_string(dir.path().join("biplane-config-check.1")).unwrap();
        let title = page.lines().find(|line| line.starts_with(".TH")).unwrap();
        assert!(title.contains(concat!("biplane ", env!("CARGO_PKG_VERSION"))), "{title}");
    }

    #[test]
    fn completions_offer_no_internal_command() {
        let mut text = Vec::new();
        clap_complete::generate(Shell::Bash, &mut visible_commands(), "biplane", &mut text);
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("biplane,controller)") && text.contains("--dir"));
        for hidden in ["advanced", "demo-plane"] {
            assert!(!text.contains(&format!("biplane,{hidden})")), "{hidden}");
        }
    }
}
