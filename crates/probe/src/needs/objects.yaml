# The needs that a failed spec's own objects show to be unmet. `multibeam_evidence::objects` finds them.

- id: pods-accepted
  fault: a kubelet refused pods
  advice: look at the reason, and at the settings of that kubelet
  holds-up: true
  symptom: (?i)pod .*fail
  unless: evicted|unsafe|\[sig-scheduling\]|should (not|reject)
- id: containers-configured
  fault: a kubelet could not set up containers
  advice: look at the reason, and at the log of that kubelet
  holds-up: true
  unless: (?i)should (fail|not)|failing subpath
- id: memory
  fault: containers ran out of memory
  advice: look at the memory of the node, and at default limits
  holds-up: true
  symptom: OOMKilled|ExitCode:137
  unless: OOM
- id: resizes
  fault: a kubelet does not resize pods
  advice: look at the reason, and at the policies of that kubelet for CPUs and memory
  specs: InPlace Resize Container
- id: objects-observed
  fault: a controller has not looked at its object
  advice: look at `--controllers` of kube-controller-manager, and at its log
  holds-up: true
  unless: API operations|Status endpoints
- id: objects-deleted
  fault: deleted objects do not go away
  advice: look at the controller of each finalizer; for a pod without one, at its kubelet and the container runtime
  holds-up: true
- id: namespaces-deleted
  fault: a deleted namespace does not go away
  advice: look at its conditions; if it has none, at the controller `namespace` in kube-controller-manager
  holds-up: true
