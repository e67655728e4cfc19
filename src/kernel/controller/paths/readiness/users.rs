//! The readiness checks of a group that acts on what its users get.

use super::super::finding::{Finding, ReadinessTopic};
use super::{Inspector, Subject};
use crate::experiment::limits::WITNESSES;

impl Inspector<'_> {
    /// Names what keeps `max_errors` or `when_slow` from ever acting.
    pub(super) fn users(&self, group: Subject<'_>) -> Vec<Finding> {
        let Subject { name, settings, .. } = group;
        let mut findings = Vec::new();
        if settings.policy.max_errors.is_some() {
            let gateways = self.survey.http_gateways(name).len();
            findings.push(if gateways < WITNESSES {
                let text = if gateways == 0 {
                    format!("`max_errors` cannot act: {name} has no gateway in `http` mode")
                } else {
                    format!("`max_errors` can only ask for approval: {name} has one gateway in `http` mode")
                };
                let advice = "run two gateways with mode = \"http\" in [[listen]]";
                Finding::unproven(ReadinessTopic::Gateway, text.into(), advice)
            } else if let Some(shared) = self.survey.only_credential(name) {
                let text = format!(
                    "`max_errors` can only ask for approval: the gateways of {name} share the credential `{shared}`, so they count as one witness"
                );
                let advice = "give each gateway a token of its own: `biplane token create NAME --role gateway`";
                Finding::unproven(ReadinessTopic::Gateway, text.into(), advice)
            } else {
                let text = format!("{gateways} gateways in `http` mode watch for `max_errors`");
                Finding::ok(ReadinessTopic::Gateway, text)
            });
        }
        let is_standby = self.survey.ledger.trial(name).is_some_and(|it| it.to == *group.standby);
        if let Some(text) = self.survey.ledger.unhelpful_trial(name).filter(|_| is_standby) {
            let advice = "repair PLANE, and test it with a few users: `biplane shift start GROUP --steps 1 --trial`";
            findings.push(Finding::unproven(ReadinessTopic::Users, text, advice));
        }
        if let Some(text) = self.survey.ledger.not_known_repaired(name, group.standby) {
            let advice =
                "test PLANE with a few users: `biplane shift start GROUP --steps 1 --trial`";
            findings.push(Finding::unproven(ReadinessTopic::Users, text, advice));
        }
        if settings.policy.when_slow.is_some()
            && self.survey.config.comparison.exclude.contains(name)
        {
            let text =
                format!("`when_slow` cannot act: {name} is excluded from the plane comparison");
            let advice = "remove GROUP from `exclude` in [comparison]";
            findings.push(Finding::unproven(ReadinessTopic::Policy, text.into(), advice));
        }
        findings
    }
}
