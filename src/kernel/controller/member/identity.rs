//! Alarms about damaged stores, cloned controllers, and files with old addresses of controllers.

use std::collections::BTreeSet;

use biplane_model::reasons;

use crate::controller::alarm::conditions::Conditions;
use crate::controller::paths::received::PathReports;
use crate::controller::{Context, limits};
use crate::ledger::AlarmKind;

/// The subject of the one alarm about outdated files. When a controller's address changes, all of
/// them are outdated at once.
const OUTDATED: &str = "controllers";

pub(crate) fn conditions_of_identity(cx: &Context, reports: &PathReports, all: &mut Conditions) {
    let Some(config) = cx.ledger.config() else { return };
    let mut outdated = BTreeSet::new();
    for (id, report) in reports.controllers(cx.now) {
        let report = &report.identity;
        if let (Some(trouble), Some(name)) = (&report.store, config.name_of(id)) {
            all.add(AlarmKind::Storage, name.as_str(), trouble.reason(name));
        }
        for (clone, addresses) in &report.clones {
            let Some(name) = config.name_of(*clone) else { continue };
            let role = if config.members.contains_key(clone) { "controller" } else { "observer" };
            let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
            let text = reasons::member_cloned(&role, name, &addresses.join(" and "));
            all.add(AlarmKind::Duplicate, &format!("{role} {name}"), text);
        }
        outdated.extend(report.outdated_files.iter().map(String::as_str));
    }
    if !outdated.is_empty() {
        let named: Vec<&str> = outdated.iter().copied().take(limits::PATHS_NAMED).collect();
        let more = Some(outdated.len() - named.len()).filter(|more| *more > 0);
        let addresses =
            config.members.values().filter_map(|controller| controller.api_address.as_ref());
        let addresses: Vec<_> = addresses.map(ToString::to_string).collect();
        let text = reasons::addresses_outdated(&named.join(", "), &more, &addresses.join(", "));
        all.add(AlarmKind::OutdatedFile, OUTDATED, text);
    }
}

/// Returns the same problems as warnings for `status`. They need no quorum.
pub(crate) fn identity_warnings(cx: &Context, reports: &PathReports) -> Vec<String> {
    let mut all = Conditions::default();
    conditions_of_identity(cx, reports, &mut all);
    all.0.values().map(|condition| condition.text.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::sync::Arc;

    use biplane_model::MemberId;

    use super::*;
    use crate::controller::tests::fixture::*;
    use crate::controller::{ControllerReport, IdentityReport, StoreTrouble};

    #[test]
    fn findings_of_several_controllers_are_merged_and_expire() {
        let mut f = Fixture::new(shared());
        for id in [1, 2] {
            let addresses = [3, 9].map(|last| IpAddr::from([127, 0, 0, last]));
            let identity = IdentityReport {
                store: (id == 2).then_some(StoreTrouble::Missing),
                clones: [(MemberId(3), addresses.into())].into(),
                outdated_files: (id..id + 6).map(|it| format!("agent db-{it}")).collect(),
            };
            let report = Arc::new(ControllerReport { identity, ..ControllerReport::default() });
            f.soft.paths.on_controller(&f.cx, &mut f.out, MemberId(id), report);
        }
        let warnings = identity_warnings(&f.cx, f.soft.paths.reports());
        assert_eq!(warnings.len(), 3, "{warnings:#?}");
        for words in ["127.0.0.3 and 127.0.0.9", "deleted or moved", "agent db-5 and 2 more"] {
            assert!(warnings.iter().any(|it| it.contains(words)), "{words}: {warnings:#?}");
        }
        f.pass(limits::PATH_REPORT_LIFE + MS);
        assert_eq!(identity_warnings(&f.cx, f.soft.paths.reports()), Vec::<String>::new());
    }
}
