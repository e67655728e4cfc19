//! Keeps errors that earlier versions returned as text convertible to it.

biplane_model::errors_as_text!(crate::LockError);
