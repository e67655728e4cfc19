//! Collects from all controllers what they know about the certificates of each party (process or
//! client). Also implements `biplane certificate list`.

use biplane_api::PartiesBody;
use biplane_api::client::ApiError;
use biplane_kernel::rotation::{Census, Party, PartyKind};
use biplane_model::Fingerprint;
use biplane_net::identity::OwnCertificate;
use futures_util::future::join_all;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::table::Table;
use crate::{Context, block_on, eprint_line, print, print_json};

/// The merged responses of the controllers.
#[derive(Debug, Default)]
pub(super) struct Survey {
    pub(super) census: Census,
    /// The errors of the controllers that gave no report.
    silent: Vec<String>,
}

impl Survey {
    /// Queries every controller. Fails if none responds.
    pub(super) async fn take(reach: &Reach) -> Result<Self, Failure> {
        let clients = reach.each().await;
        let asked =
            clients.iter().map(|one| one.get_json::<PartiesBody>("/v1/certificates?stale=true"));
        let mut survey = Self::default();
        let mut last = None::<ApiError>;
        for answer in join_all(asked).await {
            match answer {
                Ok(body) => body.parties.into_iter().for_each(|party| survey.census.add(party)),
                Err(error) => {
                    survey.silent.push(error.to_string());
                    last = Some(error);
                }
            }
        }
        match last.filter(|_| survey.silent.len() == clients.len()) {
            Some(error) => Err(error.into()),
            None => Ok(survey),
        }
    }

    /// Prints a warning for each controller that gave no report.
    pub(super) fn warn(&self) {
        for why in &self.silent {
            eprint_line(&format!(
                "warning: a controller gave no report, so clients that use only this one are missing: {why}"
            ));
        }
    }
}

/// Returns the controllers that would reject the certificate `own`, or that its owner would reject.
/// Empty if no controller responds.
pub(crate) async fn incompatible_controllers(reach: &Reach, own: &OwnCertificate) -> Vec<String> {
    let Ok(survey) = Survey::take(reach).await else { return Vec::new() };
    let signer = own.signer();
    let trusted = own.trust().fingerprints();
    let is_stranger = |party: &&Party| {
        let rejects = party.trusts.as_ref().zip(signer.as_ref());
        rejects.is_some_and(|(trusts, signer)| !trusts.contains(signer))
            || party.signer.as_ref().is_some_and(|signer| !trusted.contains(signer))
    };
    let parties = survey.census.reports().filter_map(<[Party]>::first);
    let controllers = parties.filter(|party| party.kind == PartyKind::Controller);
    controllers.filter(is_stranger).map(|party| party.name.clone()).collect()
}

pub(super) fn list(context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let survey = block_on(Survey::take(&reach))??;
    let parties: Vec<Party> =
        survey.census.reports().filter_map(|all| all.first().cloned()).collect();
    if context.shared.json {
        print_json(&PartiesBody { parties })?;
    } else {
        print(&described(&parties));
    }
    survey.warn();
    Ok(Exit::Done)
}

fn described(parties: &[Party]) -> String {
    let mut table = Table::new(&["KIND", "NAME", "SIGNED BY", "TRUSTS", "EXPIRES"]);
    let mut faults = String::new();
    for Party { kind, name, age_ms, trusts, signer, expires, fault } in parties {
        let if_in_contact = |word: &str| if age_ms.is_some() { word } else { "unknown" }.to_owned();
        table.row([
            kind.to_string(),
            name.clone(),
            signer.as_ref().map_or_else(|| if_in_contact("(token)"), ToString::to_string),
            trusts.as_deref().map_or_else(|| "unknown".to_owned(), listed),
            expires.map_or_else(
                || if_in_contact("never"),
                |at| at.to_string().chars().take(10).collect(),
            ),
        ]);
        if let Some(why) = fault {
            faults.push_str(&format!("{kind} {name} does not use its changed files: {why}\n"));
        }
    }
    table.render() + &faults
}

fn listed(authorities: &[Fingerprint]) -> String {
    authorities.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
