//! The sidecar container that receives a Sonobuoy plugin's progress updates and holds its results, and the scripts that
//! run in it. A plugin signals completion by writing the path of its results to a file called `done`.

use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the sidecar's container.
pub(super) const CONTAINER_NAME: &str = "multibeam-sidecar";

/// The directory of the results in all containers.
pub(super) const RESULTS_DIR: &str = "/tmp/sonobuoy/results";

/// The sidecar's working directory.
const WORK_DIR: &str = "/run/multibeam";

/// An unprivileged user, for pods that must not run as root.
const NONROOT_UID: u32 = 65532;

/// Listens for progress updates until it is terminated. Binds only to loopback if this build of busybox supports that.
const START_SCRIPT: &str = r#"trap 'kill $server; exit 0' TERM
cd "$WORK"
printf '%s\n' "$1" > answer
serve="busybox nc -ll -p $SONOBUOY_PROGRESS_PORT"
busybox nc --help 2>&1 | grep -q -- '-s ADDR' && serve="$serve -s 127.0.0.1"
$serve -e sh answer < /dev/null > /dev/null &
server=$!
while :; do sleep 1 & wait $!; done"#;

/// Answers one HTTP request, and saves the request's body as the latest progress update.
const HTTP_HANDLER_SCRIPT: &str = r#"length=0
while read -r name value && [ ${#name} -gt 1 ]; do
  case $name in [Cc]ontent-[Ll]ength:) length=${value%%[!0-9]*} ;; esac
done
head -c "$length" | head -c 65536 > progress.$$
mv progress.$$ progress
printf 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n'"#;

/// Prints two lines: the word `done` if the `done` file exists (or else an empty line), and the latest progress update.
pub(super) const STATUS_SCRIPT: &str = r#"if [ -e "$RESULTS_DIR/done" ]; then echo done; else echo; fi
cat "$WORK/progress" 2> /dev/null || true"#;

/// Packs the regular files of the results, and prints the size and the path of the archive. With the argument `named`,
/// packs only the path that is written in the `done` file.
pub(super) const PACK_SCRIPT: &str = r#"set -e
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
pub(super) const READ_SCRIPT: &str = r#"dd if="$WORK/$1" bs=1M skip=$2 count=$3"#;

/// Builds the sidecar's container and its working volume. The sidecar's user depends on the security contexts of
/// `pod_spec` and `main_container`.
pub(super) fn container_and_volume(
    image: &str,
    port: u16,
    pod_spec: &Value,
    main_container: &Value,
) -> (Value, Value) {
    let mut security = json!({"allowPrivilegeEscalation": false});
    let pod_security = &pod_spec["securityContext"];
    // Prefer root, which can read the result files of any user.
    if pod_security["runAsNonRoot"] == true
        || main_container["securityContext"]["runAsNonRoot"] == true
    {
        let users = [&main_container["securityContext"]["runAsUser"], &pod_security["runAsUser"]];
        security["runAsUser"] =
            users.into_iter().find(|user| user.is_u64()).cloned().unwrap_or(json!(NONROOT_UID));
        security["runAsNonRoot"] = json!(true);
        security["capabilities"] = json!({"drop": ["ALL"]});
        security["seccompProfile"] = json!({"type": "RuntimeDefault"});
    }
    // Escape `$$`, which Kubernetes would reduce to `$` in a container's command.
    let [start, handler] =
        [START_SCRIPT, HTTP_HANDLER_SCRIPT].map(|script| script.replace("$$", "$$$$"));
    let container = json!({
        "name": CONTAINER_NAME,
        "image": image,
        "command": ["sh", "-c", start, CONTAINER_NAME, handler],
        "env": [
            {"name": "WORK", "value": WORK_DIR},
            {"name": "RESULTS_DIR", "value": RESULTS_DIR},
            {"name": "SONOBUOY_PROGRESS_PORT", "value": port.to_string()},
        ],
        "securityContext": security,
        "volumeMounts": [{"name": "results", "mountPath": RESULTS_DIR}, {"name": CONTAINER_NAME, "mountPath": WORK_DIR}],
    });
    (container, json!({"name": CONTAINER_NAME, "emptyDir": {}}))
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

/// Parses the output of [`STATUS_SCRIPT`] into whether the plugin is done, and a progress message.
pub(super) fn parse_status(output: &[u8]) -> (bool, Option<String>) {
    let output = String::from_utf8_lossy(output);
    let (first, update) = output.split_once('\n').unwrap_or_default();
    let Update { msg, total, completed, failures } =
        serde_json::from_str(update).unwrap_or_default();
    let failed = failures.unwrap_or_default().len();
    let parts = [
        (total > 0).then(|| format!("{completed} of {total} done")),
        (failed > 0).then(|| format!("{failed} failed")),
        (!msg.is_empty()).then(|| multibeam_text::shorten(&msg, 200).into_owned()),
    ];
    let message = parts.into_iter().flatten().collect::<Vec<_>>().join(", ");
    (first == "done", (!message.is_empty()).then_some(message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_progress_update_is_formatted_as_a_message() {
        let update = br#"
{"msg": "DNS", "total": 9, "completed": 2, "failures": ["a"], "errors": null}"#;
        assert_eq!(parse_status(update), (false, Some("2 of 9 done, 1 failed, DNS".to_owned())));
        assert_eq!(parse_status(b"done\n{\xff"), (true, None));
        assert_eq!(parse_status(b""), (false, None));
    }
}
