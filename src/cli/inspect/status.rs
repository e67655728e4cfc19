//! `biplane status`: shows the state of the cluster.

use std::io::IsTerminal as _;
use std::time::Duration;

use biplane_kernel::controller::Status;

use crate::client::reach;
use crate::exit::{Exit, Failure};
use crate::output::show;
use crate::{Context, block_on, output, write_out};

/// Arguments.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct StatusArgs {
    /// Let one controller answer from its own state, which may be old. This also happens when there is no quorum
    #[arg(long)]
    stale: bool,
    /// Refresh every SECONDS until Ctrl-C
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3600))]
    watch: Option<u64>,
}

/// Clears the terminal. It bypasses `print`, which would escape the control characters.
fn clear_screen() {
    write_out("\x1b[H\x1b[2J");
}

/// Prints the status, once or repeatedly.
pub(crate) fn run(args: &StatusArgs, context: &Context) -> Result<Exit, Failure> {
    let Some(seconds) = args.watch else { return once(args, context) };
    let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    let clears = std::io::stdout().is_terminal() && !dumb && !context.shared.json;
    loop {
        if clears {
            clear_screen();
        }
        // An error does not end `--watch`: it may be temporary.
        if let Err(failure) = once(args, context) {
            crate::say(&format!("{failure}\n"));
        }
        std::thread::sleep(Duration::from_secs(seconds));
    }
}

fn once(args: &StatusArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = reach::Reach::open(&context.shared)?;
    let (status, refused) = block_on(reach.read::<Status>("/v1/status", args.stale))??;
    output(context.shared.json, &status, || show::status(&status))?;
    if let Some(advice) = block_on(reach.outdated_addresses())? {
        crate::say(&format!("warning: {advice}"));
    }
    refused.map_or(Ok(Exit::Done), Err)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::capture::printed_by;

    #[test]
    fn watch_clears_the_screen_with_real_escape_characters() {
        assert_eq!(printed_by(clear_screen).1.out, "\x1b[H\x1b[2J");
    }
}
