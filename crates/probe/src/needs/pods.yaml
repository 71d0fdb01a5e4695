# The needs that are tried with the pods of `setup.yaml`. `needs.rs` and `step.rs` explain the keys.

- id: mounts
  scope: each-node
  fault: containers do not get the volumes that the kubelet mounts
  advice: check that the kubelet's directory is a shared mount, and the same for the kubelet and the runtime
  specs: '\[sig-storage\] (Secrets|Projected|Downward API volume|Subpath)|tmpfs|ServiceAccounts .*(mount an API|mount projected|OIDC)|Aggregator Should|writing subpaths|in a volume subpath \[|AdmissionWebhook|ConversionWebhook'
  unless: immutable
  expect:
  - {run: cat /try/secret/file, like: ^content$, otherwise: "reading a Secret's volume: $GOT"}
- id: config-volumes
  scope: each-node
  fault: the files of ConfigMaps do not arrive in containers with their content and mode
  advice: check the file system of the kubelet's directory, and the umask of the kubelet
  specs: '\[sig-storage\] ConfigMap .*volume'
  expect:
  - {run: "cat /try/config/file; stat -Lc ' %a' /try/config/file", like: ^content 644$, otherwise: "expected `content 644`, got: $GOT"}
- id: projected-volumes
  scope: each-node
  fault: the files of projected or downward API volumes do not arrive in containers
  advice: check the mounts of the kubelet, and the container runtime
  specs: '\] (Projected|Downward API volume)|(projected|downward) pod|mount projected'
  given: [&secret-arrives {run: cat /try/secret/file, like: ^content$}]
  expect: [{run: cat /try/projected/in/file /try/labels/file, like: '(?s)^content.*role='}]
- id: file-modes
  scope: each-node
  fault: the files in volumes do not have the modes that pods ask for
  advice: check the file system of the kubelet's directory, the container runtime, and policies that set fsGroup
  specs: '(?i)\[sig-storage\] (.*(mode set|defaultMode|mode on item)|(Secrets|Projected) .*consumable)'
  given: [*secret-arrives]
  expect:
  - run: cd /try; echo $(stat -Lc %a secret/file labels/file projected/in/file)
    like: ^644 644 400$
    otherwise: "expected the modes 644, 644, and 400, got: $GOT"
