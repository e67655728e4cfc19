//! Prints the result of a restore and the operator's next steps.

use std::time::Duration;

use biplane_kernel::ledger::Ledger;
use biplane_model::spoken_span;
use biplane_runtime::clock::Clock;

use super::Plan;
use crate::exit::{Exit, Failure};
use crate::output::table::Table;
use crate::{Context, print, print_json};

pub(super) fn print_done(plan: &Plan<'_>, context: &Context) -> Result<Exit, Failure> {
    let out = &plan.new.out;
    let generation = plan.lineage.generation();
    let notes = notes(plan);
    let next = next_steps(plan);
    if context.shared.json {
        let controllers =
            plan.file.cluster.members.values().map(|it| (it.name.to_string(), it.id.0.into()));
        print_json(&serde_json::json!({
            "dir": out, "generation": generation, "backup": plan.backup.header,
            "members": controllers.collect::<serde_json::Map<_, _>>(), "routes": plan.ledger.routes(),
            "tokens": valid_tokens(&plan.ledger).iter().map(|(_, name, _)| name).collect::<Vec<_>>(),
            "warnings": notes, "next": next,
        }))?;
        return Ok(Exit::Done);
    }
    let name = &plan.file.cluster.name;
    let mut text = format!(
        "created {}: cluster {name}, generation {generation}, all groups frozen\n",
        out.display()
    );
    let mut tokens = Table::new(&["VALID TOKEN", "ROLE", "AGE"]);
    for (made, name, role) in valid_tokens(&plan.ledger) {
        let age = Duration::from_millis(Clock.wall().0.saturating_sub(made));
        tokens.row([name, role.to_owned(), spoken_span(age)]);
    }
    if !tokens.is_empty() {
        text.push_str(&format!("\n{}", tokens.render()));
    }
    for note in notes {
        text.push_str(&format!("warning: {note}\n"));
    }
    text.push_str("\nnext:\n");
    for (number, step) in (1..).zip(next) {
        text.push_str(&format!("  {number}. {step}\n"));
    }
    print(&text);
    Ok(Exit::Done)
}

/// Returns the creation time, name and role of each unrevoked token, oldest first.
fn valid_tokens(ledger: &Ledger) -> Vec<(u64, String, &'static str)> {
    let valid = ledger.tokens().iter().filter(|(_, token)| token.revoked.is_none());
    let mut all: Vec<_> =
        valid.map(|(name, it)| (it.made.at.0, name.to_string(), it.role.as_str())).collect();
    all.sort();
    all
}

/// Lists the plan's warnings, earlier freezes that `biplane thaw --all` would end by mistake, and
/// shifts that the restore ends.
fn notes(plan: &Plan<'_>) -> Vec<String> {
    let old = &plan.backup.ledger;
    let frozen = old.groups().iter().filter_map(|(group, state)| {
        Some(format!("{group} was frozen before: {}", state.frozen.as_ref()?))
    });
    let shifted = old.routes().iter().filter(|(_, route)| route.share > 0).map(|(group, route)| {
        let plane = &plan.ledger.routes()[group].plane;
        if route.home.is_some() {
            format!("all users of {group} go to {plane}: its `split` returns after the thaw")
        } else {
            format!("the shift of {group} has ended: all users go to {plane}")
        }
    });
    plan.warnings.iter().cloned().chain(frozen).chain(shifted).collect()
}

fn next_steps(plan: &Plan<'_>) -> Vec<String> {
    let out = plan.new.out.display();
    let cluster = &plan.file.cluster;
    let mut next = Vec::new();
    // Without `--dir`, a command meant for this isolated test copy would go to the real cluster.
    let biplane = if plan.isolated { format!("biplane --dir {out}") } else { "biplane".to_owned() };
    if plan.isolated {
        next.push(format!("start each controller: biplane controller {out}/NAME/controller.toml"));
    } else {
        let authority = plan.new.authority.display();
        if plan.new.kubernetes {
            next.extend([
                format!(
                    "if the Secrets are lost, or a controller has a new name or address,\n     \
                     apply each site's secrets.yaml from {out}"
                ),
                format!(
                    "at each site, run `helm upgrade --no-hooks` with {out}/cluster.toml,\n     \
                     delete the controller's volume and pod, and run:\n     \
                     config/chart/first-start {out}/NAME -n NAMESPACE"
                ),
            ]);
        } else {
            next.extend([
                format!(
                    "add your own settings to each {out}/NAME/controller.toml that you install:\n     \
                     permitted programs, secrets, notifications, fencing devices, [backup]"
                ),
                format!(
                    "give each controller {out}/cluster.toml and {out}/NAME/data, and start it"
                ),
            ]);
        }
        next.extend([
            format!("copy {out}/cluster.toml to the authority's directory: it has the new ids"),
            format!("if {authority} is a copy, copy its file `restores` back to the original"),
        ]);
    }
    if !cluster.observers.is_empty() {
        next.push(format!("give each observer {out}/cluster.toml, and restart it"));
    }
    next.push(format!("check the routes: biplane --dir {out} status"));
    for (group, lease) in plan.ledger.tenures() {
        match (lease.fence_standing(), plan.ledger.routes().get(group)) {
            (Some(fence), Some(route)) if lease.awaits_certificate() => next.push(format!(
                "{group} is stopped until two people confirm that the old controllers are off:\n     \
                 {biplane} switch {group} --certify-fenced {}\n     \
                 Then it starts on {}: make sure that this plane has the last writes.\n     \
                 If its lease was made longer after the backup, wait that long first.",
                fence.plane, route.plane
            )),
            (_, Some(route)) if plan.ledger.is_exclusive(group) => next.push(format!(
                "{group} is stopped. When the old controllers are off:\n     {biplane} switch {group} --to {} --forced",
                route.plane
            )),
            _ => {}
        }
    }
    next.push(format!(
        "revoke again what was revoked after the backup:\n     {biplane} token list"
    ));
    let was_frozen = plan.backup.ledger.groups().values().any(|group| group.frozen.is_some());
    next.push(if was_frozen {
        format!("allow automatic failover again, for each group that was not frozen before:\n     {biplane} thaw GROUP")
    } else {
        format!("allow automatic failover again: {biplane} thaw --all")
    });
    next
}
