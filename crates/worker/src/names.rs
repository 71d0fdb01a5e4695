//! Recognises a spec whose name changes at each start of its suite, because it contains a time, an address, or a random
//! word. Ginkgo identifies specs by position, so such names are valid.

/// The number of words that two names share at the same position, counted from the front and from the end.
pub(crate) fn name_similarity(name: &str, other: &str) -> usize {
    let from_front = name.split(' ').zip(other.split(' '));
    let from_end = name.rsplit(' ').zip(other.rsplit(' '));
    from_front.chain(from_end).filter(|(word, other_word)| word == other_word).count()
}

#[cfg(test)]
mod tests {
    use super::name_similarity;

    #[test]
    fn words_that_change_do_not_count() {
        let reported = "in ns-qwert case 2";
        assert!(
            name_similarity("in ns-asdfg case 2", reported)
                > name_similarity("in ns-qwerz case 1", reported)
        );
        assert!(name_similarity("Dec  9 b", "Dec 10 b") > name_similarity("Dec  9 a", "Dec 10 b"));
    }
}
