//! Runs the fake API server's pods: each is a directory, plus a local process per container. Volume paths in command
//! lines and environments are rewritten to point into that directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};

use http::Method;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};

use super::{FakeApiServer, ReceivedRequest, Reply, State};
use crate::objects::Objects;

/// Where Kubernetes puts the credentials of a service account.
const CREDENTIALS: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The text before the port in a worker's log. All pods share this machine's loopback interface, so each gets a free
/// port.
const PORT_LOG_PREFIX: &str = "waiting for connections port=";

/// Images whose names have this prefix cannot be pulled.
const UNPULLABLE_PREFIX: &str = "unpullable";

/// Runs the pods of a fake API server.
pub(crate) struct Kubelet {
    directory: PathBuf,
    server: SocketAddr,
    ca: String,
    pods: BTreeMap<String, Pod>,
    state: Weak<Mutex<State>>,
    /// How many long outputs are still to be cut.
    cuts: Arc<AtomicUsize>,
    /// Files of all images, each with its path on this machine.
    files: Vec<(String, String)>,
}

/// A pod that runs.
#[derive(Clone)]
pub(crate) struct Pod {
    /// The processes of its running containers.
    pids: Vec<Pid>,
    directory: PathBuf,
    /// The paths of its volumes.
    mounts: Vec<String>,
    files: Vec<(String, String)>,
    /// The environment of its last container, in which commands run.
    environment: Vec<(String, String)>,
    cuts: Arc<AtomicUsize>,
}

impl FakeApiServer {
    /// Runs pods that are created from now on as local processes.
    pub fn run_pods(&self) {
        let kubelet = Kubelet::new(self.dir.path(), self.address, self.ca.pem(), &self.state);
        self.state.lock().unwrap().kubelet = Some(kubelet);
        // A namespace now goes with its last pod, and not at the next read.
        self.objects(|objects| objects.linger = u32::MAX);
    }

    /// Makes the local `file` appear at `path` in the images of new pods.
    pub fn provide(&self, path: &str, file: &Path) {
        let entry = (path.to_owned(), file.display().to_string());
        self.state.lock().unwrap().kubelet.as_mut().unwrap().files.push(entry);
    }

    /// Creates a pod in the collection at `path`, as another client would.
    pub fn create(&self, path: &str, pod: Value) {
        assert_eq!(self.ask_kubelet(Method::POST, path, pod), Some(201), "{path}");
    }

    /// Deletes a pod or a namespace, as another client would.
    pub fn delete(&self, path: &str) {
        assert_eq!(self.ask_kubelet(Method::DELETE, path, Value::Null), Some(200), "{path}");
    }

    /// Returns the status of the kubelet's reply.
    fn ask_kubelet(&self, method: Method, path: &str, body: Value) -> Option<u16> {
        let request = ReceivedRequest {
            method,
            path: path.to_owned(),
            query: String::new(),
            authorization: None,
            user_agent: None,
            headers: http::HeaderMap::new(),
            body,
            text: String::new(),
        };
        let State { objects, kubelet, .. } = &mut *self.state.lock().unwrap();
        kubelet.as_mut()?.answer(&request, objects).map(|reply| reply.status)
    }

    /// Truncates the next `count` long command outputs to 1 MiB, as some container runtimes do.
    pub fn cut_long_outputs(&self, count: usize) {
        self.state.lock().unwrap().kubelet.as_ref().unwrap().cuts.store(count, Ordering::SeqCst);
    }

    /// Breaks all connections to pods.
    pub fn cut_streams(&self) {
        self.state.lock().unwrap().cut.send_modify(|cuts| *cuts += 1);
    }
}

impl Drop for Kubelet {
    fn drop(&mut self) {
        for pod in self.pods.values() {
            pod.signal(Signal::SIGKILL);
        }
    }
}

impl Kubelet {
    pub(crate) fn new(
        directory: &Path,
        server: SocketAddr,
        ca: String,
        state: &Arc<Mutex<State>>,
    ) -> Self {
        let directory = directory.join("pods");
        Self {
            directory,
            server,
            ca,
            pods: BTreeMap::new(),
            state: Arc::downgrade(state),
            cuts: Arc::default(),
            files: Vec::new(),
        }
    }

    /// The pod at this path, if it runs, and its node can be reached.
    pub(crate) fn pod(&self, path: &str, objects: &Objects) -> Option<Pod> {
        let node = objects.all.get(path)?["spec"]["nodeName"].as_str()?;
        let node = objects.all.get(&format!("/api/v1/nodes/{node}"));
        let is_lost =
            node.is_some_and(|node| node["status"]["conditions"][0]["status"] == "Unknown");
        self.pods.get(path).cloned().filter(|_| !is_lost)
    }

