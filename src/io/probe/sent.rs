//! Builds the configured request headers of a check, and redacts their secrets from fault messages.

use std::collections::BTreeMap;

use biplane_model::{ProbeFault, ProbeTarget};
use biplane_net::headers::RequestHeaders;
use biplane_net::secret_hosts::{SecretHosts, UnlistedHost};

use super::fault::short;
use super::files::{FilePurpose, Files};

/// Builds the headers, with secrets from the directories that checks may read, for a host that
/// may get them.
pub(super) async fn headers(
    files: &Files,
    hosts: &SecretHosts,
    target: &ProbeTarget,
) -> Result<RequestHeaders, ProbeFault> {
    let Some(fields) = target.kind.fields() else { return Ok(RequestHeaders::default()) };
    if fields.secret_files().next().is_some() {
        hosts.check(&target.endpoint).map_err(|why| {
            let advice = UnlistedHost::ADVICE;
            ProbeFault::NotProbed(short(format_args!("{why}: {advice} in this controller's file")))
        })?;
    }
    let mut contents = BTreeMap::new();
    for path in fields.secret_files().collect::<Vec<_>>() {
        contents.insert(path, files.read(FilePurpose::Secret, path).await?.to_vec());
    }
    RequestHeaders::build(fields, |path| Ok(contents.get(path).cloned().unwrap_or_default()))
        .map_err(|error| ProbeFault::NotProbed(short(error)))
}

/// Redacts the secrets of `sent` from a fault.
pub(super) fn hide(sent: &RequestHeaders, fault: ProbeFault) -> ProbeFault {
    match fault {
        ProbeFault::Unresolved(text) => ProbeFault::Unresolved(sent.hide(text)),
        ProbeFault::Broken(text) => ProbeFault::Broken(sent.hide(text)),
        ProbeFault::Tls(text) => ProbeFault::Tls(sent.hide(text)),
        ProbeFault::WrongAnswer(text) => ProbeFault::WrongAnswer(sent.hide(text)),
        ProbeFault::NotProbed(text) => ProbeFault::NotProbed(sent.hide(text)),
        plain @ (ProbeFault::Refused | ProbeFault::TimedOut) => plain,
    }
}
