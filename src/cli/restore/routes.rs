//! Determines the active plane of each group for a restore. It may have changed since the backup,
//! so an operator must confirm every route.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use biplane_api::client::ApiClient;
use biplane_kernel::ledger::{Ledger, replay_store};
use biplane_model::{Address, Epoch, GroupName, PlaneName};
use biplane_storage::{STORE_FILE, Survivor};
use serde::Deserialize;

use crate::exit::Failure;
use crate::output::table::Table;
use crate::{Context, block_on, print};

/// Maximum number of groups that a restore names in its warning about unconfirmed routes.
const MAX_GROUPS_NAMED: usize = 5;

/// The active plane and epoch of each group, according to one source.
type Routes = BTreeMap<GroupName, (PlaneName, Epoch)>;

/// Arguments that confirm the routes.
#[derive(Debug, clap::Args)]
pub(super) struct RouteArgs {
    /// Compare the routes with a running gateway (its `admin` address), or with the data directory of a gateway or a stopped
    /// controller. Can be repeated
    #[arg(long, value_name = "ADDRESS|DIR")]
    look: Vec<String>,
    /// Where the users of all groups without --route are. Without it, the command only shows the routes
    #[arg(long, value_name = "FROM")]
    routes: Option<Source>,
    /// Where the users of one group are now. Can be repeated
    #[arg(long, value_name = "GROUP=PLANE", value_parser = route)]
    route: Vec<(GroupName, PlaneName)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Source {
    /// As in the backup; refused if --look finds a newer route to another plane
    Backup,
    /// The route with the highest epoch, in the backup or found by --look
    Newest,
}

fn route(text: &str) -> Result<(GroupName, PlaneName), String> {
    let (group, plane) = text.split_once('=').ok_or("write GROUP=PLANE")?;
    let group = GroupName::new(group).map_err(|error| error.to_string())?;
    Ok((group, PlaneName::new(plane).map_err(|error| error.to_string())?))
}

/// The routes read from each `--look` source, in the order of the arguments.
pub(super) struct ObservedRoutes(Vec<Routes>);

impl ObservedRoutes {
    /// Returns the highest generation of any epoch, or 0 if there is none.
    pub(super) fn generation(&self) -> u32 {
        let epochs = self.0.iter().flat_map(Routes::values);
        epochs.map(|(_, epoch)| epoch.generation).max().unwrap_or(0)
    }
}

impl RouteArgs {
    /// Reads the routes from every `--look` source.
    pub(super) fn look(&self, backup: &Ledger) -> Result<ObservedRoutes, Failure> {
        let looked = self.look.iter().map(|place| look(place, backup));
        looked.collect::<Result<_, _>>().map(ObservedRoutes)
    }

    /// Returns a warning about groups whose route is known only from the backup. They may have
    /// switched in the lost part of the log.
    pub(super) fn unchecked(
        &self,
        backup: &Ledger,
        ObservedRoutes(looked): &ObservedRoutes,
    ) -> Option<String> {
        let named: BTreeSet<_> = self.route.iter().map(|(group, _)| group).collect();
        let mut groups: Vec<_> = (backup.routes().keys())
            .filter(|group| !named.contains(group))
            .filter(|group| looked.iter().all(|routes| !routes.contains_key(*group)))
            .collect();
        // List exclusive groups first, because on the wrong plane they lose their latest writes.
        groups.sort_by_key(|group| !backup.is_exclusive(group));
        let first = *groups.first()?;
        let mut names: Vec<_> =
            groups.iter().take(MAX_GROUPS_NAMED).map(ToString::to_string).collect();
        if groups.len() > MAX_GROUPS_NAMED {
            names.push(format!("{} more", groups.len() - MAX_GROUPS_NAMED));
        }
        Some(format!(
            "no --look confirms the route of {}.\n  \
             A later switchover may be lost. Check on the planes where each one ran\n  \
             last, and name that plane: --route {first}=PLANE",
            names.join(", ")
        ))
    }

