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
        - {name: first, image: $IMAGE, command: [/bin/sh, -c, "printf bye >/dev/termination-log; true"]}
        containers:
        - name: agnhost
          image: $IMAGE
          args: [grpc-health-checking, --port=5000]
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          lifecycle: {postStart: {exec: {command: [/bin/sh, -c, "echo ran >/try/disk/hook; true"]}}}
          startupProbe: {exec: {command: ["true"]}, periodSeconds: 1, timeoutSeconds: 20, failureThreshold: 300}
          readinessProbe: {grpc: {port: 5000}, periodSeconds: 2, timeoutSeconds: 5}
          env: [{name: NODE_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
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
  fault: the kubelet's probes by a command or by gRPC do not pass
  advice: look at the events of such a pod, and at the log of the container runtime
  specs: Probing container .*(exec|GRPC)
  given: *second-pod
  expect:
  - {ask: GET v1/~/pods/second-$INDEX, at: /status/containerStatuses/0/ready, like: "true", is-queued: true, otherwise: a healthy container does not get ready}
- id: container-$EACH
  scope: each-node
  advice: look at the settings of the container runtime, and at policies that change pods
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
      expect: [{pod: second-$INDEX, run: cat /etc/resolv.conf, like: 192\.0\.2\.53, otherwise: "their resolv.conf has: $GOT"}]
    variables:
      fault: containers do not get the address of their node
      specs: host ?IP
      unless: hostPort
      expect: [{pod: second-$INDEX, run: "env | grep ^NODE_ADDRESS=", like: '[.:]', otherwise: "status.hostIP gives: $GOT"}]
