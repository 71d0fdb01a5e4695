//! Links the binary under test at a fixed address.
//!
//! The tests start it thousands of times, because each suite process has a guard. An unoptimised
//! build has over 400,000 addresses that the loader would otherwise adjust at each start.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var("TARGET").is_ok_and(|target| target.ends_with("-linux-gnu")) {
        println!("cargo::rustc-link-arg-bin=multibeam-under-test=-no-pie");
    }
}