    /// Prints the routes of each source, and returns the confirmed plane of each group.
    pub(super) fn confirmed(
        &self,
        backup: &Ledger,
        found @ ObservedRoutes(looked): &ObservedRoutes,
        context: &Context,
    ) -> Result<BTreeMap<GroupName, PlaneName>, Failure> {
        let mut chosen: BTreeMap<_, _> = self.route.iter().cloned().collect();
        if let Some((group, _)) = self.route.iter().find(|(group, plane)| chosen[group] != *plane) {
            return Err(Failure::usage(
                format!("--route names two planes for {group}"),
                "name one",
            ));
        }
        let sources = self.look.iter().map(String::as_str);
        let head: Vec<&str> =
            ["GROUP", "BACKUP"].into_iter().chain(sources).chain(["RESTORED"]).collect();
        let mut table = Table::new(&head);
        let mut open = Vec::new();
        for (group, own) in routes_of(backup) {
            let seen = || looked.iter().map(|routes| routes.get(&group));
            let newest =
                seen().flatten().fold(&own, |best, it| if it.1 > best.1 { it } else { best });
            let plane = chosen.get(&group).cloned().or_else(|| match self.routes? {
                // If users have moved since the backup, its route would send them back unasked.
                Source::Backup => (newest.0 == own.0).then(|| own.0.clone()),
                Source::Newest => Some(newest.0.clone()),
            });
            let cell = |route: Option<&(PlaneName, Epoch)>| {
                route.map_or_else(|| "-".to_owned(), |(plane, epoch)| format!("{plane} {epoch}"))
            };
            let restored = plane.as_ref().map_or_else(|| "?".to_owned(), ToString::to_string);
            let cells = [group.to_string(), cell(Some(&own))].into_iter().chain(seen().map(cell));
            table.row(cells.chain([restored]));
            match plane {
                Some(plane) => drop(chosen.insert(group, plane)),
                None => open.push(format!("{group}={}", newest.0)),
            }
        }
        if !context.shared.json {
            print(&format!("\n{}\n", table.render()));
        }
        let Some(first) = open.first() else { return Ok(chosen) };
        if let Some(warning) = self.unchecked(backup, found).filter(|_| !context.shared.json) {
            print(&format!("warning: {warning}\n"));
        }
        Err(match self.routes {
            None => Failure::failed(
                "nothing was written: the routes are not confirmed",
                format!(
                    "check where the users are, then add --routes newest, or --route {first} for single groups"
                ),
            ),
            Some(_) => Failure::failed(
                "nothing was written: users have moved since the backup",
                format!("add --route {first} and so on, or use --routes newest"),
            ),
        })
    }
}

fn routes_of(ledger: &Ledger) -> Routes {
    let routes = ledger.routes().iter();
    routes.map(|(group, route)| (group.clone(), (route.plane.clone(), route.epoch))).collect()
}

/// The response of a gateway's `/routes` endpoint, or the table in its `routes.json`.
#[derive(Deserialize)]
struct GatewayRoutes {
    routes: BTreeMap<String, GatewayRoute>,
}

#[derive(Deserialize)]
struct GatewayRoute {
    group: Option<GroupName>,
    plane: Option<PlaneName>,
    epoch: Option<Epoch>,
}

#[derive(Deserialize)]
struct GatewayFile {
    table: GatewayRoutes,
}

fn look(place: &str, backup: &Ledger) -> Result<Routes, Failure> {
    let failed = |why: String| {
        let next = "--look takes the admin address of a gateway, or the data directory of a gateway or a stopped controller";
        Failure::failed(format!("cannot read the routes of {place}: {why}"), next)
    };
    let dir = Path::new(place);
    if dir.join(STORE_FILE).exists() {
        let store = Survivor::open(dir).map_err(|error| failed(error.to_string()))?;
        if backup.config().is_none_or(|config| config.name.as_str() != store.identity.cluster) {
            return Err(failed(format!("it belongs to cluster {}", store.identity.cluster)));
        }
        return Ok(routes_of(
            &replay_store(&store.recovered).map_err(|error| failed(error.to_string()))?.0,
        ));
    }
    let gateway = match Address::try_from(place.to_owned()) {
        Ok(admin) if !dir.exists() => {
            let client = ApiClient::new(vec![admin], None, String::new());
            let page = block_on(client.get_json::<GatewayRoutes>("/routes"))?;
            page.map_err(|_| failed("no gateway answers there".to_owned()))?
        }
        _ => {
            let file = std::fs::File::open(dir.join("routes.json"));
            let file = std::io::BufReader::new(file.map_err(|error| failed(error.to_string()))?);
            let read = serde_json::from_reader::<_, GatewayFile>(file);
            read.map_err(|error| failed(error.to_string()))?.table
        }
    };
    let known = |route: GatewayRoute| Some((route.group?, (route.plane?, route.epoch?)));
    Ok(gateway.routes.into_values().filter_map(known).collect())
}
