//! Builds the shell script with which a probe's client pod runs its checks concurrently, and parses the output.

use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};

use crate::observation::NO_ANSWER;

/// The message prefix for a DNS server that answers, but not with the expected address.
pub(crate) const WRONG_ANSWER: &str = "wrong answer";

/// The script's helper functions. `t` runs one check, and prints a line with its number, exit status, and output.
/// `large` adds a header that fills several packets at any usual MTU. `$W` is the timeout in seconds.
const SHELL_FUNCTIONS: &str = r#"set -f
t() { n=$1; shift; o=$("$@" 2>&1); s=$?; set -- $o; printf '%s %s %.200s\n' $n $s "$*"; }
get() { curl -gksS --noproxy '*' -m $W "$@"; }
large() { get -H "X-Padding: $(printf %020000d 0)" "$@"; }
udp() { echo hostname | nc -u -w $W "$@"; }
ask() { dig +short +tries=1 +time=$W "$@"; }
"#;

/// A shell command and its expected output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Command {
    line: String,
    /// The expected output; `None` if the command only has to succeed.
    expected: Option<String>,
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CommandResult {
    Passed(String),
    Failed(String),
    /// The image lacks the tool.
    Unavailable(String),
}

impl Command {
    /// Sends an HTTP request to a probe pod, which must answer with its name.
    pub(crate) fn tcp(to: SocketAddr, pod: String) -> Self {
        Self { line: format!("get 'http://{to}/'"), expected: Some(pod) }
    }

    pub(crate) fn large_request(to: SocketAddr, pod: String) -> Self {
        Self { line: format!("large 'http://{to}/'"), expected: Some(pod) }
    }

    pub(crate) fn udp(to: SocketAddr, pod: String) -> Self {
        Self { line: format!("udp {} {}", to.ip(), to.port()), expected: Some(pod) }
    }

    /// Calls the API server. Any HTTP response passes, even an error.
    pub(crate) fn call_api_server(to: SocketAddr) -> Self {
        Self { line: format!("get -o /dev/null 'https://{to}/livez'"), expected: None }
    }

    /// Looks up a name, and expects this address. `question` is the name, plus any `dig` options.
    pub(crate) fn look_up(question: &str, address: IpAddr) -> Self {
        let record = if address.is_ipv4() { "A" } else { "AAAA" };
        Self { line: format!("ask {question} {record}"), expected: Some(address.to_string()) }
    }

    /// Asks one DNS server for a name. Any answer will do.
    pub(crate) fn dns_server(at: SocketAddr, name: &str) -> Self {
        Self { line: format!("ask @{} -p {} {name}", at.ip(), at.port()), expected: None }
    }

    pub(crate) fn print_resolver_config() -> Self {
        Self { line: "grep -e ^nameserver -e ^search /etc/resolv.conf".to_owned(), expected: None }
    }

    fn evaluate(&self, status: u8, output: &str) -> CommandResult {
        let is_expected = |expected: &String| output.split(' ').any(|word| word == expected);
        let is_dig = self.line.starts_with("ask");
        if matches!(status, 126 | 127) {
            return CommandResult::Unavailable(output.to_owned());
        }
        if self.expected.as_ref().is_some_and(is_expected) {
            return CommandResult::Passed(String::new());
        }
        match status {
            0 if self.expected.is_none() && is_dig => CommandResult::Passed(String::new()),
            0 if self.expected.is_none() => CommandResult::Passed(output.to_owned()),
            0 if is_dig && output.is_empty() => {
                CommandResult::Failed(format!("{WRONG_ANSWER}: no address"))
            }
            _ if output.is_empty() => CommandResult::Failed(NO_ANSWER.to_owned()),
            0 => CommandResult::Failed(format!("{WRONG_ANSWER}: {output}")),
            // The first message of `dig` is the most informative.
            _ => CommandResult::Failed(
                output.split(';').find(|part| !part.is_empty()).unwrap_or(output).into(),
            ),
        }
    }
}

/// A script for `sh`, in which each command waits for at most `timeout_secs`.
pub(crate) fn build_script(commands: &[Command], timeout_secs: u64) -> String {
    let mut script = format!("W={timeout_secs}\n{SHELL_FUNCTIONS}");
    for (number, command) in commands.iter().enumerate() {
        let _ = writeln!(script, "t {number} {} &", command.line);
    }
    script + "wait\n"
}

/// The result of each command of a script; `None` if the output has none.
pub(crate) fn parse_results(commands: &[Command], output: &str) -> Vec<Option<CommandResult>> {
    let mut answers = vec![None; commands.len()];
    let parse_line = |line: &str| {
        let mut parts = line.splitn(3, ' ');
        let number: usize = parts.next()?.parse().ok()?;
        let status = parts.next()?.parse().ok()?;
        Some((number, commands.get(number)?.evaluate(status, parts.next().unwrap_or_default())))
    };
    for (number, answer) in output.lines().filter_map(parse_line) {
        answers[number] = Some(answer);
    }
    answers
}

#[cfg(test)]
mod tests {
    use std::process;

    use super::*;

    #[test]
    fn a_shell_runs_the_script_and_each_result_is_matched_to_its_command() {
        let to: SocketAddr = "[fd00::1]:80".parse().unwrap();
        let commands = [
            Command::tcp(to, "server-1".to_owned()),
            Command::tcp(to, "server-10".to_owned()),
            Command::large_request(to, "20011".to_owned()),
            Command::look_up("kubernetes", to.ip()),
            Command::look_up("other", to.ip()),
            Command::udp(to, "server-1".to_owned()),
        ];
        let programs = r#"PATH=/nowhere
            curl() { case $7 in X-*) echo ${#7};; *) [ "$6" = 'http://[fd00::1]:80/' ] && echo server-1;; esac; }
            dig() { [ "$4 $5" = 'other AAAA' ] || { printf ';; timed out\n\n; * more\n'; return 9; }; }
        "#;
        let input = format!("{programs}{}", build_script(&commands, 1));
        let output = process::Command::new("/bin/sh").args(["-c", &input]).output().unwrap();
        let output = String::from_utf8(output.stdout).unwrap();
        let answers = parse_results(&commands, &format!("99 0 x\nnoise\n{output}"));
        let failed = |message: &str| Some(CommandResult::Failed(message.to_owned()));
        let passed = Some(CommandResult::Passed(String::new()));
        let no_address = failed("wrong answer: no address");
        let expected = [
            passed.clone(),
            failed("wrong answer: server-1"),
            passed,
            failed(" timed out "),
            no_address,
        ];
        assert_eq!(answers[..5], expected, "{output}");
        assert!(matches!(answers[5], Some(CommandResult::Unavailable(_))), "{output}");
    }
}
