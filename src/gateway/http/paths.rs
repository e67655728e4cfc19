//! Groups paths into patterns, and names them without visitors' secrets. A name goes into alarms,
//! chats and the audit log, from which nothing can be removed.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Mutex, PoisonError};

use biplane_kernel::served::limits::SEVERAL;

/// Number of segments by which paths are grouped.
const SEGMENTS: usize = 3;
/// A longer segment counts as an id.
const SEGMENT_BYTES: usize = 24;
/// Number of prefixes whose clients are remembered.
const PREFIXES: usize = 8_192;
/// Most times that a prefix keeps its place against others with the same one.
const DEFENCES: u8 = 8;

/// Returns the first segments of a path, with `*` for ids.
pub(super) fn segments_of(path: &str) -> impl Iterator<Item = &str> {
    all_segments(path).take(SEGMENTS)
}

/// Returns whether a path goes on after those segments.
pub(super) fn is_deep(path: &str) -> bool {
    all_segments(path).nth(SEGMENTS).is_some()
}

fn all_segments(path: &str) -> impl Iterator<Item = &str> {
    let is_id = |segment: &str| {
        let digits = segment.bytes().filter(u8::is_ascii_digit).count();
        segment.len() > SEGMENT_BYTES
            || digits > 2
            || digits == segment.len()
            || segment.contains(['@', '%', ';'])
    };
    let segments = path.split('/').filter(|segment| !segment.is_empty());
    segments.map(move |it| if is_id(it) { "*" } else { it })
}

/// The sender of a request, as far as the gateway can tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Visitor {
    /// A hash of the visitor's address.
    One(u32),
    /// Anyone behind a proxy that does not name its clients.
    Anyone,
}

#[derive(Clone, Copy, Debug, Default)]
struct Prefix {
    hash: u32,
    /// The first distinct visitors.
    visitors: [Option<u32>; SEVERAL as usize],
    defences: u8,
}

impl Prefix {
    /// Adds a request, and returns whether several visitors have requested its prefix.
    fn add(&mut self, hash: u32, visitor: u32) -> bool {
        if self.hash == hash {
            self.defences = (self.defences + 1).min(DEFENCES);
        } else if let Some(fewer) = self.defences.checked_sub(1) {
            self.defences = fewer;
            return false;
        } else {
            *self = Self { hash, ..Self::default() };
        }
        if let Some(place) = self.visitors.iter_mut().find(|it| it.is_none_or(|it| it == visitor)) {
            *place = Some(visitor);
        }
        self.visitors.iter().all(Option::is_some)
    }
}

/// Knows which paths several visitors have requested.
#[derive(Debug, Default)]
pub(crate) struct PathNames {
    prefixes: Mutex<Vec<Prefix>>,
    keys: RandomState,
}

impl PathNames {
    /// Returns a hash of a whole path, without its ids.
    pub(super) fn hash(&self, path: &str) -> u64 {
        self.keys.hash_one(Vec::from_iter(all_segments(path)))
    }

    /// Records a request. Returns the name of its path, which ends in `*` where it becomes private.
    pub(super) fn name(&self, path: &str, visitor: Visitor) -> String {
        let mut prefixes = self.prefixes.lock().unwrap_or_else(PoisonError::into_inner);
        prefixes.resize(PREFIXES, Prefix::default());
        let segments = Vec::from_iter(segments_of(path));
        let mut public = 0;
        for (nth, segment) in segments.iter().enumerate() {
            let is_word =
                segment.bytes().all(|it| it.is_ascii_lowercase() || b"-_.*".contains(&it));
            let is_public = match visitor {
                Visitor::Anyone => is_word,
                Visitor::One(visitor) => {
                    let hash = self.keys.hash_one(&segments[..=nth]);
                    let is_directory = nth == 0 && segments.len() > 1 && is_word;
                    prefixes[hash as usize % PREFIXES].add((hash >> 32) as u32, visitor)
                        || is_directory
                }
            };
            public += usize::from(is_public && public == nth);
        }
        let hidden = (public < segments.len()).then_some("*");
        format!("/{}", Vec::from_iter(segments[..public].iter().copied().chain(hidden)).join("/"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_never_named() {
        let names = PathNames::default();
        let paths = ["/", "/api/v2/cart/items", "/users/7/", "/o/9f86d081", "/to/ann@a.test"];
        let name = |path| [1, 2, 3].map(|it| names.name(path, Visitor::One(it)))[2].clone();
        assert_eq!(paths.map(name), ["/", "/api/v2/cart", "/users/*", "/o/*", "/to/*"]);
    }

    #[test]
    fn path_is_named_once_three_visitors_have_requested_it() {
        for (path, private) in
            [("/s/kQzXwPbTnLmR", "/s/*"), ("/abc-defg", "/*"), ("/kQz/edit", "/*")]
        {
            let names = PathNames::default();
            let named = [1, 1, 2, 1, 3].map(|it| names.name(path, Visitor::One(it)));
            assert_eq!(named, [private, private, private, private, path]);
        }
    }

    #[test]
    fn only_words_are_named_behind_a_proxy_that_hides_its_clients() {
        let names = PathNames::default();
        let named = ["/api/login", "/s/kQzXwPbTnLmR"].map(|it| names.name(it, Visitor::Anyone));
        assert_eq!(named, ["/api/login", "/s/*"]);
    }
}
