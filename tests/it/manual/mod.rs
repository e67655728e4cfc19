//! Tests the README, the quick starts and the guides from their own text.
//!
//! `commands` and `settings` pass commands and snippets to the real parsers. The modules that
//! define a tour, a list of steps for a shell, run code blocks with real programs, in private
//! namespaces. `coverage` fails for a block that none of them checks. Links are checked in `tidy`.

mod acme;
mod certbot;
mod certificates;
mod chats;
mod commands;
mod coverage;
mod dns;
mod followers;
mod guides;
mod haproxy;
mod hosts;
mod http;
mod incident;
mod integrations;
mod members;
mod mysql;
mod offline;
mod pages;
mod patroni;
mod postgresql;
mod proxies;
mod recipes;
mod recovery;
mod settings;
mod shell;
mod tour;
mod transcript;
mod tutorial;
mod upgrades;
mod valkey;

fn assert_none(faults: &[String]) {
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
