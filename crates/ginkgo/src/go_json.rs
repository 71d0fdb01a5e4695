//! Reads JSON as Go writes it, where a nil slice or a zero enum is `null`.

use serde::{Deserialize, Deserializer};

/// Reads `null` as the default value.
pub(crate) fn null_is_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Default + Deserialize<'de>,
{
    Ok(Option::<T>::deserialize(deserializer)?.unwrap_or_default())
}

/// Declares structs that are read as Go reads them: keys are in PascalCase, and a field that is missing or `null`
/// has its default value. Derives `Default` and `Deserialize`.
macro_rules! go_structs {
    ($(
        $(#[$meta:meta])*
        $vis:vis struct $name:ident {
            $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $field_type:ty,)+
        }
    )+) => {$(
        $(#[$meta])*
        #[derive(Default, serde::Deserialize)]
        #[serde(rename_all = "PascalCase", default)]
        $vis struct $name {$(
            $(#[$field_meta])*
            #[serde(deserialize_with = "crate::go_json::null_is_default")]
            $field_vis $field: $field_type,
        )+}
    )+};
}
pub(crate) use go_structs;