- id: subpaths
  scope: each-node
  fault: subpaths of volumes do not arrive in containers
  advice: check that the kubelet's directory is a shared mount, and the same for the kubelet and the runtime
  specs: Subpath Atomic|writing subpaths|in a volume subpath \[
  expect: [{run: cat /try/subpath, like: ^content$, otherwise: "reading a subpath: $GOT"}]
- id: empty-dirs
  scope: each-node
  fault: emptyDir volumes, or new files in them, get a wrong mode
  advice: check the file system of the kubelet's directory, its ACLs, and its setgid bit
  specs: EmptyDir volumes .*default
  expect:
  - run: cd /try/disk; umask 0; echo >file; echo $(stat -c %a . file)
    like: ^777 666$
    otherwise: "expected the modes 777 and 666, got: $GOT"
- id: tmpfs
  scope: each-node
  fault: emptyDir volumes in memory are not tmpfs
  advice: check the mounts of the kubelet, and the container runtime
  specs: EmptyDir volumes .*tmpfs
  expect: [{run: "grep ' /try/memory ' /proc/mounts", like: " tmpfs ", otherwise: "the mount is: $GOT"}]
- id: tmpfs-modes
  scope: each-node
  fault: emptyDir volumes in memory, or new files in them, get a wrong mode
  advice: check the options with which the kubelet and the container runtime mount them
  specs: EmptyDir volumes .*tmpfs
  expect:
  - run: cd /try/memory; umask 0; echo >file; echo $(stat -c %a . file)
    like: ^\d?777 666$
    otherwise: "expected the modes 777 and 666, got: $GOT"
- id: variables
  scope: each-node
  fault: containers do not get the variables that they ask for
  advice: check the container runtime, and mutating admission policies
  specs: (ConfigMap|Secrets) should be consumable .*env|Variable Expansion should allow composing|as (an )?env var
  expect: [{run: echo $TRY_CONFIG $TRY_SECRET $TRY_BOTH, like: ^content content content-content$, otherwise: "those of a ConfigMap and a Secret are: $GOT"}]
- id: pod-fields
  scope: each-node
  fault: the downward API does not give containers the fields of their pod
  advice: check the kubelet, and controllers that copy pods into another cluster
  specs: Downward API should provide pod
  only-explains: true
  expect:
  - run: echo $TRY_NAMESPACE $TRY_UID $TRY_ADDRESS | sed 's/^$NS /own /'
    like: ^own [-0-9a-f]{36} [0-9a-f.:]+$
    otherwise: "its namespace, UID, and address are: $GOT"
- id: host-addresses
  scope: each-node
  fault: pods do not get the address of their node
  advice: check the addresses of the node, and `--node-ip` and `--cloud-provider` of its kubelet
  specs: get a host IP|provide host ?IP
  expect: [{ask: GET v1/~/pods/pod-$INDEX, at: /status/hostIP, otherwise: a running pod has no status.hostIP}]
- id: node-labels
  scope: one-node
  fault: nodes lack the label kubernetes.io/hostname
  advice: check controllers and policies that change the labels of nodes
  specs: Granular Checks|minTolerationSeconds
  only-explains: true
  given: [{ask: GET v1/nodes/$NODE, is-final: true}]
  expect: [{ask: GET v1/nodes/$NODE, at: /metadata/labels/kubernetes.io~1hostname, is-final: true, otherwise: $NODE has none}]
- id: pod-generations
  scope: each-node
  since: 35
  fault: kubelets do not report which generation of a pod they have seen
  advice: check the release of the kubelet, and its feature gate PodObservedGenerationTracking
  specs: Pod Generation (issue|pod generation)|InPlace Resize
  only-explains: true
  expect: [{ask: GET v1/~/pods/pod-$INDEX, at: /status/observedGeneration, otherwise: a running pod has no status.observedGeneration}]
- id: root-file-system
  scope: each-node
  fault: containers cannot write to their root file system
  advice: check the container runtime configuration, and mutating admission policies
  specs: with writable rootfs
  symptom: (?i)read-only file system
  expect: [{run: touch /file && echo written, like: ^written$}]
- id: etc-hosts
  scope: each-node
  fault: containers do not get the kubelet's /etc/hosts
  advice: check the container runtime configuration
  specs: /etc/hosts|DNS for pods for Hostname
  expect: [{run: cat /etc/hosts, like: '(?s)Kubernetes-managed.*alias\.example', otherwise: "the file has: $GOT"}]
- id: full-host-names
  scope: each-node
  fault: the /etc/hosts of pods lacks their full name in the cluster's domain
  advice: check that `clusterDomain` of the kubelet is the domain that the suite expects
  specs: /etc/hosts entries for the cluster|DNS for pods for Hostname
  only-explains: true
  given: [{run: cat /etc/hosts, like: Kubernetes-managed}]
  expect: [{run: "grep -qF .headless.$NS.svc.$DOMAIN /etc/hosts && echo found || grep pod- /etc/hosts", like: ^found$, otherwise: "the file has: $GOT"}]
- id: host-names
  scope: each-node
  fault: containers do not get the host name of their pod
  advice: check the container runtime configuration
  specs: DNS for pods for Hostname|serve a basic image|Granular Checks|Services should serve|specified hostname
  expect: [{run: hostname, like: ^pod-\d+$, otherwise: the name is $GOT}]
- id: capabilities
  scope: each-node
  fault: ordinary containers have non-default capabilities
  advice: check the default capabilities of the container runtime
  specs: as unprivileged when false
  # Bit 12 is NET_ADMIN.
  expect: [{run: grep CapEff /proc/self/status, unlike: '[13579bdf]\w{3}$', otherwise: "they may change their network: $GOT"}]
- id: limits
  scope: each-node
  since: 35
  fault: containers do not get their limits as cgroups
  advice: check `cpuCFSQuota` of the kubelet, and the cgroups of the container runtime
  specs: InPlace Resize Container (burstable|guaranteed)
  given: [{ask: GET v1/~/pods/pod-$INDEX, at: /spec/containers/0/resources/limits, like: '"cpu":"1".*"512Mi"'}]
  expect:
  - run: cd /sys/fs/cgroup; echo $(cat cpu.max cpu/cpu.cfs_quota_us memory.max memory/memory.limit_in_bytes 2>/dev/null)
    like: ^100000 (100000 )?536870912$
    otherwise: "for 1 CPU and 512 MiB, the cgroup has: $GOT"
# Runtimes turn 10 shares into the weight 1 or 4.
- id: cpu-requests
  scope: each-node
  since: 35
  fault: the requests of containers do not become their CPU weight and OOM score
  advice: check the release and the cgroup settings of the container runtime
  specs: InPlace Resize Container (burstable|guaranteed)
  only-explains: true
  given: [{ask: GET v1/~/pods/pod-$INDEX, at: /spec/containers/0/resources/requests, like: '"cpu":"10m".*"8Mi"'}]
  expect:
  - run: cd /sys/fs/cgroup; echo $(cat cpu.weight cpu/cpu.shares /proc/1/oom_score_adj 2>/dev/null)
    like: ^(1|4|10) 99\d$
    otherwise: "for 0.01 CPUs and 8 MiB, they are: $GOT"
# A kubelet looks at the volumes of a pod every minute, and whenever the pod changes.
- id: volume-changes
  scope: each-node
  fault: changes do not arrive in the volumes of running containers
  advice: check that the container runtime mounts volumes and does not copy them, and check the kubelet log
  specs: updates should be reflected|on modification
  only-explains: true
  given:
  - {run: cat /try/labels/file, like: role}
  - {ask: PATCH v1/~/pods/pod-$INDEX, with: {metadata: {labels: {changed: "yes"}}}}
  # A kubelet that is still mounting the volumes may overlook one change.
  - {run: "for try in 1 2 3 4; do grep -q changed /try/labels/file || sleep 1; done"}
  - {ask: PATCH v1/~/pods/pod-$INDEX, with: {metadata: {labels: {changed: again}}}}
  expect:
  - run: cat /try/labels/file
    like: changed
    is-queued: true
    otherwise: a new label is not in the pod's downward API volume
- id: volume-updates
  scope: each-node
  fault: a kubelet takes too long to bring changes into volumes
  advice: set `syncFrequency` of the kubelet to its default of one minute
  specs: updates should be reflected|on modification|failing subpath expansion
  given: [{ask: GET v1/nodes/$NODE/proxy/configz, at: /kubeletconfig/syncFrequency, is-final: true}]
  expect:
  - {ask: GET v1/nodes/$NODE/proxy/configz, at: /kubeletconfig/syncFrequency, unlike: 'h|([4-9]|\d\d)m\d', is-final: true, otherwise: its syncFrequency is $GOT}
# Each change of the pod makes the kubelet look again. Without one after it has heard of the data, it takes a minute.
- id: data-changes
  scope: one-node
  fault: changes of ConfigMaps or Secrets do not arrive in volumes
  advice: check `configMapAndSecretChangeDetectionStrategy` of the kubelet, its watches, and the container runtime
  specs: updates should be reflected
  only-explains: true
  given:
  - *secret-arrives
  - {ask: PATCH v1/~/configmaps/data, with: {data: {later: new}}}
  - {ask: PATCH v1/~/secrets/data, with: {stringData: {later: new}}}
  - {ask: PATCH v1/~/pods/pod-$INDEX, with: {metadata: {labels: {round: first}}}}
  - {run: cat /try/labels/file, like: first}
  - {ask: PATCH v1/~/pods/pod-$INDEX, with: {metadata: {labels: {round: second}}}}
  expect: [{run: cat /try/config/later /try/secret/later, like: ^newnew$, is-queued: true}]
- id: kubelet-feature-$EACH
  scope: each-node
  fault: a kubelet runs without the feature $EACH
  advice: check `featureGates` of the kubelet
  given: [{ask: GET v1/nodes/$NODE/proxy/configz, is-final: true}]
  expect: [{ask: GET v1/nodes/$NODE/proxy/configz, unlike: '"$EACH":false', is-final: true, otherwise: its settings say that the feature gate is off}]
  each:
    ImageVolume: {since: 36, specs: ImageVolume}
    InPlacePodVerticalScaling: {since: 35, specs: InPlace Resize}
