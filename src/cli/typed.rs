//! Parses names from the command line, tolerating capitals and surrounding spaces. Valid names are
//! lower case, so this is unambiguous.

use biplane_model::NameError;

/// Parses a name of any kind. The error quotes the text as it was typed.
pub(super) fn name<N: TryFrom<String, Error = NameError>>(text: &str) -> Result<N, NameError> {
    N::try_from(text.trim().to_ascii_lowercase()).map_err(|_| NameError(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use biplane_model::GroupName;

    use super::*;

    #[test]
    fn names_are_normalised_and_errors_quote_the_original() {
        for typed in ["shop", "Shop", "SHOP", " shop "] {
            assert_eq!(name::<GroupName>(typed).unwrap().as_str(), "shop");
        }
        let error = name::<GroupName>("Shop!").unwrap_err().to_string();
        assert!(error.starts_with("`Shop!` is not a name"), "{error}");
    }
}
