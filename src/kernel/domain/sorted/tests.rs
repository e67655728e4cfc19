//! Sorted maps and sets do what the standard B-trees do.
#![expect(clippy::disallowed_types, reason = "the standard B-trees are the model")]

use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{SortedMap, SortedSet};

/// Enough keys for a dozen runs.
const KEYS: u16 = 600;

#[derive(Clone, Debug)]
enum Step {
    Insert(Vec<u16>),
    Count(Vec<u16>),
    Remove(u16, u16, usize),
    PopFirst(u8),
    Retain(u16, u16, u16),
    TakeIf(u16),
    SplitOff(u16, bool),
}

fn step() -> impl Strategy<Value = Step> {
    let keys = || prop::collection::vec(0..KEYS, 0..300);
    prop_oneof![
        3 => keys().prop_map(Step::Insert),
        1 => (0..KEYS, 0..KEYS).prop_map(|(from, to)| Step::Insert((from..to).collect())),
        1 => keys().prop_map(Step::Count),
        2 => (0..KEYS, 0..KEYS, 2..40_usize).prop_map(|(a, b, spare)| Step::Remove(a, b, spare)),
        1 => any::<u8>().prop_map(Step::PopFirst),
        1 => (0..KEYS, 0..KEYS, 0..10_u32).prop_map(|(a, b, log)| Step::Retain(a, b, 1 << log)),
        1 => (1..9_u16).prop_map(Step::TakeIf),
        1 => (0..KEYS, any::<bool>()).prop_map(|(key, upper)| Step::SplitOff(key, upper)),
    ]
}

fn bound() -> impl Strategy<Value = fn(u16) -> Bound<u16>> {
    let kinds: [fn(u16) -> Bound<u16>; 3] =
        [Bound::Included, Bound::Excluded, |_| Bound::Unbounded];
    prop::sample::select(kinds.to_vec())
}

fn take(step: Step, map: &mut SortedMap<u16, usize>, model: &mut BTreeMap<u16, usize>) {
    match step {
        Step::Insert(keys) => {
            for (value, key) in keys.into_iter().enumerate() {
                assert_eq!(map.insert(key, value), model.insert(key, value));
                map.check();
            }
        }
        Step::Count(keys) => {
            for key in keys {
                let ours = map.entry(key).and_modify(|count| *count += 1).or_insert(7);
                assert_eq!(ours, model.entry(key).and_modify(|count| *count += 1).or_insert(7));
                assert_eq!(map.entry(key / 2).or_default(), model.entry(key / 2).or_default());
            }
        }
        Step::Remove(a, b, spare) => {
            let keys: Vec<u16> = (a..b).chain((b..a).rev()).collect();
            for key in keys.chunks(spare).flat_map(|keys| &keys[1..]) {
                assert_eq!(map.remove(key), model.remove(key));
                map.check();
            }
        }
        Step::PopFirst(count) => {
            (0..count).for_each(|_| assert_eq!(map.pop_first(), model.pop_first()));
        }
        Step::Retain(a, b, spare) => {
            let keep = || {
                let mut calls = 0;
                move |key: &u16, value: &mut usize| {
                    calls += 1;
                    *value = calls;
                    !(a..b).contains(key) || key.is_multiple_of(spare)
                }
            };
            map.retain(keep());
            model.retain(keep());
        }
        Step::TakeIf(every) => {
            let take = |key: &u16, _: &mut usize| key.is_multiple_of(every);
            assert!(map.take_if(take).into_iter().eq(model.extract_if(.., take)));
        }
        Step::SplitOff(key, upper) => {
            let (ours, theirs) = (map.split_off(&key), model.split_off(&key));
            same(&ours, &theirs);
            same(map, model);
            if upper {
                (*map, *model) = (ours, theirs);
            }
        }
    }
}

fn same(map: &SortedMap<u16, usize>, model: &BTreeMap<u16, usize>) {
    map.check();
    assert!(map.iter().eq(model) && map.iter().rev().eq(model.iter().rev()));
    assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
    assert_eq!(map.first_key_value(), model.first_key_value());
    assert_eq!(map.last_key_value(), model.last_key_value());
    assert!((0..KEYS).all(|key| map.get_key_value(&key) == model.get_key_value(&key)));
}

/// Takes from both ends in turn, and notes what is said to be left.
fn zigzag<I: DoubleEndedIterator>(mut items: I, counted: bool) -> Vec<(I::Item, usize)> {
    let mut seen = Vec::new();
    while let Some(item) = if seen.len() % 3 == 0 { items.next_back() } else { items.next() } {
        seen.push((item, if counted { items.size_hint().0 } else { 0 }));
    }
    assert!(items.next().is_none() && items.next_back().is_none());
    seen
}

fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, rng_seed: RngSeed::Fixed(31), ..ProptestConfig::default() })]

    #[test]
    fn a_map_changes_like_a_b_tree(steps in prop::collection::vec(step(), 1..16)) {
        let (mut map, mut model) = (SortedMap::new(), BTreeMap::new());
        for step in steps {
            take(step, &mut map, &mut model);
            same(&map, &model);
        }
    }

    #[test]
    fn a_map_is_read_like_a_b_tree(
        entries in prop::collection::vec((0..KEYS, 0..9_usize), 0..400),
        (from, length, start, end) in (0..KEYS, 1..KEYS, bound(), bound()),
    ) {
        let mut map = SortedMap::from_iter(entries.clone());
        let mut model = BTreeMap::from_iter(entries);
        let keys = (start(from), end(from + length));
        assert_eq!(zigzag(map.range(keys), false), zigzag(model.range(keys), false));
        assert_eq!(map.range(from + length..from).next(), None);
        assert_eq!(zigzag(map.values(), true), zigzag(model.values(), true));
        assert_eq!(zigzag(map.iter_mut(), true), zigzag(model.iter_mut(), true));
        assert_eq!((map.keys().min(), map.keys().max()), (model.keys().min(), model.keys().max()));
        assert_eq!(map.values().max(), model.values().max());
        assert_eq!(format!("{map:?}"), format!("{model:?}"));
        assert_eq!(zigzag(map.into_iter(), true), zigzag(model.into_iter(), true));
    }

    #[test]
    fn sets_compare_like_b_trees(
        a in prop::collection::vec(0..90_u8, 0..300),
        b in prop::collection::vec(0..90_u8, 0..4),
    ) {
        let both = |items: &[u8]| -> (SortedSet<u8>, BTreeSet<u8>) {
            (items.iter().copied().collect(), items.iter().copied().collect())
        };
        let reversed: Vec<u8> = a.iter().rev().copied().collect();
        let sets = [both(&a), both(&b), both(&reversed)];
        for ((x, model_x), (y, model_y)) in sets.iter().flat_map(|x| sets.iter().map(move |y| (x, y))) {
            assert!(x.difference(y).eq(model_x.difference(model_y)));
            assert!(x.intersection(y).eq(model_x.intersection(model_y)));
            assert_eq!(x.is_subset(y), model_x.is_subset(model_y));
            assert_eq!(x.is_disjoint(y), model_x.is_disjoint(model_y));
            assert_eq!((x == y, x.cmp(y)), (model_x == model_y, model_x.cmp(model_y)));
            assert_eq!(hash_of(x) == hash_of(y), model_x == model_y);
        }
    }
}

#[test]
fn retain_leaves_no_empty_run() {
    let mut map: SortedMap<u16, usize> = (0..KEYS).map(|key| (key, 0)).collect();
    map.retain(|key, _| (200..300).contains(key));
    same(&map, &(200..300).map(|key| (key, 0)).collect());
    map.retain(|_, _| false);
    same(&map, &BTreeMap::new());
}

#[test]
fn maps_with_the_same_keys_differ_by_their_values() {
    assert_ne!(SortedMap::from([(1, 'a'), (2, 'b')]), SortedMap::from([(1, 'a'), (2, 'c')]));
}

#[test]
fn stored_forms_and_schemas_are_those_of_b_trees() {
    type Ours = SortedMap<String, SortedSet<u8>>;
    type Standard = BTreeMap<String, BTreeSet<u8>>;
    let text = r#"{"west":[9],"east":[],"west":[3,1,3]}"#;
    let ours: Ours = serde_json::from_str(text).unwrap();
    let standard: Standard = serde_json::from_str(text).unwrap();
    assert_eq!(serde_json::to_string(&ours).unwrap(), r#"{"east":[],"west":[1,3]}"#);
    let bytes = postcard::to_stdvec(&standard).unwrap();
    assert_eq!(postcard::to_stdvec(&ours).unwrap(), bytes);
    assert_eq!(postcard::from_bytes::<Ours>(&bytes).unwrap(), ours);
    #[cfg(feature = "schemas")]
    assert_eq!(schemars::schema_for!(Ours), schemars::schema_for!(Standard));
    for wrong in ["[]", r#"{"east":{}}"#] {
        let refusal = serde_json::from_str::<Standard>(wrong).unwrap_err().to_string();
        assert_eq!(serde_json::from_str::<Ours>(wrong).unwrap_err().to_string(), refusal);
    }
}

/// A key that counts how often it is compared.
#[derive(PartialEq, Eq)]
struct Counted<'a>(u32, &'a Cell<u32>);

impl Ord for Counted<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.1.update(|count| count + 1);
        self.0.cmp(&other.0)
    }
}

impl PartialOrd for Counted<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[test]
fn sorted_input_takes_one_comparison_a_key_and_a_lookup_takes_few() {
    let comparisons = Cell::new(0);
    let set: SortedSet<_> = (0..100_000).map(|key| Counted(key, &comparisons)).collect();
    assert_eq!(comparisons.replace(0), 99_999);
    assert!(set.contains(&Counted(31_415, &comparisons)));
    assert!(comparisons.get() <= 20, "{} comparisons", comparisons.get());
}
