//! The iterators of sorted maps and sets. All go in the order of the keys, from either end.

use std::{slice, vec};

use super::runs::{Position, Runs};

/// The rest of a run, whole runs, and the start of a run.
#[derive(Clone, Debug)]
struct Walk<R, I> {
    front: I,
    middle: R,
    back: I,
}

type Shared<'a, T> = Walk<slice::Iter<'a, Vec<T>>, slice::Iter<'a, T>>;
type Exclusive<'a, T> = Walk<slice::IterMut<'a, Vec<T>>, slice::IterMut<'a, T>>;
type Owned<T> = Walk<vec::IntoIter<Vec<T>>, vec::IntoIter<T>>;

impl<R, I> Walk<R, I>
where
    R: DoubleEndedIterator<Item: IntoIterator<IntoIter = I>>,
    I: DoubleEndedIterator + Default,
{
    fn over(middle: R) -> Self {
        Self { front: I::default(), middle, back: I::default() }
    }

    fn first(&mut self) -> Option<I::Item> {
        loop {
            if let Some(item) = self.front.next() {
                return Some(item);
            }
            let Some(run) = self.middle.next() else { return self.back.next() };
            self.front = run.into_iter();
        }
    }

    fn last(&mut self) -> Option<I::Item> {
        loop {
            if let Some(item) = self.back.next_back() {
                return Some(item);
            }
            let Some(run) = self.middle.next_back() else { return self.front.next_back() };
            self.back = run.into_iter();
        }
    }
}

/// The items from `from` until before `to`.
fn between<T>(all: &Runs<T>, from: Position, to: Position) -> Shared<'_, T> {
    let (runs, mut walk) = (all.runs(), Walk::over([].iter()));
    if from < to && from.run == to.run {
        walk.front = runs[from.run].as_slice()[from.at..to.at].iter();
    } else if from < to {
        walk.front = runs[from.run].as_slice()[from.at..].iter();
        walk.middle = runs[from.run + 1..to.run].iter();
        walk.back = runs[to.run].as_slice()[..to.at].iter();
    }
    walk
}

/// Both directions of an iterator whose field `walk` yields entries. `ascending` marks items that
/// are in order, so that their minimum and maximum take no search.
macro_rules! both_ways {
    ($name:ty, $item:ty, |$entry:pat_param| $make:expr $(, counted by $left:ident)? $(; $ordered:ident)?) => {
        #[allow(clippy::extra_unused_lifetimes, reason = "iterators that own their items have none")]
        impl<'a, K, V> Iterator for $name {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                let $entry = self.walk.first()?;
                $(self.$left -= 1;)?
                Some($make)
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }

            $(fn size_hint(&self) -> (usize, Option<usize>) {
                (self.$left, Some(self.$left))
            })?

            $(both_ways!($ordered $item);)?
        }

        #[allow(clippy::extra_unused_lifetimes, reason = "iterators that own their items have none")]
        impl<'a, K, V> DoubleEndedIterator for $name {
            fn next_back(&mut self) -> Option<$item> {
                let $entry = self.walk.last()?;
                $(self.$left -= 1;)?
                Some($make)
            }
        }

        $(#[allow(clippy::extra_unused_lifetimes, reason = "iterators that own their items have none")]
        impl<'a, K, V> ExactSizeIterator for $name {
            fn len(&self) -> usize {
                self.$left
            }
        })?
    };
    (ascending $item:ty) => {
        fn min(mut self) -> Option<$item> {
            self.next()
        }

        fn max(mut self) -> Option<$item> {
            self.next_back()
        }
    };
}

/// An iterator over a whole map that is shared.
macro_rules! shared {
    ($(#[$doc:meta])* $name:ident, $item:ty, |$entry:pat_param| $make:expr $(; $ordered:ident)?) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<'a, K, V> {
            walk: Shared<'a, (K, V)>,
            left: usize,
        }

        impl<'a, K, V> $name<'a, K, V> {
            pub(super) fn new(all: &'a Runs<(K, V)>) -> Self {
                Self { walk: Walk::over(all.runs().iter()), left: all.len() }
            }
        }

        impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                Self { walk: self.walk.clone(), left: self.left }
            }
        }

        both_ways!($name<'a, K, V>, $item, |$entry| $make, counted by left $(; $ordered)?);
    };
}

/// An iterator over a whole map whose values may change.
macro_rules! exclusive {
    ($(#[$doc:meta])* $name:ident, $item:ty, |$entry:pat_param| $make:expr) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<'a, K, V> {
            walk: Exclusive<'a, (K, V)>,
            left: usize,
        }

        impl<'a, K, V> $name<'a, K, V> {
            pub(super) fn new(all: &'a mut Runs<(K, V)>) -> Self {
                Self { left: all.len(), walk: Walk::over(all.runs_mut().iter_mut()) }
            }
        }

        both_ways!($name<'a, K, V>, $item, |$entry| $make, counted by left);
    };
}

/// An iterator that consumes a map.
macro_rules! owned {
    ($(#[$doc:meta])* $name:ident, $item:ty, |$entry:pat_param| $make:expr) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<K, V> {
            walk: Owned<(K, V)>,
            left: usize,
        }

        impl<K, V> $name<K, V> {
            pub(super) fn new(all: Runs<(K, V)>) -> Self {
                Self { left: all.len(), walk: Walk::over(all.into_runs().into_iter()) }
            }
        }

        both_ways!($name<K, V>, $item, |$entry| $make, counted by left);
    };
}

/// An iterator over a part of a map.
macro_rules! partial {
    ($(#[$doc:meta])* $name:ident, $item:ty, |$entry:pat_param| $make:expr) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub struct $name<'a, K, V> {
            walk: Shared<'a, (K, V)>,
        }

        impl<'a, K, V> $name<'a, K, V> {
            pub(super) fn new(all: &'a Runs<(K, V)>, (from, to): (Position, Position)) -> Self {
                Self { walk: between(all, from, to) }
            }
        }

        impl<K, V> Clone for $name<'_, K, V> {
            fn clone(&self) -> Self {
                Self { walk: self.walk.clone() }
            }
        }

        both_ways!($name<'a, K, V>, $item, |$entry| $make; ascending);
    };
}

shared! {
    /// The entries of a map.
    Iter, (&'a K, &'a V), |(key, value)| (key, value); ascending
}
shared! {
    /// The keys of a map, or the items of a set.
    Keys, &'a K, |(key, _)| key; ascending
}
shared! {
    /// The values of a map.
    Values, &'a V, |(_, value)| value
}
exclusive! {
    /// The entries of a map, with values that may change.
    IterMut, (&'a K, &'a mut V), |(key, value)| (&*key, value)
}
exclusive! {
    /// The values of a map, which may change.
    ValuesMut, &'a mut V, |(_, value)| value
}
owned! {
    /// The entries of a consumed map.
    IntoIter, (K, V), |entry| entry
}
owned! {
    /// The keys of a consumed map, or the items of a consumed set.
    IntoKeys, K, |(key, _)| key
}
owned! {
    /// The values of a consumed map.
    IntoValues, V, |(_, value)| value
}
partial! {
    /// The entries of a map whose keys are in a range.
    Range, (&'a K, &'a V), |(key, value)| (key, value)
}
partial! {
    /// The items of a set that are in a range.
    KeyRange, &'a K, |(key, _)| key
}
