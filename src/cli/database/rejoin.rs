//! `biplane database rejoin`: shows what a forked server would discard, and allows it.

use biplane_api::RejoinBody;
use biplane_kernel::controller::{DatabaseSummary, GroupStatus};
use biplane_model::{EngineKind, Fork, GroupName, PlaneName, ServiceName};
use serde::Serialize;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::{printable, wrapped};
use crate::output::show::database::transactions;
use crate::{Context, block_on, eprint_line, output, typed};

/// Arguments of `biplane database rejoin`.
#[derive(Clone, Debug, clap::Args)]
pub struct RejoinArgs {
    /// The database, or its group
    #[arg(value_parser = typed::name::<ServiceName>)]
    name: ServiceName,
    /// Do not ask before the transactions are discarded. Required without a terminal
    #[arg(long)]
    yes: bool,
    /// Reason, stored in the audit log
    #[arg(long, value_name = "TEXT", default_value = "")]
    reason: String,
}

/// The server that would discard transactions. It is also the `--json` output.
#[derive(Debug, Serialize)]
struct Forked<'a> {
    database: &'a ServiceName,
    group: &'a GroupName,
    plane: &'a PlaneName,
    fork: &'a Fork,
    #[serde(skip)]
    engine: EngineKind,
}

pub(super) fn run(args: RejoinArgs, context: &Context) -> Result<Exit, Failure> {
    let RejoinArgs { name, yes, reason } = args;
    let reach = Reach::open(&context.shared)?;
    block_on(async {
        let groups: Vec<GroupStatus> = reach.client.get_json("/v1/groups").await?;
        let forked = find(&groups, &name)?;
        eprint_line(consequences(&forked).trim_end());
        if !yes
            && !super::is_confirmed(if forked.engine == EngineKind::Files {
                "Set them aside?"
            } else {
                "Discard them?"
            })
            .await
        {
            let next =
                format!("to discard them without a question: biplane database rejoin {name} --yes");
            return Err(Failure::failed("the rejoin was not confirmed: nothing has changed", next));
        }
        let Forked { database, group, plane, fork, .. } = forked;
        let path = format!("/v1/groups/{group}/rejoin");
        let body = RejoinBody { fork: fork.id.clone(), reason };
        let sent = reach.client.post_json::<_, ()>(&path, &body, None).await;
        sent.map_err(|error| Failure::unsettled(error, "it is safe to repeat the command"))?;
        output(context.shared.json, &forked, || {
            format!("{database} on {plane} now rejoins; `biplane status` shows its progress\n")
        })?;
        Ok(Exit::Done)
    })?
}

/// Finds the forked server of the database `name`, or else of the group `name`.
fn find<'a>(groups: &'a [GroupStatus], name: &ServiceName) -> Result<Forked<'a>, Failure> {
    let (group, database) = super::named(groups, name)?;
    let (plane, _, fork) = database.forked().ok_or_else(|| not_forked(group, database))?;
    let store = database
        .stores
        .iter()
        .find(|it| it.servers.get(plane).is_some_and(|it| it.fork.as_ref() == Some(fork)));
    Ok(Forked {
        database: store.map_or(&database.name, |it| &it.name),
        group,
        plane,
        fork,
        engine: store.map_or(database.engine, |it| it.engine),
    })
}

fn not_forked(group: &GroupName, database: &DatabaseSummary) -> Failure {
    let roles = database.servers.iter().map(|(plane, it)| format!("{} on {plane}", it.role));
    let roles = roles.collect::<Vec<_>>().join(", ");
    Failure::failed(
        format!("no server of {} waits for permission to rejoin: it is {roles}", database.name),
        format!("`biplane ready {group}` shows whether the standby needs anything else"),
    )
}

/// Describes what is discarded, and what remains of it.
fn consequences(Forked { database, plane, fork, engine, .. }: &Forked<'_>) -> String {
    if *engine == EngineKind::Files {
        return wrapped(
            &format!(
                "{database} on {plane} has files that the active plane may lack. To become a standby again, it sets them aside."
            ),
            "",
        );
    }
    let what = format!(
        "{database} on {plane} has {} that the primary lacks. To become a standby again, it discards them.",
        transactions(fork.transactions)
    );
    let copy = match &fork.saved {
        Some(path) => format!("That host will keep a copy in {}", printable(path)),
        None => "They are NOT saved. If you need them, back up that server first.".to_owned(),
    };
    let mut text = wrapped(&what, "") + &wrapped(&copy, "");
    if fork.transactions.is_none() {
        let why = "Biplane cannot count them. Unless that server is a new installation that has never had users, \
                   assume that they are real writes.";
        text += &wrapped(why, "");
    } else if *engine == EngineKind::Postgresql {
        // PostgreSQL's copy is raw WAL, and the rejoin overwrites the rows.
        let how = "To read their rows, first start a copy of that server: see \"When the old primary returns\" in \
                   docs/guides/postgresql.md";
        text += &wrapped(how, "");
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::output::show::database::tests::group;

    fn name(text: &str) -> ServiceName {
        ServiceName::new(text).unwrap()
    }

    #[test]
    fn fork_is_found_by_database_or_group_and_described() {
        let fork = json!({ "id": "f1", "transactions": 37, "saved": "/srv/forks/f1" });
        let groups = [group(&json!({ "role": "forked", "fork": fork }))];
        for given in ["orders", "shop"] {
            let forked = find(&groups, &name(given)).unwrap();
            assert_eq!((forked.group.as_str(), forked.plane.as_str()), ("shop", "west"));
            let text = consequences(&forked);
            assert!(text.contains("37 transactions") && text.contains("/srv/forks/f1"), "{text}");
            assert!(text.contains("docs/guides/postgresql.md"), "{text}");
        }
        assert!(find(&groups, &name("other")).unwrap_err().what.contains("no database `other`"));
    }

    #[test]
    fn fork_that_is_not_saved_says_so() {
        let groups = [group(&json!({ "role": "forked", "fork": { "id": "f1" } }))];
        let text = consequences(&find(&groups, &name("orders")).unwrap());
        assert!(text.contains("unknown number") && text.contains("NOT saved"), "{text}");
        assert!(text.contains("new installation") && text.contains("real writes"), "{text}");
    }

    #[test]
    fn server_that_has_rejoined_has_nothing_to_discard() {
        let groups = [group(&json!({ "role": "standby", "fork": { "id": "f1" } }))];
        let failure = find(&groups, &name("orders")).unwrap_err();
        assert!(failure.what.contains("standby on west"), "{failure}");
    }
}
