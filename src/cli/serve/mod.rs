//! Commands that run a server process until it is stopped.

pub(crate) mod agent;
pub(crate) mod driver;
pub(crate) mod gateway;
mod guard;
pub(crate) mod node;
pub(crate) mod observer;
pub(crate) mod parent;

use std::path::Path;

use biplane_config::Faults;

use crate::client::reach;
use crate::exit::Failure;
use crate::setup::config_check;

/// Reads the configuration file of a process. People also try `biplane gateway list`, so such a
/// word gets advice if no file has that name.
fn read_file(file: &Path) -> Result<String, Failure> {
    reach::read(file).map_err(|failure| match file.to_str() {
        Some("list" | "ls" | "status" | "show") => Failure {
            next: "this command takes a configuration file. `biplane status` lists controllers, observers and gateways; \
                   `biplane ready GROUP` also shows agents and drivers"
                .to_owned(),
            ..failure
        },
        _ => failure,
    })
}

/// Explains why `process` cannot use a file. The errors in a file of another kind would only mislead.
fn refusal(process: &str, file: &Path, text: &str, faults: Faults) -> Failure {
    let failure = Failure::from(faults);
    match config_check::certain_kind(file, text) {
        Some(kind) if kind != process => Failure {
            what: format!("{} configures the {kind}, not the {process}", file.display()),
            next: format!("name the {process}'s own file: biplane {process} DIR/{process}.toml"),
            ..failure
        },
        _ => failure,
    }
}

fn file_or_command(process: &str) -> Failure {
    let what = format!("`biplane {process}` takes either a file or a command");
    Failure::usage(what, format!("see `biplane {process} --help`"))
}

/// With huge pages, each thread's first allocation occupies 2 MiB, and so does every part of a buffer
/// that a connection never uses. A failure only costs memory.
fn use_small_pages() {
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

#[cfg(test)]
mod tests {
    use biplane_runtime::config::parse_node;

    use super::*;

    #[test]
    fn file_of_another_kind_gets_one_sentence_and_a_faulty_one_its_errors() {
        let refused = |name: &str, text: &str| {
            let file = Path::new(name);
            refusal("controller", file, text, parse_node(file, text).unwrap_err())
        };
        let cluster = include_str!("../../../config/cluster.toml");
        for (name, text, kind) in [
            ("cluster.toml", "[planes.east]", "cluster"),
            ("prod.toml", cluster, "cluster"),
            ("gateway.toml", "[[listen]]", "gateway"),
        ] {
            let Failure { what, next, .. } = refused(name, text);
            assert_eq!(what, format!("{name} configures the {kind}, not the controller"));
            assert!(next.ends_with("controller.toml"), "{next}");
        }
        for name in ["controller.toml", "node.toml", "mine.toml"] {
            assert!(refused(name, "cluster = 'x'").what.contains("data_dir"), "{name}");
        }
    }
}
