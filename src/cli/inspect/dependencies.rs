//! `biplane dependencies`: what each group needs, and what the loss of a site would break.

use std::collections::BTreeMap;

use biplane_kernel::controller::{Dependencies, Dependency, DependencyKind};
use biplane_model::GroupName;

use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::render::{listed, printable, wrapped};
use crate::output::show::comparison::labelled;
use crate::{Context, block_on, output, typed};

/// Arguments of `biplane dependencies`.
#[derive(Clone, Debug, clap::Args)]
pub struct DependenciesArgs {
    /// Only what this group needs, and what needs it
    #[arg(value_parser = typed::name::<GroupName>)]
    group: Option<GroupName>,
}

pub(crate) fn run(args: &DependenciesArgs, context: &Context) -> Result<Exit, Failure> {
    let reach = Reach::open(&context.shared)?;
    let mut graph: Dependencies = block_on(reach.show("/v1/dependencies"))??;
    if let Some(group) = &args.group {
        block_on(reach.show::<serde::de::IgnoredAny>(&format!("/v1/groups/{group}")))??;
        // The caller of an observed edge may be any group on its host.
        graph.edges.retain(|it| {
            it.caller.as_ref().is_none_or(|it| it == group) || it.callee == args.group
        });
    }
    output(context.shared.json, &graph, || words(&graph))?;
    reach.shown()
}

pub(crate) fn callee_words(edge: &Dependency) -> String {
    let Dependency { to, detail, .. } = edge;
    if detail.is_empty() { to.clone() } else { format!("{to} ({detail})") }
}

fn edge_words(edge: &Dependency) -> String {
    let verb = match edge.kind {
        DependencyKind::Calls => "calls",
        DependencyKind::Follows => "follows",
        DependencyKind::Gate => "may move only to the plane of",
        DependencyKind::After => "moves after",
        DependencyKind::Shared => "uses the shared service",
        DependencyKind::Observed => "connects to",
    };
    let lost =
        edge.lost_with.as_ref().map(|site| format!(": LOST WITH SITE {site}")).unwrap_or_default();
    let pages = (!edge.pages.is_empty()).then(|| format!(", which breaks {}", listed(&edge.pages)));
    format!("{verb} {}{lost}{}", callee_words(edge), pages.unwrap_or_default())
}

fn words(Dependencies { edges, agents }: &Dependencies) -> String {
    let mut text = String::new();
    for of_caller in edges.chunk_by(|one, next| one.from == next.from) {
        text += &format!("{}\n", printable(&of_caller[0].from));
        text.extend(
            of_caller
                .iter()
                .map(|it| format!("  {}", wrapped(&printable(&edge_words(it)), "    "))),
        );
    }
    text += if edges.is_empty() { "no dependency is known\n\n" } else { "\n" };
    let mut by_job: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for (name, agent) in agents {
        match &agent.fault {
            Some(fault) => text += &labelled(&format!("agent {name} cannot make a cut"), fault),
            None if agent.watches => {
                by_job.entry(format!("agents that watch {}", agent.plane)).or_default().push(name)
            }
            None => by_job
                .entry(format!("agents with a hook for {}", agent.plane))
                .or_default()
                .push(name),
        }
    }
    text.extend(by_job.iter().map(|(job, names)| labelled(job, &listed(names))));
    if agents.is_empty() {
        text += &wrapped(
            "No agent watches connections to the other plane. To start one, write [isolation] into agent.toml on each host of the standby.",
            "",
        );
    }
    text
}
