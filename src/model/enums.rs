//! Macros that declare a fieldless enum together with the list of its variants and their names, so
//! that neither can miss a variant.
//!
//! `strum` would need each stored name twice, once for itself and once for serde.

/// Declares an enum with a constant `ALL` that lists its variants.
#[macro_export]
macro_rules! listed {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$doc:meta])* $variant:ident $(= $number:literal)?,)* }) => {
        $(#[$meta])*
        $vis enum $name { $($(#[$doc])* $variant $(= $number)?,)* }

        impl $name {
            /// Every variant, in the order of declaration.
            $vis const ALL: [Self; [$(Self::$variant),*].len()] = [$(Self::$variant),*];
        }
    };
}

/// Declares an enum from `Variant = "name"` lines, and generates `ALL`, `as_str`, `from_name`,
/// `Display` and the comparison with a `String` for it.
#[macro_export]
macro_rules! labelled {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$doc:meta])* $variant:ident = $text:literal,)* }) => {
        $crate::enums::listed! { $(#[$meta])* $vis enum $name { $($(#[$doc])* $variant,)* } }

        impl $name {
            /// Returns the variant's machine-readable name.
            $vis const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// Returns the variant with exactly this name.
            $vis fn from_name(name: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|variant| variant.as_str() == name)
            }
        }

        /// Documents of the API hold the name, so that a newer controller can add variants.
        impl PartialEq<$name> for String {
            fn eq(&self, variant: &$name) -> bool {
                self == variant.as_str()
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}

/// Like [`labelled`], for an enum that derives `Serialize` or `Deserialize`. The same names are
/// used for serialisation.
#[macro_export]
macro_rules! named {
    ($(#[$meta:meta])* $vis:vis enum $name:ident { $($(#[$doc:meta])* $variant:ident = $text:literal,)* }) => {
        $crate::enums::labelled! {
            $(#[$meta])*
            $vis enum $name { $($(#[$doc])* #[serde(rename = $text)] $variant = $text,)* }
        }
    };
}

pub use {labelled, listed, named};

#[cfg(test)]
mod tests {
    named! {
        #[derive(Clone, Copy, Debug, PartialEq, serde::Serialize)]
        enum Light {
            Red = "stop",
            Green = "go-on",
        }
    }

    #[test]
    fn display_from_name_and_serde_use_same_name() {
        assert_eq!(Light::ALL, [Light::Red, Light::Green]);
        assert_eq!(format!("{:>6}", Light::Red), "  stop");
        assert_eq!(serde_json::to_string(&Light::Green).unwrap(), r#""go-on""#);
        assert_eq!(["go-on", "Green"].map(Light::from_name), [Some(Light::Green), None]);
    }
}
