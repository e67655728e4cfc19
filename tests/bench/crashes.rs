//! Simulates a switchover with a crash at every possible point, under all oracles. The leader or an
//! agent dies after the first output of its state machine, then after its second, and so on, until
//! the switchover finishes before the crash.

use biplane_sim::counts::Class;
use biplane_sim::scenario::{Scenario, Unmet};

/// An upper bound on the number of outputs in a switchover.
const MOST: usize = 20_000;

/// The processes that crash, each as a label and a scenario action.
const LEADER: (&str, &str) = ("the leader", "doom leader after $n outputs for 3s");
const SOURCE: (&str, &str) = ("the agent that acts", "agent 1 dies after $n outputs for 3s");
const TARGET: (&str, &str) = ("the agent that is to act", "agent 2 dies after $n outputs for 3s");

/// A kind of group, the scenario lines that it needs, and the kinds of switchover and the victims
/// to try.
struct Case {
    group: &'static str,
    needs: &'static str,
    kinds: &'static [&'static str],
    victims: &'static [(&'static str, &'static str)],
}

const CASES: [Case; 5] = [
    Case { group: "shared", needs: "", kinds: &["planned", "forced"], victims: &[LEADER] },
    Case {
        group: "shared, with programs",
        needs: "cluster hooks on\n",
        kinds: &["planned", "forced"],
        victims: &[LEADER],
    },
    Case {
        group: "exclusive",
        needs: "cluster exclusive 2s\n",
        kinds: &["planned", "forced"],
        victims: &[LEADER, SOURCE, TARGET],
    },
    Case {
        group: "exclusive, with programs",
        needs: "cluster exclusive 2s\ncluster hooks on\n",
        kinds: &["planned", "forced"],
        victims: &[LEADER, SOURCE, TARGET],
    },
    // Agents 1 and 3 are unreachable, and keep their service running until a device fences them.
    Case {
        group: "exclusive, its hosts cut off by a device",
        needs: "cluster exclusive 2s\ncluster on_loss keep\ncluster devices\n\
                at 9500ms agent 1 is-cut-off for 15s\nat 9500ms agent 3 is-cut-off for 15s\n",
        kinds: &["forced"],
        victims: &[LEADER],
    },
];

/// The results of the runs of one combination.
#[derive(Debug, Default)]
struct Tally {
    places: usize,
    done: usize,
    undone: usize,
    not_begun: usize,
    /// The number of runs in which a hook ran twice.
    again: usize,
}

/// Tries every `step`-th crash point of each case.
pub(crate) fn run(step: usize) {
    let mut places = 0;
    for Case { group, needs, kinds, victims } in CASES {
        for kind in kinds {
            for (victim, dies) in victims {
                let tally = enumerate(needs, kind, dies, step);
                let Tally { places: tried, done, undone, not_begun, again } = tally;
                println!(
                    "    {group}, {kind}, {victim} dies: {tried} places; {done} done, {undone} undone, {not_begun} not begun; in {again} \
                     one program ran twice"
                );
                assert!(tried > 1, "nobody died in the middle");
                places += tried;
            }
        }
    }
    println!("    {places} places in all: each ended right, and no promise was broken");
}

fn enumerate(needs: &str, kind: &str, dies: &str, step: usize) -> Tally {
    let mut tally = Tally::default();
    for outputs in (0..MOST).step_by(step) {
        let text = scenario(needs, kind, dies, outputs);
        let scenario = Scenario::parse(&text).unwrap_or_else(|why| panic!("{text}{why:?}"));
        let report = scenario.run(false);
        let reported = |words: &str| report.story.iter().position(|line| line.contains(words));
        let done = reported("the switchover of shop is done");
        let right = report.violation.is_none()
            && ended_on_right_plane(&report.unmet, done.is_some(), needs);
        assert!(right, "{text}{:?}\n{:#?}\n{:#?}", report.violation, report.unmet, report.story);
        // A fencing device also kills agents, so look only for the intended victim.
        let victim = |line: &&String| line.contains("agent-") == dies.starts_with("agent");
        let mut deaths = report.story.iter().filter(victim).filter(|line| line.ends_with(" dies"));
        let died = deaths.next().and_then(|line| report.story.iter().position(|it| it == line));
        // A new leader cannot know whether the hook that was running at the crash has finished.
        // That hook runs again, and no other does.
        let again = report.counts.of(Class::ProgramAgain);
        assert!(again <= 1, "{text}programs ran {again} times more than once\n{:#?}", report.story);
        tally.again += usize::from(again == 1);
        tally.places += 1;
        tally.done += usize::from(done.is_some());
        tally.undone += usize::from(reported("undone").is_some());
        tally.not_begun += usize::from(reported(&format!("{kind} switchover of shop")).is_none());
        if died.is_none_or(|died| done.is_some_and(|done| done < died)) {
            return tally;
        }
    }
    panic!("a switchover has more than {MOST} outputs")
}

/// Returns whether the group ended on the right plane: the target if the switchover finished, and
/// the source otherwise. An exclusive group must also run only there.
///
/// The scenario cannot know the outcome, so it has expectations for both planes. Exactly those for
/// the wrong plane must be unmet.
fn ended_on_right_plane(unmet: &[Unmet], done: bool, needs: &str) -> bool {
    let away = if done { "on east" } else { "on west" };
    let demands = 1 + usize::from(needs.contains("exclusive"));
    unmet.len() == demands && unmet.iter().all(|unmet| unmet.demand.ends_with(away))
}

fn scenario(needs: &str, kind: &str, dies: &str, outputs: usize) -> String {
    let forced = if kind == "forced" { " forced" } else { "" };
    let dies = dies.replace("$n", &outputs.to_string());
    let acts = if needs.contains("exclusive") {
        "must hold shop acts on east\nmust hold shop acts on west\n"
    } else {
        ""
    };
    format!(
        "seed 1\ncluster mode ask\n{needs}at 10s {dies}\nat 10s ask leader switch shop to west{forced}\nrun 40s\n\
         never switchover stuck\nmust hold shop on east\nmust hold shop on west\n{acts}must rest\n"
    )
}
