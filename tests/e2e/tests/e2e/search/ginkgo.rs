//! Generated suites give what the real `ginkgo` gives.
