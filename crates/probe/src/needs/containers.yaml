# The needs that are tried with a second pod, which uses the other settings that specs check. `needs.rs` and `step.rs`
# explain the keys.

- id: termination-messages
  scope: each-node
  fault: kubelets do not report the termination messages of containers
  advice: check that the container runtime mounts the file for that message, and that any user can write it
  specs: termination message (from file|if TerminationMessagePath)
  given: &second-pod
  - ask: POST v1/~/pods
    with:
      metadata: {name: second-$INDEX}
      spec:
        nodeName: $NODE
        dnsPolicy: None
        dnsConfig: {nameservers: [192.0.2.53], searches: [search.example]}
        securityContext:
          {runAsUser: 1001, runAsGroup: 2002, fsGroup: 3003, sysctls: [{name: kernel.shm_rmid_forced, value: "1"}]}
        initContainers:
        - name: first
          image: $IMAGE
          command: [/bin/sh, -c, "printf bye >/dev/termination-log; echo shared >/try/disk/first; seq 3"]
          volumeMounts: [{name: disk, mountPath: /try/disk}]
        containers:
        - name: agnhost
          image: $IMAGE
          args: [grpc-health-checking, --port=5000]
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          lifecycle: {postStart: {exec: {command: [/bin/sh, -c, "echo ran >/try/disk/hook; true"]}}}
          startupProbe: {exec: {command: ["true"]}, periodSeconds: 1, timeoutSeconds: 20, failureThreshold: 300}
          readinessProbe: {grpc: {port: 5000}, periodSeconds: 2, timeoutSeconds: 5}
          env:
          - {name: NODE_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
          - {name: TRY_CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
          - {name: TRY_MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
          volumeMounts: [{name: disk, mountPath: /try/disk}]
        volumes: [{name: disk, emptyDir: {}}]
  - {ask: GET v1/~/pods/second-$INDEX, at: /status/phase, like: Running, may-be-slow: true, otherwise: the second pod on $NODE is $GOT}
  expect:
  - ask: GET v1/~/pods/second-$INDEX
    at: /status/initContainerStatuses/0/state/terminated/message
    like: bye
    otherwise: a container has written `bye`, and its status has $GOT
- id: probes
  scope: each-node
  fault: the kubelet's exec or gRPC probes fail
  advice: check the events of such a pod, and the log of the container runtime
  specs: Probing container .*(exec|GRPC)
  given: *second-pod
  expect:
  - {ask: GET v1/~/pods/second-$INDEX, at: /status/containerStatuses/0/ready, like: "true", is-queued: true, otherwise: a healthy container does not get ready}
- id: container-$EACH
  scope: each-node
  advice: check the container runtime configuration, and mutating admission policies
  given: *second-pod
  each:
    users:
      fault: containers do not run as the user and the groups that they ask for
      specs: RunAsUser And|with uid 65534|fsGroup set
      expect:
      - pod: second-$INDEX
        run: echo $(id -u; id -g; stat -c %g /try/disk)
        like: ^1001 2002 3003$
        otherwise: "expected the user 1001, the group 2002, and a volume of 3003, got: $GOT"
    privileges:
      fault: containers can gain privileges although they forbid it
      specs: should not allow privilege escalation
      expect: [{pod: second-$INDEX, run: grep NoNewPrivs /proc/self/status, unlike: "0"}]
    read-only:
      fault: the root file system of containers is not read-only when they ask for that
      specs: should not write to root filesystem
      expect: [{pod: second-$INDEX, run: touch /tmp/file && echo written, unlike: written, otherwise: a file can be written}]
    sysctls:
      fault: pods do not get their sysctls
      specs: should support sysctls
      expect: [{pod: second-$INDEX, run: cat /proc/sys/kernel/shm_rmid_forced, like: ^1$, otherwise: "expected 1, got: $GOT"}]
    hooks:
      fault: kubelets do not run the lifecycle hooks of containers
      specs: Container Lifecycle Hook .* exec hook
      expect: [{pod: second-$INDEX, run: cat /try/disk/hook, like: ^ran$}]
    resolver:
      fault: pods do not get the DNS settings that they ask for
      specs: configurable pod DNS
      expect: [{pod: second-$INDEX, run: cat /etc/resolv.conf, like: '(?s)search\.example.*192\.0\.2\.53|192\.0\.2\.53.*search\.example', otherwise: "their resolv.conf has: $GOT"}]
    variables:
      fault: containers do not get the address of their node
      specs: host ?IP
      unless: hostPort
      expect: [{pod: second-$INDEX, run: "env | grep ^NODE_ADDRESS=", like: '[.:]', otherwise: "status.hostIP gives: $GOT"}]
    default-limits:
      fault: containers without limits are not told those of their node
      advice: check what the node reports as allocatable
      specs: node allocatable
      expect: [{pod: second-$INDEX, run: echo $TRY_CPU $TRY_MEMORY, like: '^[1-9]\d* [1-9]', otherwise: "CPU and memory are: $GOT"}]
    service-variables:
      fault: containers do not get the Service environment variables
      specs: environment variables for services
      # The kubelet may hear of the pod before the Service.
      only-explains: true
      expect: [{pod: second-$INDEX, run: echo $ALL_SERVICE_PORT, like: ^8444$, is-final: true, otherwise: the port of a Service is $GOT}]
    shared-volumes:
      fault: the containers of a pod do not share its volumes
      specs: shared volumes between containers|a container that exits|are locally restarted
      expect: [{pod: second-$INDEX, run: cat /try/disk/first, like: ^shared$}]

- id: logs-$EACH
  scope: each-node
  advice: check the log files of the container runtime, the kubelet's garbage collection, and proxies on the way
  only-explains: true
  given: *second-pod
  each:
    ended:
      fault: the logs of terminated containers are missing or changed
      specs: should print the output to logs|retrieve and filter logs|termination message from log
      symptom: in container output|(?i:(failed|unable) to (get|retrieve container) logs)
      expect: [{ask: "GET v1/~/pods/second-$INDEX/log?container=first", like: '(?m)^1\n2\n3$', otherwise: "expected 1 2 3, got: $GOT"}]
    filtered:
      fault: logs cannot be filtered by lines, bytes, or time
      specs: retrieve and filter logs
      expect:
      - ask: GET v1/~/pods/second-$INDEX/log?container=first&tailLines=1&timestamps=true&sinceSeconds=86400
        like: ^\d{4}-\S+ 3$
        otherwise: "expected the last line with its time, got: $GOT"
      - {ask: "GET v1/~/pods/second-$INDEX/log?container=first&limitBytes=1", like: ^.$, otherwise: "expected one byte, got: $GOT"}
