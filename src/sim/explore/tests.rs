//! Tests that the search's branches replay from their scenario files, and which moments are new.

use super::*;

#[test]
fn branch_of_a_copied_world_is_the_same_run_as_its_scenario_file() {
    let mut search = Search::new(1);
    search.branches = FIRST_CLUSTERS - 3;
    let mut copied = 0;
    for _ in 0..10 {
        let before = search.simulated;
        let (branch, violation) = search.run_branch();
        let text = branch.scenario().text(&[]);
        assert_eq!(violation, None, "{text}");
        let mut scenario = Scenario::parse(&text).unwrap_or_else(|why| panic!("{why:?}\n{text}"));
        scenario.params.replay = false;
        assert_eq!(scenario.run(false).digest, branch.world.trace().digest.value(), "{text}");
        copied += usize::from(search.simulated - before + SECOND < branch.world.now());
    }
    assert!(copied >= 3, "only {copied} branches began in the middle of a run");
}

#[test]
fn every_drawn_disturbance_can_be_written_and_read() {
    let rng = &mut Rng::stream(1, Stream::Search);
    for _ in 0..150 {
        let (params, mut actions) = draw_start(rng);
        let scene = Scene::of(&World::new(params.clone()));
        actions.extend((0..30).flat_map(|_| scene.disturbance(rng, true)));
        actions.extend(scene.healing(rng).0);
        let drawn = Scenario {
            params,
            actions,
            length: 200 * SECOND,
            promises: true,
            ..Scenario::default()
        };
        let text = drawn.text(&[]);
        let read = Scenario::parse(&text).unwrap_or_else(|why| panic!("{why:?}\n{text}"));
        assert_eq!((read.actions, read.params.cluster()), (drawn.actions, drawn.params.cluster()));
    }
}

#[test]
fn moment_is_new_for_a_new_state_or_a_new_pair_of_step_and_fault() {
    let mut corpus = Corpus::default();
    let [fencing, paused] = ["fencing", "paused"].map(|it| corpus.facts.id(Topic::Switchover, it));
    let [disk, partition] = ["disk", "partition"].map(|it| corpus.facts.id(Topic::Fault, it));
    for (state, is_new) in [
        (&[fencing][..], true),
        (&[fencing], false),
        (&[fencing, disk, partition], true),
        (&[fencing, disk], false),
        (&[paused], true),
        (&[paused, disk], true),
    ] {
        assert_eq!(corpus.visit(&[], state), is_new, "{state:?}");
    }
}
