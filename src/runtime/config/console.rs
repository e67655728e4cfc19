//! Parses `[console]` in `controller.toml`.

use std::path::Path;

use biplane_config::reader::{Section, path};
use biplane_net::identity::CompanyFiles;

pub(super) fn read_console(file: &Path, top: &Section<'_>) -> Option<CompanyFiles> {
    let section = top.section("console")?;
    let certificate = path(file, &section, "certificate", "the path of a certificate in PEM");
    let key = path(file, &section, "key", "the path of its key");
    section.finish();
    Some(CompanyFiles { certificate: certificate?, key: key? })
}
