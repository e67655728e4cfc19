//! Commands that run a server process until it is stopped.

pub(crate) mod agent;
pub(crate) mod driver;
pub(crate) mod gateway;
mod guard;
pub(crate) mod node;
pub(crate) mod observer;
pub(crate) mod parent;

use std::path::Path;

use crate::client::reach;
use crate::exit::Failure;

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

fn file_or_command(process: &str) -> Failure {
    let what = format!("`biplane {process}` takes either a file or a command");
    Failure::usage(what, format!("see `biplane {process} --help`"))
}

/// With huge pages, each thread's first allocation occupies 2 MiB, and so does every part of a buffer
/// that a connection never uses. A failure only costs memory.
fn use_small_pages() {
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}
