//! `biplane completions` and `biplane man`: generate shell completions and man pages for packaging.

use std::path::PathBuf;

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
    clap_mangen::generate_to(command_line(), dir).map_err(failed)?;
    Ok(Exit::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completions_offer_no_old_or_internal_command() {
        let mut text = Vec::new();
        clap_complete::generate(Shell::Bash, &mut visible_commands(), "biplane", &mut text);
        let text = String::from_utf8(text).unwrap();
        assert!(text.contains("biplane,controller)") && text.contains("--dir"));
        for hidden in ["member", "holder", "demo-plane"] {
            assert!(!text.contains(&format!("biplane,{hidden})")), "{hidden}");
        }
    }
}
