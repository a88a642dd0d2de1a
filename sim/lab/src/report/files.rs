//! Writes a report to files in a folder. Each file is written under a temporary name and then
//! renamed, so a process that exits early never leaves an incomplete file under the final name.

use super::{Report, csv, html, json};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Writes a report to `folder`, creating the folder if needed. The files are `report.html`,
/// `data.csv`, `parameters.json`, each chart and picture as SVG and, if there are tables, `tables.csv`. Returns their paths, with
/// the page first.
///
/// # Errors
/// If the folder or a file cannot be written. The error includes the path.
pub fn write(report: &Report, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let pictures = Vec::from_iter(report.exhibits.iter().flat_map(|exhibit| &exhibit.pictures));
    let names: Vec<String> = pictures.iter().map(|picture| picture.file_name()).collect();
    let mut setup = json::setup(report);
    if let Some(text) = &report.scenario {
        setup["scenario"] = text.as_str().into();
    }
    let parameters = format!("{setup:#}\n");
    let mut files = vec![("data.csv", csv::points(report)), ("parameters.json", parameters)];
    if !report.tables.is_empty() {
        files.push(("tables.csv", csv::cells(report)));
    }
    files.extend(names.iter().zip(pictures).map(|(name, picture)| (&**name, picture.svg())));
    let charts = Vec::from_iter(
        report.charts.iter().enumerate().map(|(at, it)| (html::chart_name(at, it), it)),
    );
    files.extend(
        charts.iter().map(|(name, chart)| (&**name, html::chart_file(chart, &report.scale))),
    );
    // Write the page last, so that all other files exist by the time it appears.
    files.push(("report.html", html::page(report)));
    let written: io::Result<Vec<PathBuf>> =
        files.iter().map(|(name, text)| write_file(folder, name, text)).collect();
    let mut written = written?;
    written.rotate_right(1);
    Ok(written)
}

/// Writes a page that lists reports. Each report is in a subfolder of `folder`.
///
/// # Errors
/// The same as for [`write()`].
pub fn write_index(
    reports: &[&Report],
    failed: &[(&str, String)],
    folder: &Path,
) -> io::Result<PathBuf> {
    write_file(folder, "index.html", html::index(reports, failed))
}

/// Writes one file into `folder`, whole or not at all.
pub fn write_file(folder: &Path, name: &str, bytes: impl AsRef<[u8]>) -> io::Result<PathBuf> {
    let path = folder.join(name);
    let hidden = folder.join(format!(".{name}.part"));
    let whole = || {
        fs::create_dir_all(folder)?;
        let mut file = File::create(&hidden)?;
        file.write_all(bytes.as_ref())?;
        fs::rename(&hidden, &path)
    };
    whole().map_err(|error| {
        // Try to remove the incomplete file, ignoring any further error.
        let _ = fs::remove_file(&hidden);
        io::Error::new(error.kind(), format!("cannot write {}: {error}", path.display()))
    })?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    /// A folder that is removed when the test ends.
    struct Folder(PathBuf);

    impl Folder {
        fn new(name: &str) -> Folder {
            let name = format!("meridian-lab-{name}-{}", std::process::id());
            Folder(std::env::temp_dir().join(name))
        }
    }

    impl Drop for Folder {
        fn drop(&mut self) {
            let _ = fs::remove_dir_all(&self.0);
        }
    }

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn all_files_are_there_and_no_others() {
        let folder = Folder::new("files");
        let inside = folder.0.join("deep/sample");
        for _ in 0..2 {
            let paths = write(&sample(), &inside).unwrap();
            assert_eq!(paths[0], inside.join("report.html"));
            let expected = ["data.csv", "parameters.json", "report.html", "tables.csv"];
            let (charts, others): (Vec<_>, Vec<_>) =
                names(&inside).into_iter().partition(|name| name.starts_with("chart-"));
            assert_eq!(
                (charts.len(), others),
                (sample().charts.len(), expected.map(String::from).into())
            );
            html::check::well_formed(&fs::read_to_string(inside.join(&charts[0])).unwrap())
                .unwrap();
        }
        assert_eq!(fs::read_to_string(inside.join("report.html")).unwrap(), html::page(&sample()));
        let index = write_index(&[&sample()], &[], &folder.0.join("deep")).unwrap();
        assert!(fs::read_to_string(index).unwrap().contains("sample/report.html"));
    }

    #[test]
    fn an_existing_file_in_the_way_is_named_and_kept() {
        let folder = Folder::new("in-the-way");
        fs::create_dir_all(folder.0.join("report.html/inside")).unwrap();
        let error = write(&sample(), &folder.0).unwrap_err().to_string();
        assert!(error.contains("cannot write") && error.contains("report.html"), "{error}");
        assert!(names(&folder.0).iter().all(|name| !name.starts_with('.')), "an incomplete file");
        assert_eq!(names(&folder.0.join("report.html")), ["inside"]);
        let file = folder.0.join("file");
        fs::write(&file, "x").unwrap();
        assert!(write(&sample(), &file).is_err());
        assert_eq!(fs::read_to_string(&file).unwrap(), "x");
    }
}
