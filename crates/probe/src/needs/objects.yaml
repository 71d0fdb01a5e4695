# The needs that a failed spec's own objects show to be unmet. `multibeam_evidence::objects` finds them.

- id: pods-accepted
  fault: a kubelet refused pods
  advice: check the reason, and the settings of that kubelet
  holds-up: true
  symptom: (?i)pod .*fail
  unless: evicted|unsafe|\[sig-scheduling\]|should (not|reject)
- id: node-full
  fault: a node had no pod capacity for a pod that a spec bound to it
  advice: run fewer specs at once, raise `maxPods` of the kubelets, or remove other workloads
  holds-up: true
  symptom: (?i)pod .*fail|OutOfpods
  unless: \[sig-scheduling\]
# This is never a cause. It keeps a lack of room from being one.
- id: own-pods
  fault: pods of the probe were in the cluster
  advice: run the spec again with `--no-probe`
- id: containers-configured
  kubernetes-only: true
  fault: a kubelet could not set up containers
  advice: check the reason, and the log of that kubelet
  holds-up: true
  unless: (?i)should (fail|not)|failing subpath
- id: programs-$EACH
  kubernetes-only: true
  holds-up: true
  symptom: failed with status|found restarts|ran to completion|failed permanently
  each:
    architecture:
      fault: an image is for another architecture than its node
      advice: check that the mirror has the images for all architectures
      output: exec format error|CPU does not support|can only be run on \w+ processors
    complete:
      fault: an image is damaged, or is not the one that the suite expects
      advice: compare the digest of the image on the node and in the mirror with that of registry.k8s.io
      output: '^exec \S+: (no such file|input/output error)|(?i:error (while )?loading shared librar)|unknown (command "\S+" for|flag: --)'
    allowed:
      fault: the node forbids what ordinary containers do
      advice: check seccomp, AppArmor, and SELinux on the node, and the default capabilities of the container runtime
      output: '(?i)(^exec \S+|bind|chown|setgid|setuid|setgroups|socket|pthread_create).{0,60}(permission denied|operation not permitted)|Bad system call'
    resources:
      fault: containers run out of processes, threads, or open files
      advice: check `podPidsLimit` of the kubelet, the limits of the container runtime, and `fs.inotify` of the node
      output: (?i)can't fork|failed to create new OS thread|(fork|pthread_create).{0,60}temporarily unavailable|too many open files
    space:
      fault: containers have no space to write to
      advice: check the disks of the node, and the size limits of volumes
      output: (?i)no space left on device|disk quota exceeded
    families:
      fault: the kernel of a node lacks an IP family that containers listen on
      advice: do not turn IPv6 off with `ipv6.disable=1`
      output: (?i)address family not supported
- id: memory
  kubernetes-only: true
  fault: containers ran out of memory
  advice: check the memory of the node, and default limits
  holds-up: true
  symptom: OOMKilled|ExitCode:137
  unless: OOM
- id: resizes
  fault: a kubelet does not resize pods
  advice: check the reason, and the policies of that kubelet for CPUs and memory
  specs: InPlace Resize Container
- id: pods-undisturbed
  fault: test pods were evicted or preempted
  advice: check the reason, and pause deschedulers, autoscalers, and upgrades of nodes during a run
  holds-up: true
  symptom: pods \\?"[^"]+" not found
  unless: '(?i)evict|disrupt|preempt|taint|\[sig-scheduling\]'
- id: scheduler-filters
  fault: the scheduler puts pods on nodes that do not fit them
  advice: check the plugins in the profile of kube-scheduler
  specs: SchedulerPredicates
- id: preemption
  fault: the scheduler does not preempt pods of a lower priority
  advice: check the plugin DefaultPreemption in the profile of kube-scheduler, and policies that set preemptionPolicy
  specs: SchedulerPreemption.*(validates|PreemptionExecutionPath)
- id: taint-evictions
  fault: pods are not evicted from nodes with a NoExecute taint
  advice: check `taint-eviction-controller` in `--controllers` of kube-controller-manager, and controllers that remove taints
  symptom: Failed to evict all Pods
- id: objects-observed
  kubernetes-only: true
  fault: a controller has not reconciled its object
  advice: check `--controllers` of kube-controller-manager, and its log
  holds-up: true
  unless: API operations|Status endpoints
- id: objects-deleted
  kubernetes-only: true
  fault: deleted objects are stuck terminating
  advice: check the controller of each finalizer; for a pod without one, its kubelet and the container runtime
  holds-up: true
- id: namespaces-deleted
  fault: a deleted namespace is stuck terminating
  advice: check its conditions; if it has none, the controller `namespace` in kube-controller-manager
  holds-up: true
  specs: NamespaceDeletion|removed when a namespace is deleted
