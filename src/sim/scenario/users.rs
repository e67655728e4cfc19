//! Parses and writes a scenario's lines about HTTP users: `world users`, `cluster max_errors` and
//! `cluster when_slow`.

use biplane_kernel::ledger::WhenSlow;

use super::words::at_most;
use crate::workload::{UserPolicy, Workload};

/// Most requests per second at a gateway, which bounds the time that a run takes.
const RATE_MAX: u64 = 1_000;
/// Most clients. Their addresses are those of 198.18.0.0/15.
const CLIENTS_MAX: u64 = 100_000;

pub(super) fn read_max_errors(percent: &str) -> Result<u8, String> {
    let percent = Some(at_most(percent, 100)?).filter(|percent| *percent > 0);
    percent.ok_or_else(|| "write a percentage from 1 to 100".to_owned())
}

pub(super) fn read_when_slow(word: &str) -> Result<WhenSlow, String> {
    match word {
        "ask" => Ok(WhenSlow::Ask),
        "auto" => Ok(WhenSlow::Auto),
        _ => Err(format!("`{word}` is not a response to a slow plane: write ask or auto")),
    }
}

/// Parses the pairs of key and value that follow `world users`.
pub(super) fn read_workload(words: &[&str]) -> Result<Workload, String> {
    let mut workload = Workload::default();
    for pair in words.chunks(2) {
        match pair {
            ["rate", rate] => workload.rate = at_most(rate, RATE_MAX)?,
            ["clients", clients] => workload.clients = at_most(clients, CLIENTS_MAX)?,
            ["writes", percent] => workload.writes = at_most(percent, 100)?,
            ["mirror", percent] => workload.mirror = at_most(percent, 100)?,
            ["behind", "proxy"] => workload.proxied = true,
            _ => {
                return Err(format!(
                    "`{}` is not a setting of users: write rate N, clients N, writes PERCENT, mirror PERCENT or behind proxy",
                    pair.join(" ")
                ));
            }
        }
    }
    if workload.rate == 0 || workload.clients == 0 {
        return Err("users need at least one client, and one request a second".to_owned());
    }
    Ok(workload)
}

pub(super) fn write_policy(policy: UserPolicy) -> impl Iterator<Item = String> {
    let max_errors = policy.max_errors.map(|percent| format!("cluster max_errors {percent}"));
    let when_slow = policy.when_slow.map(|it| format!("cluster when_slow {}", it.as_str()));
    max_errors.into_iter().chain(when_slow)
}

pub(super) fn write_workload(workload: Workload) -> String {
    let Workload { rate, clients, writes, proxied, mirror } = workload;
    let mirror = if mirror > 0 { format!(" mirror {mirror}") } else { String::new() };
    let proxy = if proxied { " behind proxy" } else { "" };
    format!("world users rate {rate} clients {clients} writes {writes}{mirror}{proxy}")
}
