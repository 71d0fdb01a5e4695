//! Real services survive random faults, and a run on them ends as it would without any.
//!
//! Three aggregators, two coordinators, and two workers for each cluster run with TLS, each as process 1 of its own
//! namespaces. A seed fixes the suite and the faults, but not how processes interleave, so it may not always fail.
//! docs/internals/simulation.md lists the faults and the rules.

mod clients;
mod clock;
mod operator;
mod oracle;
mod plan;
mod pods;
mod rewinds;
mod suite;

use std::time::{Duration, Instant};

use fastrand::Rng;
use multibeam_e2e::{Results, search_side_by_side, wait_for};
use serde_json::Value;

use self::clients::{Clients, Finished};
use self::clock::Clock;
use self::operator::Operator;
use self::oracle::Standstill;
use self::plan::{Fault, Plan, Request};
use self::pods::Pods;
use self::suite::Suite;
use crate::support::netns::Hosts;

const CASES: u64 = 4;

/// How long after the last fault every run and every command has to end. Noticing a broken connection, a forced
/// takeover, and a lease add up to 70 s. The rest is for the specs.
const END_TIMEOUT: Duration = Duration::from_secs(120);

/// How often the search asks for the state of the runs.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[test]
fn services_survive_random_faults() {
    if Pods::are_available() {
        search_side_by_side("services", CASES, check);
    }
}

fn check(rng: &mut Rng) {
    let seed = rng.get_seed();
    let mut plan = Plan::new(rng);
    let hosts = Hosts::new().unwrap();
    let suite = Suite::new(rng, &plan, &hosts.scratch);
    plan.add_tasks(rng);
    hosts.scratch.write("plan.txt", &format!("seed {seed}: {plan}"));
    let mut trial = Trial::start(&hosts, &plan, &suite);
    let began = jiff::Timestamp::now();
    let ending = trial.play().and_then(|()| trial.check_results());
    let mut findings = std::mem::take(&mut trial.findings);
    let ending = ending.and_then(|results| {
        let Some(restore) = plan.restore else { return Ok(()) };
        drop(trial.clients);
        trial.pods.uninstall();
        operator::check_restore(&hosts, (&plan, &suite), restore, &results)
    });
    findings.extend(ending.err());
    findings.extend(oracle::panics(&hosts.scratch));
    let findings = findings.join("\n- ");
    assert!(findings.is_empty(), "seed {seed}:\n- {findings}\n\n{plan}0 s is {began:.1}");
}

/// One seed in progress.
struct Trial<'a> {
    plan: &'a Plan,
    suite: &'a Suite<'a>,
    hosts: &'a Hosts,
    clients: Clients<'a>,
    operator: Operator<'a>,
    pods: Pods<'a>,
    began: Instant,
    clock: Clock,
    standstill: Standstill,
    /// The last status of the run, as JSON.
    status: Value,
    /// The last list of all runs, if it was asked for after all other clients had ended.
    runs: Option<Vec<Value>>,
    /// The watchers that have seen the end of the run.
    watchers: Vec<Finished>,
    findings: Vec<String>,
}

impl<'a> Trial<'a> {
    /// Starts the services and the run.
    fn start(hosts: &'a Hosts, plan: &'a Plan, suite: &'a Suite<'a>) -> Self {
        let pods = Pods::start(hosts, plan.aggregators(), &plan.workers());
        let clients = Clients::start(hosts, plan.reads_large_log());
        if plan.awaits_first_spec {
            wait_for("a spec", || (suite.begun_specs() > 0).then_some(()));
        }
        Self {
            plan,
            suite,
            hosts,
            clients,
            operator: Operator::new(hosts, plan),
            pods,
            began: Instant::now(),
            clock: Clock::start(),
            standstill: Standstill::default(),
            status: Value::Null,
            runs: None,
            watchers: Vec::new(),
            findings: Vec::new(),
        }
    }

    /// Plays the faults, and waits until everything has ended. An error is a finding that ends the trial.
    fn play(&mut self) -> Result<(), String> {
        let mut changes = self.plan.changes().into_iter().peekable();
        let (mut last_change, mut next_poll) = (Duration::ZERO, self.began);
        loop {
            if let Some(change) = changes.next_if(|change| change.at <= self.began.elapsed()) {
                match (&self.plan.steps[change.step].fault, change.is_start) {
                    (Fault::Service(fault), true) => self.pods.begin(change.step, fault),
                    (Fault::Service(_), false) => self.pods.end(change.step),
                    (Fault::Client(fault), true) => self.clients.begin(change.step, *fault),
                    (Fault::Client(_), false) => self.clients.end(change.step),
                }
                last_change = self.clock.tick();
                continue;
            }
            self.pods.supervise()?;
            self.operator.work(self.began.elapsed(), &mut self.pods)?;
            for client in self.clients.take_finished() {
                self.judge(client)?;
            }
            let is_quiet = changes.peek().is_none()
                && self.operator.pending().is_none()
                && self.clients.awaited().is_empty();
            if self.runs.as_ref().is_some_and(|runs| runs.iter().all(|run| run["state"] == "ended"))
            {
                return Ok(());
            }
            if self.clock.tick() - last_change > END_TIMEOUT {
                return Err(format!(
                    "no end {END_TIMEOUT:?} after the last fault\n  operator: {:?}\n  clients: {:?}\n  runs: {}{}",
                    self.operator.pending(),
                    self.clients.awaited(),
                    Value::from(self.runs.clone()),
                    oracle::summary(&self.status)
                ));
            }
            if Instant::now() >= next_poll && !self.clients.is_polling() {
                let has_ended = is_quiet && !self.status["verdict"].is_null();
                self.clients.poll(if has_ended { Request::Runs } else { Request::Status });
                next_poll = Instant::now() + POLL_INTERVAL;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Checks a command that has ended.
    fn judge(&mut self, client: Finished) -> Result<(), String> {
        if let Err(error) = oracle::check_answer(&client, self.suite) {
            self.standstill.reset();
            if !oracle::is_excused(&client, self.pods.last_excuse()) {
                let [from, to] = [client.started, Instant::now()].map(|time| time - self.began);
                self.findings.push(format!("from {from:.1?} to {to:.1?}, {error}"));
            }
            return Ok(());
        }
        match client.request {
            Request::Watch => self.watchers.push(client),
            Request::Runs if client.is_poll => {
                self.runs = serde_json::from_str(&client.stdout).ok()
            }
            Request::Status if client.is_poll => {
                self.status = serde_json::from_str(&client.stdout).unwrap();
                self.standstill.check(&self.status, self.suite.begun_specs(), self.clock.tick())?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Compares the files of the run with the journal, and with what the watchers saw.
    fn check_results(&mut self) -> Result<Results, String> {
        self.clients.poll(Request::Results);
        let fetch = wait_for("the results", || self.clients.take_finished().pop());
        oracle::check_answer(&fetch, self.suite)?;
        let results = Results::at(self.hosts.scratch.path().join(fetch.name));
        self.findings.extend(self.suite.check_results(&results, self.plan.worker_stops()));
        for watcher in &self.watchers {
            self.findings.extend(oracle::check_watcher(watcher, &results));
        }
        Ok(results)
    }
}
