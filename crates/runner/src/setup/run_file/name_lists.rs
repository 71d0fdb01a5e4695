//! Reads the files of `specList` and `skipList`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use multibeam_model::run::SpecNames;
use multibeam_runfile::{Code, SourcePosition};
use multibeam_support::error::{Error, ErrorKind};
use multibeam_support::files::read_limited;
use multibeam_text::{HintedText, decode};

use super::load::LoadedRunFile;
use super::origin::RunOrigin;

/// The size limit of a file with names. That is about 50,000 names of Kubernetes' suite.
pub(crate) const MAX_NAME_LIST_BYTES: usize = 8 << 20;

/// A file with names of a target's specs.
#[derive(Clone, Debug)]
pub(crate) struct NameList {
    /// The index of the target.
    pub(crate) target: usize,
    pub(crate) path: PathBuf,
    pub(crate) kind: ListKind,
    /// The line or the flag that names the file.
    pub(crate) position: Option<SourcePosition>,
}

/// What happens to the specs of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListKind {
    Select,
    Skip,
}

impl ListKind {
    /// Adds the names of a file of this kind.
    pub(crate) fn add_to(self, all: &mut SpecNames, names: &[String]) -> Result<(), HintedText> {
        match self {
            // Without a name, all specs would run.
            Self::Select if names.is_empty() => {
                return Err(HintedText::new(
                    "the list has no name",
                    "write one whole name in each line",
                ));
            }
            Self::Select => all.selected.extend_from_slice(names),
            Self::Skip => all.skipped.extend_from_slice(names),
        }
        Ok(())
    }
}

impl LoadedRunFile {
    /// Whether the file refers to lists of names that have not been read.
    pub fn has_name_lists(&self) -> bool {
        !self.name_lists.is_empty()
    }

    /// Reads the lists of names into the suites of the targets. Each file is read once, because it may be a pipe.
    ///
    /// # Errors
    /// When a list cannot be read, or selects nothing.
    pub(crate) fn read_name_lists(&mut self) -> Result<(), Error> {
        let lists = std::mem::take(&mut self.name_lists);
        let mut by_path = BTreeMap::new();
        let mut errors = Vec::new();
        for list in &lists {
            let names = by_path.entry(&list.path).or_insert_with(|| read_names(&list.path));
            let all = &mut self.run.targets[list.target].suite.names;
            let added = match names {
                Ok(names) => list.kind.add_to(all, names),
                Err(error) => Err(error.clone()),
            };
            if let Err(error) = added {
                errors.push((list.position.as_ref(), error));
            }
            self.run
                .check_size_of_names()
                .map_err(|text| Error::from_text(ErrorKind::Input, text))?;
        }
        RunOrigin::RunFile(self).fail_if_any(Code::BadValue, errors)
    }
}

/// The names in a file: its lines, except blank ones and comments.
pub(crate) fn read_names(path: &Path) -> Result<Vec<String>, HintedText> {
    let name = path.display();
    let bytes = read_limited(path, MAX_NAME_LIST_BYTES)
        .map_err(|error| HintedText::without_hint(format!("cannot read {name}: {error}")))?;
    let Some(text) = decode(&bytes) else {
        return Err(HintedText::new(
            format!("{name} is not text in UTF-8 or UTF-16"),
            "save it as UTF-8",
        ));
    };
    let lines = text.split(['\n', '\r']).map(str::trim);
    Ok(lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_the_same_however_an_editor_saves_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("names.txt");
        let clean = "# for Köln\n\n[sig-a] keeps #1\n  # off\n  sends [post] \n";
        let utf16 = format!("\u{feff}{clean}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n")).into_bytes();
        for bytes in [clean.into(), windows, utf16, clean.trim_end().into()] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read_names(&path).unwrap(), ["[sig-a] keeps #1", "sends [post]"]);
        }
    }
}