    /// Answers requests that start or end pods.
    pub(crate) fn answer(
        &mut self,
        request: &ReceivedRequest,
        objects: &mut Objects,
    ) -> Option<Reply> {
        let path = request.path.as_str();
        match (request.method.clone(), path.strip_prefix("/api/v1/namespaces/")?) {
            (Method::POST, rest) if rest.ends_with("/pods") => {
                let reply = objects.answer(request);
                if reply.status == 201 {
                    let name = request.body["metadata"]["name"].as_str().unwrap();
                    self.start(format!("{path}/{name}"), objects);
                }
                Some(reply)
            }
            (Method::GET, rest) if rest.ends_with("/log") => {
                let pod = self.pods.get(path.strip_suffix("/log")?)?;
                let container =
                    request.query.split('&').find_map(|pair| pair.strip_prefix("container="))?;
                Some(Reply::text(200, &fs::read_to_string(pod.log(container)).ok()?))
            }
            (Method::DELETE, rest)
                if rest.contains("/pods/") && request.body["gracePeriodSeconds"] == 0 =>
            {
                self.pods.remove(path).inspect(|pod| pod.signal(Signal::SIGKILL));
                Some(Reply::json(200, &objects.all.remove(path)?))
            }
            (Method::DELETE, rest) if rest.contains("/pods/") => {
                let Some(pod) = self.pods.get(path) else {
                    return Some(Reply::json(200, &objects.all.remove(path)?));
                };
                let mut terminating = objects.all.get(path)?.clone();
                terminating["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
                objects.put(path, terminating.clone());
                pod.signal(Signal::SIGTERM);
                Some(Reply::json(200, &terminating))
            }
            (Method::DELETE, rest) if !rest.contains('/') => {
                let reply = objects.answer(request);
                let inside = format!("{path}/");
                for (_, pod) in self.pods.iter().filter(|(pod, _)| pod.starts_with(&inside)) {
                    pod.signal(Signal::SIGTERM);
                }
                self.collect_garbage(objects);
                Some(reply)
            }
            _ => None,
        }
    }

    fn start(&mut self, path: String, objects: &mut Objects) {
        let mut object = objects.all[&path].clone();
        let name = object["metadata"]["name"].as_str().unwrap().to_owned();
        let containers = object["spec"]["containers"].as_array().unwrap().clone();
        if object["spec"]["nodeName"].is_null() {
            object["spec"]["nodeName"] = json!("this-machine");
        }
        if containers
            .iter()
            .any(|container| text(&container["image"]).starts_with(UNPULLABLE_PREFIX))
        {
            let waiting = json!({"waiting": {"reason": "ErrImagePull", "message": "not found"}});
            object["status"] = status("Pending", &containers, &waiting);
            return objects.put(&path, object);
        }
        let directory =
            self.directory.join(path.replace('/', "_") + &text(&object["metadata"]["uid"]));
        let all_mounts =
            || containers.iter().flat_map(|container| items(&container["volumeMounts"]));
        // /tmp is not remapped, because tests keep files in the real one.
        let mounts =
            all_mounts().map(|mount| text(&mount["mountPath"])).filter(|path| path != "/tmp");
        let mounts = Vec::from_iter(BTreeSet::from_iter(mounts.chain([CREDENTIALS.to_owned()])));
        let mut pod = Pod {
            pids: Vec::new(),
            directory,
            mounts,
            files: self.files.clone(),
            environment: Vec::new(),
            cuts: Arc::clone(&self.cuts),
        };
        for mount in &pod.mounts {
            fs::create_dir_all(pod.with_local_paths(mount)).unwrap();
        }
        let credentials = pod.with_local_paths(CREDENTIALS);
        fs::write(format!("{credentials}/ca.crt"), &self.ca).unwrap();
        fs::write(format!("{credentials}/token"), format!("token-of-{name}")).unwrap();
        for volume in
            items(&object["spec"]["volumes"]).filter(|volume| volume["configMap"].is_object())
        {
            let namespace = path.split_once("/pods/").unwrap().0;
            let map = &objects.all
                [&format!("{namespace}/configmaps/{}", text(&volume["configMap"]["name"]))];
            let mount = all_mounts().find(|mount| mount["name"] == volume["name"]).unwrap();
            for (file, content) in map["data"].as_object().unwrap() {
                fs::write(
                    Path::new(&pod.with_local_paths(&text(&mount["mountPath"]))).join(file),
                    text(content),
                )
                .unwrap();
            }
        }
        let free_port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        for (index, container) in containers.iter().enumerate() {
            let value =
                |variable: &Value| match (variable["name"].as_str(), variable["value"].as_str()) {
                    (Some("SONOBUOY_PROGRESS_PORT"), _) => free_port.to_string(),
                    (_, Some(value)) => pod.with_local_paths(value),
                    // The only field that tests refer to.
                    (_, None) => text(&object["spec"]["nodeName"]),
                };
            pod.environment = items(&container["env"])
                .map(|variable| (text(&variable["name"]), value(variable)))
                .collect();
            pod.environment.extend([
                ("KUBERNETES_SERVICE_HOST".to_owned(), self.server.ip().to_string()),
                ("KUBERNETES_SERVICE_PORT".to_owned(), self.server.port().to_string()),
            ]);
            let line = items(&container["command"]).chain(items(&container["args"])).map(text);
            let log = File::create(pod.log(&text(&container["name"]))).unwrap();
            let mut command = pod.command(&line.collect::<Vec<_>>());
            command.stdout(log.try_clone().unwrap()).stderr(log);
            // A worker ends its own children.
            if containers.len() > 1 {
                command.process_group(0);
            }
            let mut child = command.spawn().unwrap();
            let pid = Pid::from_raw(i32::try_from(child.id()).unwrap());
            pod.pids.push(pid);
            let (state, path) = (self.state.clone(), path.clone());
            std::thread::spawn(move || {
                let exit_status = child.wait().unwrap();
                let Some(state) = state.upgrade() else { return };
                let State { kubelet, objects, .. } = &mut *state.lock().unwrap();
                if let Some(kubelet) = kubelet {
                    kubelet.on_container_exit(&path, index, pid, exit_status, objects);
                }
            });
        }
        self.pods.insert(path.clone(), pod);
        object["status"] = status("Running", &containers, &json!({"running": {}}));
        objects.put(&path, object);
    }

    /// Records the exit of a container. After the last one, a deleted pod is removed.
    fn on_container_exit(
        &mut self,
        path: &str,
        index: usize,
        pid: Pid,
        exit_status: ExitStatus,
        objects: &mut Objects,
    ) {
        let Some(pod) = self.pods.get_mut(path).filter(|pod| pod.pids.contains(&pid)) else {
            return;
        };
        pod.pids.retain(|other| *other != pid);
        let is_last = pod.pids.is_empty();
        if is_last {
            self.pods.remove(path);
        }
        let Some(mut object) = objects.all.get(path).cloned() else { return };
        if is_last && !object["metadata"]["deletionTimestamp"].is_null() {
            objects.all.remove(path);
        } else {
            let code =
                exit_status.code().unwrap_or_else(|| 128 + exit_status.signal().unwrap_or(0));
            let container = &mut object["status"]["containerStatuses"][index];
            (container["state"], container["ready"]) =
                (json!({"terminated": {"exitCode": code}}), json!(false));
            if is_last {
                object["status"]["phase"] = json!(if code == 0 { "Succeeded" } else { "Failed" });
            }
            objects.put(path, object);
        }
        self.collect_garbage(objects);
    }

    /// Removes deleted namespaces without running pods, with the objects that they contain or own.
    fn collect_garbage(&mut self, objects: &mut Objects) {
        let terminating =
            objects.all.iter().filter(|(_, object)| object["status"]["phase"] == "Terminating");
        let terminating: Vec<(String, Value)> = terminating
            .map(|(path, object)| (path.clone(), object["metadata"]["uid"].clone()))
            .collect();
        for (namespace, uid) in terminating {
            let inside = format!("{namespace}/");
            if self.pods.keys().any(|pod| pod.starts_with(&inside)) {
                continue;
            }
            objects.all.retain(|path, object| {
                let owner = &object["metadata"]["ownerReferences"][0]["uid"];
                *path != namespace && !path.starts_with(&inside) && *owner != uid
            });
        }
    }
}

impl Pod {
    /// Sends a signal to its containers: to all processes of those that have a group of their own.
    fn signal(&self, signal: Signal) {
        for pid in &self.pids {
            let _ = killpg(*pid, signal).or_else(|_| kill(*pid, signal));
        }
    }

