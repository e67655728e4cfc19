//! `biplane controller list`: shows the controllers and any replacement in progress.

use biplane_kernel::controller::{ControllerState, MemberChanges, MemberStatus};

use super::follow::CHANGES;
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::{self};
use crate::output::table::Table;
use crate::{Context, block_on, output};

pub(super) fn run(reach: Reach, context: &Context) -> Result<Exit, Failure> {
    let (controllers, changes): (Vec<MemberStatus>, MemberChanges) = block_on(async {
        Ok::<_, Failure>((reach.show("/v1/members").await?, reach.show(CHANGES).await?))
    })??;
    let value = serde_json::json!({ "members": controllers, "changes": changes });
    output(context.shared.json, &value, || listed(&controllers, &changes))?;
    reach.shown()
}

fn listed(controllers: &[MemberStatus], changes: &MemberChanges) -> String {
    let mut table = Table::new(&["NAME", "ID", "SITE", "ADDRESS", "STATE", "BEHIND"]);
    let behind = |lag: Option<u64>| lag.map_or_else(|| "-".to_owned(), |lag| lag.to_string());
    for MemberStatus { id, name, site, role, lag, .. } in controllers {
        // Standalone observers have no address.
        let Some(address) = changes.addresses.get(id) else { continue };
        let lag = behind(lag.filter(|_| *role != ControllerState::Lost));
        table.row([
            name.to_string(),
            id.to_string(),
            site.to_string(),
            address.to_string(),
            role.clone(),
            lag,
        ]);
    }
    let mut notes = String::new();
    if let Some(it) = &changes.replacement {
        let state = it.step.as_str().to_owned();
        let address = it.address.to_string();
        table.row([
            it.name.to_string(),
            it.id.to_string(),
            it.site.to_string(),
            address,
            state,
            behind(it.lag),
        ]);
        let line =
            format!("id {} is replacing id {}, by {}: {}", it.id, it.replaces, it.by, it.waits_for);
        notes.push_str(&render::wrapped(&render::printable(&line), "  "));
    }
    for (id, retired) in changes.retired.iter().filter(|(_, retired)| !retired.released) {
        let line = format!(
            "id {id} ({}) has left. If it runs, leave it running: it stops by itself once every controller knows that",
            retired.name
        );
        notes.push_str(&render::wrapped(&line, "  "));
    }
    table.render() + &notes
}
