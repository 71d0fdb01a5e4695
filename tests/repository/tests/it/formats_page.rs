//! The page about releases has the same format numbers as the code.

use std::fs;

use crate::limits_page::{constants, root};

#[test]
fn the_page_has_the_newest_number_of_each_format() {
    let page = fs::read_to_string(root().join("docs/internals/releasing.md")).unwrap();
    let mut checked = 0;
    for row in page.lines().filter(|line| line.ends_with(".rs` |")) {
        let [_, description, formats, location, _] = row.split('|').collect::<Vec<_>>()[..] else {
            panic!("{row}")
        };
        let [_, name, _, path, _] = location.split('`').collect::<Vec<_>>()[..] else {
            panic!("{row}")
        };
        let source = fs::read_to_string(root().join(path)).unwrap();
        let number = constants(&source).find(|(constant, ..)| *constant == name);
        let (.., number) = number.unwrap_or_else(|| panic!("no {name} in {path}"));
        assert_eq!(formats.trim().rsplit(' ').next(), Some(number), "{}", description.trim());
        checked += 1;
    }
    assert!(checked >= 9, "the page has lost some of its rows");
}
