//! `include_migrations!`. The `client` crate orders and checks the files, as it does for a folder.

use proc_macro2::TokenStream as Code;
use quote::quote;
use std::path::{Path, PathBuf};
use std::{env, fs, io};
use syn::LitStr;

pub fn include(literal: &LitStr) -> syn::Result<Code> {
    let failed = |message: String| syn::Error::new(literal.span(), message);
    let package = env::var_os("CARGO_MANIFEST_DIR")
        .ok_or_else(|| failed("CARGO_MANIFEST_DIR is not set; build with cargo".into()))?;
    let folder = PathBuf::from(package).join(literal.value());
    let names =
        scripts(&folder).map_err(|error| failed(format!("{}: {error}", folder.display())))?;
    let paths = names.iter().map(|name| folder.join(name).display().to_string());
    Ok(quote!(&[#((#names, ::std::include_str!(#paths))),*]))
}

/// The names of the SQL files. They are sorted, so that builds are reproducible.
fn scripts(folder: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.path().is_dir() && name.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(io::Error::other(format!("{name} is a folder; a migration is a file")));
        }
        if name.to_lowercase().ends_with(".sql") && !name.starts_with('.') {
            names.push(name);
        }
    }
    if names.is_empty() {
        return Err(io::Error::other("the folder has no file such as 001_name.sql"));
    }
    names.sort();
    Ok(names)
}
