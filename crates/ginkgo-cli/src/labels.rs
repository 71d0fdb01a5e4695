//! Reads a run's labels from `MULTIBEAM_LABELS`, because Ginkgo's command line has no flag for them.

use std::collections::BTreeMap;

use multibeam_runfile::is_label_key;
use multibeam_support::error::Error;

const LABELS_VARIABLE: &str = "MULTIBEAM_LABELS";

/// The labels that the user has set, if any.
pub(crate) fn labels_from_env() -> Result<BTreeMap<String, String>, Error> {
    parse(&std::env::var_os(LABELS_VARIABLE).unwrap_or_default().to_string_lossy())
}

fn parse(text: &str) -> Result<BTreeMap<String, String>, Error> {
    let pairs = text.split(',').map(str::trim).filter(|pair| !pair.is_empty());
    let label = |pair: &str| match pair.split_once('=') {
        Some((key, value)) if is_label_key(key) => Ok((key.to_owned(), value.to_owned())),
        _ => Err(Error::input(format!("{LABELS_VARIABLE}: expected KEY=VALUE, got {pair:?}"))
            .hint("write labels such as cni=cilium,kube-proxy=nftables")),
    };
    pairs.map(label).collect()
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn labels_are_pairs_between_commas() {
        assert!(parse("").unwrap().is_empty());
        let labels = parse("kube-proxy=ipvs, a.b/c=x=y,").unwrap();
        assert_eq!((labels.len(), &*labels["kube-proxy"], &*labels["a.b/c"]), (2, "ipvs", "x=y"));
        for wrong in ["ipvs", "=ipvs", "a b=c", "a=b,c"] {
            parse(wrong).unwrap_err();
        }
    }
}
