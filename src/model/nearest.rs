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
        .map(|candidate| (strsim::osa_distance(word, candidate), candidate))
        .filter(|(edits, _)| *edits <= 2 && 2 * edits < length.max(2))
        .min()
        .map(|(_, candidate)| candidate)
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
            let word = "ä".repeat(length);
            let meant = "ä".repeat(length - 1);
            let known = [meant.as_str()];
            assert_eq!(nearest(&word, known), guessed.then_some(meant.as_str()), "{length}");
        }
    }
}
