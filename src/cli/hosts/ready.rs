//! Checks the receiver and the DNS records for `biplane ready`, if the directory has `hosts.toml`.

use std::fmt::Write as _;
use std::io::{self, ErrorKind};
use std::path::Path;

use biplane_config::parse_cluster;

use super::apply::active_configuration;
use super::records::{self, Record};
use super::setup::DELEGATION;
use super::wanted::CLUSTER_FILE;
use super::{Operator, inventory};
use crate::exit::Failure;
use crate::{Context, block_on};

/// Fails if no alarm would reach a person, or if users would not be led to the cluster.
pub(crate) fn check(context: &Context) -> Result<(), Failure> {
    let operator = Operator::of(context)?;
    if !operator.dir.join(inventory::FILE).exists() {
        return Ok(());
    }
    let (mut lacks, mut remedies) = (Vec::new(), Vec::new());
    let active = active_configuration(&operator)?.text;
    if parse_cluster(CLUSTER_FILE, &active)?.cluster.notify.is_empty() {
        lacks.push("the cluster has no receiver, so a failure would page no one".to_owned());
        remedies.push("add a receiver by docs/guides/alerting.md, and run `biplane apply`");
    }
    match block_on(wrong_records(&operator.dir))? {
        Ok(wrong) if wrong.is_empty() => {}
        Ok(wrong) => {
            let mut text = format!("your DNS provider's records differ from {DELEGATION}:");
            wrong.iter().for_each(|it| _ = write!(text, "\n  {it}"));
            lacks.push(text);
            remedies.push("change those records at the provider");
        }
        Err(error) => {
            lacks.push(format!("the records in {DELEGATION} cannot be checked: {error}"));
            remedies.push("run `biplane ready` on a machine that can ask public name servers");
        }
    }
    if lacks.is_empty() {
        return Ok(());
    }
    Err(Failure::failed(lacks.join("\n"), remedies.join("; ")))
}

async fn wrong_records(dir: &Path) -> io::Result<Vec<String>> {
    match std::fs::read_to_string(dir.join(DELEGATION)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        text => {
            records::differences(&Record::read_all(text?.trim_start_matches('\u{feff}'))?).await
        }
    }
}
