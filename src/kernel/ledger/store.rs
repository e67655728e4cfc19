//! Declares the type in which a capability keeps its part of the state.

/// Declares a struct with a getter for each field. The visibility of a field says who can change it; the whole ledger can read it.
macro_rules! store {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $vis:vis $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub(crate) struct $name { $($(#[$about])* $vis $field: $type,)* }

        impl $name {
            $(#[inline] pub(crate) const fn $field(&self) -> &$type { &self.$field })*

            /// Builds the store from the fields of a snapshot.
            pub(crate) const fn restore($($field: $type),*) -> Self { Self { $($field),* } }

            /// All fields, for code that must not compile if it misses one.
            pub(crate) const fn parts(&self) -> ($(&$type,)*) { ($(&self.$field,)*) }
        }
    };
}

pub(super) use store;
