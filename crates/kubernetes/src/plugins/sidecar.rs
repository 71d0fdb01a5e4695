//! The container beside a plugin that takes its progress updates and keeps its results, and the scripts that run in it.

use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the sidecar's container.
pub(super) const NAME: &str = "multibeam-sidecar";

/// The directory of the results in all containers.
pub(super) const RESULTS: &str = "/tmp/sonobuoy/results";

/// The sidecar's working directory.
const WORK: &str = "/run/multibeam";

/// A user without rights, for pods that must not have root.
const NOBODY: u32 = 65532;

/// Takes progress updates, and waits. Not every busybox can listen on loopback alone.
const START: &str = r#"trap 'kill $server; exit 0' TERM
cd "$WORK"
printf '%s\n' "$1" > answer
serve="busybox nc -ll -p $SONOBUOY_PROGRESS_PORT"
busybox nc --help 2>&1 | grep -q -- '-s ADDR' && serve="$serve -s 127.0.0.1"
$serve -e sh answer < /dev/null > /dev/null &
server=$!
while :; do sleep 1 & wait $!; done"#;

/// Answers one HTTP request, and keeps its body.
const ANSWER: &str = r#"length=0
while read -r name value && [ ${#name} -gt 1 ]; do
  case $name in [Cc]ontent-[Ll]ength:) length=${value%%[!0-9]*} ;; esac
done
head -c "$length" | head -c 65536 > progress.$$
mv progress.$$ progress
printf 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'"#;

/// Prints `done` if that file exists, and in a second line the last progress update.
pub(super) const LOOK: &str = r#"if [ -e "$RESULTS_DIR/done" ]; then echo done; else echo; fi
cat "$WORK/progress" 2> /dev/null || true"#;

/// Packs the regular files of the results, and prints the size and the path of the archive. With the argument
/// `named`, these are the ones that `done` names.
pub(super) const PACK: &str = r#"set -e
fail() { echo "$*" >&2; exit 1; }
cd "$RESULTS_DIR"
top=$(pwd -P) named= only=
if [ "$1" = named ] && [ -f done ]; then read -r named < done || true; fi
named=${named%"${named##*[![:space:]]}"}
[ -e "${named:=.}" ] || fail "its file done names $named, which does not exist"
path=$(readlink -f "$named")
case $path/ in "$top"/*) ;; *) fail "its file done names $named, which is outside of the results directory" ;; esac
rm -rf "$WORK"/out.*
out=$(mktemp -d "$WORK/out.XXXXXX")
mkdir "$out/files"
case $path in *.tar.gz | *.tgz) kind=tar ;; *.gz) kind=gzip ;; *) kind=other ;; esac
if [ -d "$path" ]; then cd "$path"
elif [ $kind != other ] && tar -xzf "$path" -C "$out/files" --no-same-owner; then cd "$out/files"
elif [ $kind = tar ]; then fail "${path##*/} cannot be unpacked"
else cd "${path%/*}"; only=./${path##*/}
fi
[ -n "$only" ] || find . ! -type f ! -type d -exec rm -f {} + || true
tar -czf "$out/packed" "${only:-.}"
echo $(wc -c < "$out/packed") "${out##*/}/packed""#;

/// Prints a part of a file. The arguments are its path below the sidecar's directory, and the start and the length in MiB.
pub(super) const READ: &str = r#"dd if="$WORK/$1" bs=1M skip=$2 count=$3"#;

/// The sidecar's container and its own volume, for a pod with this `spec` and this main container.
pub(super) fn container(image: &str, port: u16, pod: &Value, main: &Value) -> (Value, Value) {
    let mut security = json!({"allowPrivilegeEscalation": false});
    let shared = &pod["securityContext"];
    // As root it can read the files of any user.
    if shared["runAsNonRoot"] == true || main["securityContext"]["runAsNonRoot"] == true {
        let users = [&main["securityContext"]["runAsUser"], &shared["runAsUser"]];
        security["runAsUser"] =
            users.into_iter().find(|user| user.is_u64()).cloned().unwrap_or(json!(NOBODY));
        security["runAsNonRoot"] = json!(true);
        security["capabilities"] = json!({"drop": ["ALL"]});
        security["seccompProfile"] = json!({"type": "RuntimeDefault"});
    }
    // Kubernetes replaces `$$` by `$`.
    let [start, answer] = [START, ANSWER].map(|script| script.replace("$$", "$$$$"));
    let container = json!({
        "name": NAME,
        "image": image,
        "command": ["sh", "-c", start, NAME, answer],
        "env": [
            {"name": "WORK", "value": WORK},
            {"name": "RESULTS_DIR", "value": RESULTS},
            {"name": "SONOBUOY_PROGRESS_PORT", "value": port.to_string()},
        ],
        "securityContext": security,
        "volumeMounts": [{"name": "results", "mountPath": RESULTS}, {"name": NAME, "mountPath": WORK}],
    });
    (container, json!({"name": NAME, "emptyDir": {}}))
}

/// A progress update.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Update {
    msg: String,
    total: u64,
    completed: u64,
    failures: Option<Vec<String>>,
}

/// Reads what [`LOOK`] prints: whether the plugin is done, and its progress in words.
pub(super) fn seen(printed: &[u8]) -> (bool, Option<String>) {
    let printed = String::from_utf8_lossy(printed);
    let (first, update) = printed.split_once('\n').unwrap_or_default();
    let Update { msg, total, completed, failures } =
        serde_json::from_str(update).unwrap_or_default();
    let failed = failures.unwrap_or_default().len();
    let parts = [
        (total > 0).then(|| format!("{completed} of {total} done")),
        (failed > 0).then(|| format!("{failed} failed")),
        (!msg.is_empty()).then(|| multibeam_text::shorten(&msg, 200).into_owned()),
    ];
    let words = Vec::from_iter(parts.into_iter().flatten()).join(", ");
    (first == "done", (!words.is_empty()).then_some(words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_put_into_words() {
        let update = br#"
{"msg": "DNS", "total": 9, "completed": 2, "failures": ["a"], "errors": null}"#;
        assert_eq!(seen(update), (false, Some("2 of 9 done, 1 failed, DNS".to_owned())));
        assert_eq!(seen(b"done\n{\xff"), (true, None));
        assert_eq!(seen(b""), (false, None));
    }
}
