//! "Did you mean" suggestions for misspelled words.

/// Maximum number of known words that are compared with a misspelled word.
const MAX_CANDIDATES: usize = 1_000;
/// Maximum length, in characters, of a misspelled word that gets a suggestion.
const MAX_WORD_CHARS: usize = 64;

/// Returns the known word closest to `word`, if it differs by at most two edits and by fewer edits
/// than half the length of `word`.
pub fn nearest<'w>(word: &str, known: impl IntoIterator<Item = &'w str>) -> Option<&'w str> {
    let length = word.chars().count();
    if length > MAX_WORD_CHARS {
        return None;
    }
    known
        .into_iter()
        .take(MAX_CANDIDATES)
        .map(|candidate| (distance(word, candidate), candidate))
        .filter(|(edits, _)| *edits <= 2 && 2 * edits < length.max(2))
        .min()
        .map(|(_, candidate)| candidate)
}

/// Returns the edit distance (optimal string alignment). An edit inserts, deletes or replaces a
/// character, or swaps two adjacent ones.
fn distance(a: &str, b: &str) -> usize {
    let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
    let first: Vec<usize> = (0..=b.len()).collect();
    let (mut older, mut above) = (first.clone(), first);
    for i in 1..=a.len() {
        let mut row = vec![i; b.len() + 1];
        for j in 1..=b.len() {
            let change = above[j - 1] + usize::from(a[i - 1] != b[j - 1]);
            row[j] = change.min(row[j - 1] + 1).min(above[j] + 1);
            if i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] {
                row[j] = row[j].min(older[j - 2] + 1);
            }
        }
        older = std::mem::replace(&mut above, row);
    }
    above[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_for_typos_but_not_for_unrelated_words() {
        let known = ["interval", "timeout", "fall", "id"];
        for (word, meant) in [
            ("intervall", Some("interval")),
            ("tiemout", Some("timeout")),
            ("fal", Some("fall")),
            ("flal", Some("fall")),
            ("di", None),
            ("xy", None),
            ("", None),
            ("dwell", None),
        ] {
            assert_eq!(nearest(word, known), meant, "{word}");
        }
        assert_eq!(nearest(&"a".repeat(100_000), known), None);
    }

    #[test]
    fn candidates_beyond_the_limit_are_ignored() {
        let strangers = |count: usize| std::iter::repeat_n("stranger", count).chain(["interval"]);
        assert_eq!(nearest("intervall", strangers(MAX_CANDIDATES - 1)), Some("interval"));
        assert_eq!(nearest("intervall", strangers(MAX_CANDIDATES)), None);
    }

    #[test]
    fn word_over_the_length_limit_gets_no_suggestion() {
        for (length, guessed) in [(MAX_WORD_CHARS, true), (MAX_WORD_CHARS + 1, false)] {
            // `ä` takes two bytes, and the limit counts characters.
            let (word, meant) = ("ä".repeat(length), "ä".repeat(length - 1));
            let known = [meant.as_str()];
            assert_eq!(nearest(&word, known), guessed.then_some(meant.as_str()), "{length}");
        }
    }
}
