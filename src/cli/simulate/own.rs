//! `biplane simulate --cluster FILE`: searches random runs of the user's cluster for violated
//! guarantees. Then runs trials, which test its timers and policies under everyday conditions such
//! as a flapping plane.

mod findings;

use std::ops::RangeInclusive;
use std::path::Path;

use biplane_config::{Checked, ClusterText};
use biplane_sim::adopt::{Adopted, adopt};
use biplane_sim::campaign::{Options, spread};
use biplane_sim::trial::{Examiner, Trial};

use super::drawn::TraceOptions;
use super::search::{self, SEEDS};
use super::{SimulateArgs, TrialArg};
use crate::exit::{Exit, Failure};
use crate::{eprint_line, print, print_json};

/// Maximum number of seeds per trial of a cluster file. Problems with settings appear within a few.
const MAX_TRIAL_SEEDS: u64 = 20;

pub(super) fn run(
    args: &SimulateArgs,
    file: &Path,
    traced: &TraceOptions,
    json: bool,
) -> Result<Exit, Failure> {
    let Checked { cluster, warnings, .. } = ClusterText::read(file)?.parse()?;
    let adopted = adopt(&cluster);
    if let (Some(trial), true) = (args.trial, args.story) {
        return story(args, trial.into(), &adopted);
    }
    if !json {
        print(&findings::head(file, &adopted, &warnings));
    }
    let mut report = findings::Report::new(file, &adopted, &warnings);
    let mut unwritten = Ok(Exit::Done);
    if args.trial.is_none() {
        let options = Options { cluster: Some(adopted.cluster.clone()), ..args.options() };
        let searched = search::search(args, traced, options)?;
        report.searched(&searched, args)?;
        if !json {
            print(&searched.text(args, traced));
        }
        unwritten = searched.ended();
    }
    // With `--trace`, skip the trials: a trace shows one run of the search.
    if args.trace.is_none() {
        let one = args.trial.map(|trial| [Trial::from(trial)]);
        let trials = one.as_ref().map_or(&Trial::ALL[..], |one| &one[..]);
        let examiner = Examiner { trials, seeds: trial_seeds(args), jobs: args.threads() };
        let exam = examiner.examine(&adopted.cluster, |what| eprint_line(&what));
        if !json {
            print(&findings::exam(file, &examiner, &exam));
        }
        report.tried(file, &examiner, &exam);
    }
    if json {
        print_json(&report)?;
    }
    unwritten?;
    Ok(if report.passed { Exit::Done } else { Exit::Failed })
}

/// Returns the seeds to use for each trial.
fn trial_seeds(args: &SimulateArgs) -> RangeInclusive<u64> {
    let seeds = args.seeds.clone().unwrap_or(1..=SEEDS);
    *seeds.start()..=(*seeds.end()).min(seeds.start().saturating_add(MAX_TRIAL_SEEDS - 1))
}

/// Prints the main events of each run of a trial.
fn story(args: &SimulateArgs, trial: Trial, adopted: &Adopted) -> Result<Exit, Failure> {
    if let Some(why) = trial.pointless(&adopted.cluster) {
        let what = format!("trial {} does not apply to this cluster: {why}", trial.name());
        return Err(Failure::failed(
            what,
            "choose another trial, or omit --trial to run all that apply",
        ));
    }
    let run = |seed| (seed, trial.run(&adopted.cluster, seed));
    let mut passed = true;
    for (seed, ran) in spread(trial_seeds(args), args.threads(), || true, run) {
        passed &= ran.complaints.is_empty();
        print(&findings::story(trial, seed, &ran));
    }
    Ok(if passed { Exit::Done } else { Exit::Failed })
}

impl From<TrialArg> for Trial {
    fn from(arg: TrialArg) -> Self {
        match arg {
            TrialArg::Calm => Self::Calm,
            TrialArg::Hiccup => Self::Hiccup,
            TrialArg::Flapping => Self::Flapping,
            TrialArg::Outage => Self::Outage,
            TrialArg::Approval => Self::Approval,
        }
    }
}
