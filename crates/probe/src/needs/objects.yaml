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
- id: pods-undisturbed
  fault: pods of specs were evicted or preempted
  advice: look at the reason, and pause deschedulers, autoscalers, and upgrades of nodes during a run
  holds-up: true
  symptom: pods \\?"[^"]+" not found
  unless: '(?i)evict|disrupt|preempt|taint|\[sig-scheduling\]'
- id: scheduler-filters
  fault: the scheduler puts pods on nodes that do not fit them
  advice: look at the plugins in the profile of kube-scheduler
  specs: SchedulerPredicates
- id: preemption
  fault: the scheduler does not preempt pods of a lower priority
  advice: look at the plugin DefaultPreemption in the profile of kube-scheduler, and at policies that set preemptionPolicy
  specs: SchedulerPreemption.*(validates|PreemptionExecutionPath)
- id: taint-evictions
  fault: pods are not evicted from nodes with a NoExecute taint
  advice: look at `taint-eviction-controller` in `--controllers` of kube-controller-manager, and at programs that remove taints
  symptom: Failed to evict all Pods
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
  specs: NamespaceDeletion|removed when a namespace is deleted
