//! Reads the credentials and configuration files of the AWS CLI.

/// Returns the value of `key` in a profile. The section is `[NAME]`, or `[profile NAME]` as in the
/// file `config`.
pub(super) fn value_in(text: &str, profile: &str, key: &str) -> Option<String> {
    let mut is_inside = false;
    for line in text.lines().map(str::trim) {
        if let Some((header, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            let header = header.trim();
            is_inside = header == profile
                || header.strip_prefix("profile ").is_some_and(|name| name.trim() == profile);
        } else if let Some((name, value)) = line.split_once('=')
            && is_inside
            && name.trim().eq_ignore_ascii_case(key)
        {
            return Some(value.trim().to_owned());
        }
    }
    None
}

/// Splits a command line into words as a shell does, but expands nothing. Returns `None` if a
/// quotation or an escape is not closed.
pub(super) fn split_words(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match (quote, c) {
            (None, ' ' | '\t') => words.extend(word.take()),
            (None, '"' | '\'') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (Some(open), _) if c == open => quote = None,
            (None | Some('"'), '\\') => {
                let (next, word) = (chars.next()?, word.get_or_insert_default());
                if quote.is_some() && !matches!(next, '"' | '\\') {
                    word.push('\\');
                }
                word.push(next);
            }
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn profile_lookup_ignores_other_sections_and_comments() {
        let text = "[default]\n# aws_session_token = old\nAWS_ACCESS_KEY_ID=a\n\n\
                    [dns]\naws_access_key_id = b\naws_session_token = c==\n\
                    [ profile  pod ] # EKS\nrole_arn = d\n";
        assert_eq!(value_in(text, "default", "aws_access_key_id").unwrap(), "a");
        assert_eq!(value_in(text, "default", "aws_session_token"), None);
        assert_eq!(value_in(text, "dns", "aws_session_token").unwrap(), "c==");
        assert_eq!(value_in(text, "pod", "role_arn").unwrap(), "d");
        assert_eq!(value_in(text, "other", "aws_access_key_id"), None);
    }

    #[test]
    fn command_line_is_split_like_a_shell_without_expansion() {
        let words = split_words(r#" "/my tools/x"  --a='b "c'  d\ e "" "\$f\"" $HOME"#).unwrap();
        assert_eq!(words, ["/my tools/x", "--a=b \"c", "d e", "", "\\$f\"", "$HOME"]);
        assert_eq!([split_words("a 'b"), split_words("a\\")], [None, None]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn quoted_words_come_back_unchanged(words in prop::collection::vec("[a \t'\"\\\\é]{0,6}", 0..5)) {
            let quote = |word: &String| format!("'{}'", word.replace('\'', r"'\''"));
            let line = words.iter().map(quote).collect::<Vec<_>>().join(" ");
            prop_assert_eq!(split_words(&line), Some(words));
        }
    }
}
