//! Runs the script in docs/certification.md that opens pull requests, with local repositories and a fake `gh`.

use std::fs;
use std::path::Path;
use std::process::Command;

const PAGE: &str = include_str!("../../../../docs/certification.md");

const GH: &str = r#"
export GIT_CONFIG_GLOBAL=$PWD/gitconfig GIT_CONFIG_NOSYSTEM=1
top=$PWD
gh() {
  case "$1 $2" in
    'repo fork') git clone -q fork k8s-conformance && git -C k8s-conformance remote add upstream "$top/upstream" ;;
    'pr list') grep -cx "$6" "$top/opened" || true ;;
    'pr create') git branch --show-current >>"$top/opened" ;;
  esac
}
"#;

/// Runs shell code, and gives whether it succeeded and what it printed.
fn shell(dir: &Path, code: &str) -> (bool, String) {
    let output = Command::new("bash")
        .args(["-c", &format!("{GH}{code}")])
        .current_dir(dir)
        .output()
        .unwrap();
    println!("{}", String::from_utf8_lossy(&output.stderr));
    (output.status.success(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn each_pull_request_has_one_commit_of_one_product_however_often_it_runs() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let script = PAGE.split_once("```bash\n").unwrap().1.split_once("```").unwrap().0;
    let user = "[user]\nname = Vendor\nemail = vendor@example.com\n";
    let ignored = dir.join("ignored");
    fs::write(&ignored, "*.log\n").unwrap();
    let config = format!("{user}[core]\nexcludesFile = {}\n", ignored.display());
    fs::write(dir.join("gitconfig"), config).unwrap();
    let repositories =
        "git init -qb master upstream && git -C upstream commit -qm first --allow-empty &&
        git clone -q --bare upstream fork && touch opened";
    assert!(shell(dir, repositories).0);
    assert!(!shell(dir, script).0, "there is no bundle");
    assert!(!dir.join("k8s-conformance").exists());

    for version in ["1", "2"] {
        let bundle = format!(
            "for name in v1.37/a-b v1.38/a-b; do
               text=bundle/pull-requests/${{name/\\//-}}
               mkdir -p bundle/$name $text && echo {version} | tee bundle/$name/e2e.log $text/title.txt
             done"
        );
        assert!(shell(dir, &bundle).0 && shell(dir, script).0);
        for release in ["v1.37", "v1.38"] {
            let log = format!("git -C fork log --format=%s --name-only master..{release}-a-b");
            assert_eq!(shell(dir, &log).1, format!("{version}\n\n{release}/a-b/e2e.log\n"));
        }
        assert_eq!(fs::read_to_string(dir.join("opened")).unwrap(), "v1.37-a-b\nv1.38-a-b\n");
    }
}
