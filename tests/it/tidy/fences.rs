//! Checks that each code block of the manual is fenced, and names its language.

/// Returns an error for each indented block, and for each fence without a language.
pub(super) fn faults(page: &str, text: &str) -> Vec<String> {
    let mut faults = Vec::new();
    // The margin is the indentation of the text in the current list item.
    let (mut fenced, mut in_paragraph, mut margin) = (false, false, 0);
    for (line, number) in text.lines().zip(1..) {
        let words = line.trim_start();
        let indent = line.len() - words.len();
        if let Some(language) = words.strip_prefix("```") {
            if !fenced && language.is_empty() {
                faults.push(format!("{page}:{number}: name the language of this block, or `text`"));
            }
            (fenced, in_paragraph) = (!fenced, false);
        } else if fenced || words.is_empty() {
            in_paragraph = false;
        } else {
            if !in_paragraph {
                margin = margin.min(indent);
                if indent >= margin + 4 {
                    faults.push(format!("{page}:{number}: put this block between fences"));
                }
            }
            margin = marker_width(words).map_or(margin, |width| indent + width);
            in_paragraph = !line.starts_with('#');
        }
    }
    faults
}

/// Returns the width of the marker and its space, if the line begins a list item.
fn marker_width(words: &str) -> Option<usize> {
    let (marker, _) = words.split_once(' ')?;
    let numbered = marker.strip_suffix('.').is_some_and(|number| number.parse::<u8>().is_ok());
    (marker == "-" || numbered).then_some(marker.len() + 1)
}

#[test]
fn indented_blocks_and_bare_fences_are_detected() {
    for bad in ["# A\n    a", "a\n\n    b", "1. a\n\n       b", "- a\n\nb\n\n    c", "```\na\n```"]
    {
        assert_eq!(faults("page", bad).len(), 1, "{bad}");
    }
    for good in ["a\n    b", "10. a\n\n    b", "- a\n\n  ```sh\n  b\n\n      c\n  ```"] {
        assert_eq!(faults("page", good), Vec::<String>::new());
    }
}
