//! Builds relative URLs from the grid to other HTML files.

use multibeam_text::percent_encode;

/// The relative URL from the directory `from` to the file `to`. Both are absolute paths.
pub fn relative_url(from: &str, to: &str) -> String {
    let parts = |path: &'_ str| -> Vec<String> {
        path.split('/').filter(|part| !part.is_empty()).map(str::to_owned).collect()
    };
    let from = parts(from);
    let to = parts(to);
    let common_len = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    let up = std::iter::repeat_n("..".to_owned(), from.len() - common_len);
    up.chain(to[common_len..].iter().map(|part| percent_encode(part))).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_between_pages_are_relative() {
        for (from, to, expected) in [
            ("/ci", "/ci/results/r 1/index.html", "results/r%201/index.html"),
            ("/ci/pages/", "/ci/results/r#1/index.html", "../results/r%231/index.html"),
            ("/a", "/b", "../b"),
            ("/", "/ä", "%C3%A4"),
        ] {
            assert_eq!(relative_url(from, to), expected);
        }
    }
}
