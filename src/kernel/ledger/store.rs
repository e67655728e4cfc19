//! The macro that declares a store: the part of the replicated state that belongs to one capability
//! (a feature such as drills or leases).

/// Declares a struct with a getter for each field. The whole ledger can read a field, and its
/// visibility determines which modules can change it.
macro_rules! store {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $vis:vis $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub(crate) struct $name { $($(#[$about])* $vis $field: $type,)* }

        impl $name {
            $(#[inline] pub(crate) const fn $field(&self) -> &$type { &self.$field })*

            /// Builds the store from the fields of a snapshot.
            #[allow(clippy::too_many_arguments, reason = "it takes one for each field")]
            pub(crate) const fn restore($($field: $type),*) -> Self { Self { $($field),* } }

            /// Returns all fields, for code that must fail to compile if it misses one.
            pub(crate) const fn parts(&self) -> ($(&$type,)*) { ($(&self.$field,)*) }
        }
    };
}

pub(super) use store;