    /// Truncates a command's output if `cut_long_outputs` has asked for that.
    pub(crate) fn maybe_truncate<'a>(&self, output: &'a [u8]) -> &'a [u8] {
        let take =
            || self.cuts.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1));
        output.get(..1 << 20).filter(|_| take().is_ok()).unwrap_or(output)
    }

    fn log(&self, container: &str) -> PathBuf {
        self.directory.join(format!("{container}.log"))
    }

    /// Replaces the paths of the pod's volumes and image files in `text` with local paths.
    fn with_local_paths(&self, text: &str) -> String {
        let real = |text: String, mount: &String| {
            text.replace(mount.as_str(), &format!("{}{mount}", self.directory.display()))
        };
        let text = self.mounts.iter().fold(text.to_owned(), real);
        self.files.iter().fold(text, |text, (path, file)| text.replace(path, file))
    }

    /// A command that runs in the pod.
    pub(crate) fn command(&self, line: &[String]) -> Command {
        let mut words = line.iter().map(|word| {
            if word.starts_with("--accept=") {
                "--accept=0".to_owned()
            } else {
                self.with_local_paths(word)
            }
        });
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(&self.directory).env_clear();
        command.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }

    /// The port on which the pod's worker listens.
    pub(crate) fn port(&self) -> Option<u16> {
        let log = fs::read_to_string(self.log("worker")).ok()?;
        let digits =
            log.rsplit_once(PORT_LOG_PREFIX)?.1.split(|c: char| !c.is_ascii_digit()).next()?;
        digits.parse().ok()
    }
}

fn status(phase: &str, containers: &[Value], state: &Value) -> Value {
    let status = |container: &Value| {
        json!({"name": container["name"], "image": container["image"], "imageID": "", "ready": phase == "Running",
            "restartCount": 0, "state": state})
    };
    json!({"phase": phase, "containerStatuses": Vec::from_iter(containers.iter().map(status))})
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}
