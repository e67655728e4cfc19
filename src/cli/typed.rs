//! Names as people type them: in capitals, or with a copied space. Names only have lower-case letters, so the meaning is clear.

use biplane_kernel::domain::NameError;

/// A name of any kind, from the command line.
pub(super) fn name<N: TryFrom<String, Error = NameError>>(text: &str) -> Result<N, NameError> {
    N::try_from(text.trim().to_ascii_lowercase()).map_err(|_| NameError(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use biplane_kernel::domain::GroupName;

    use super::*;

    #[test]
    fn a_name_in_capitals_is_taken_and_what_is_no_name_is_told_as_it_was_typed() {
        for typed in ["shop", "Shop", "SHOP", " shop "] {
            assert_eq!(name::<GroupName>(typed).unwrap().as_str(), "shop");
        }
        let error = name::<GroupName>("Shop!").unwrap_err().to_string();
        assert!(error.starts_with("`Shop!` is not a name"), "{error}");
    }
}
