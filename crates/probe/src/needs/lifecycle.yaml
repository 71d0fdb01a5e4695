# The needs that are tried with pods that end, restart, or change. These run on one node, and most wait for its kubelet,
# so no run warns of them. `needs.rs` and `step.rs` explain the keys.

- id: ended-$EACH
  scope: one-node
  advice: check the container runtime configuration, and mutating admission policies
  only-explains: true
  given:
  - ask: POST v1/~/pods
    with:
      metadata: {name: ends}
      spec:
        nodeName: $NODE
        containers:
        - name: fails
          image: $IMAGE
          command: [/bin/sh, -c, "echo reason; echo stderr >&2; exit 7"]
          terminationMessagePolicy: FallbackToLogsOnError
        - name: passes
          image: $IMAGE
          command: [/bin/sh, -c]
          args:
          - |
            printf bye >/dev/termination-custom-log
            echo "user `id -u` `id -g`"
            echo "read `cat /try/config/file`"
            echo "below `cat /try/config/in/file`"
            echo 'expanded $(PART)'
            touch /try/disk/file /try/part/file && echo "wrote `ls /try/disk/part`"
            echo end
          terminationMessagePath: /dev/termination-custom-log
          securityContext: {runAsUser: 65534, runAsGroup: 2002}
          env: [{name: PART, value: part}]
          volumeMounts:
          - {name: config, mountPath: /try/config}
          - {name: disk, mountPath: /try/disk}
          - {name: disk, mountPath: /try/part, subPathExpr: $(PART)}
        volumes:
        - {name: config, configMap: {name: data, items: [{key: file, path: file}, {key: file, path: in/file}]}}
        - {name: disk, emptyDir: {}}
  - {ask: GET v1/~/pods/ends, at: /status/containerStatuses, like: '"terminated".*"terminated"', may-be-slow: true, otherwise: the containers have not ended}
  - {ask: GET v1/~/pods/ends, unlike: StartError|ContainerCannotRun|ContainerStatusUnknown, otherwise: the containers have not run}
  - {ask: "GET v1/~/pods/ends/log?container=passes", like: '(?m)^end$'}
  each:
    status:
      fault: kubelets do not report the termination state of containers
      specs: a container that exits|an terminated reason|if init containers fail|termination message from log|Job .*fail
      expect:
      - ask: GET v1/~/pods/ends
        has:
          status:
            containerStatuses:
            - {name: fails, state: {terminated: {exitCode: 7, reason: Error}}}
            - {name: passes, state: {terminated: {exitCode: 0, reason: Completed}}}
    message-from-log:
      fault: the log of a failed container does not become its termination message
      specs: termination message from log
      expect: [{ask: GET v1/~/pods/ends, at: /status/containerStatuses/0/state/terminated/message, like: reason, otherwise: the message is $GOT}]
    message-path:
      fault: a termination message at a custom path is lost
      specs: if TerminationMessagePath
      expect: [{ask: GET v1/~/pods/ends, has: {status: {containerStatuses: [{name: passes, state: {terminated: {message: bye}}}]}}}]
    errors:
      fault: logs lack what containers write to standard error
      specs: should not write to root filesystem|as unprivileged when false|retrieve and filter logs
      expect: [{ask: "GET v1/~/pods/ends/log?container=fails", like: stderr, otherwise: "the log has only: $GOT"}]
    user:
      fault: containers do not run as the user and the group of their own security context
      specs: container.SecurityContext.RunAsUser|with uid 65534
      expect: [{ask: "GET v1/~/pods/ends/log?container=passes", like: user 65534 2002}]
    reading:
      fault: only root can read the files in volumes
      specs: in volume .*as non-root
      expect: [{ask: "GET v1/~/pods/ends/log?container=passes", like: read content}]
    folders:
      fault: only root can enter the directories in volumes
      advice: set the umask of the kubelet to 0022
      specs: with mappings as non-root
      expect: [{ask: "GET v1/~/pods/ends/log?container=passes", like: below content}]
    arguments:
      fault: variables are not expanded in the commands of containers
      specs: substituting values in a container's
      expect: [{ask: "GET v1/~/pods/ends/log?container=passes", like: expanded part}]
    writing:
      fault: users other than root cannot write to emptyDir volumes
      specs: EmptyDir volumes should support .non-root
      expect: [{ask: "GET v1/~/pods/ends/log?container=passes", unlike: /try/disk/file}]
    subpath:
      fault: what containers write to a subpath does not arrive in its volume
      specs: writing subpaths|in a volume subpath \[
      expect: [{ask: "GET v1/~/pods/ends/log?container=passes", like: wrote file}]

- id: restarts
  scope: one-node
  fault: containers whose liveness probe fails are not restarted, or their restarts are not counted
  advice: check the kubelet log, the exit statuses that the runtime reports, and mutating admission policies
  specs: should be restarted with|increasing restart count|a container that exits|are locally restarted|fail on a RestartAlways
  only-explains: true
  given:
  - &sick-pod
    ask: POST v1/~/pods
    with:
      metadata: {name: sick}
      spec:
        nodeName: $NODE
        restartPolicy: Always
        containers:
        - name: agnhost
          image: $IMAGE
          args: [pause]
          livenessProbe: {exec: {command: ["false"]}, periodSeconds: 1, timeoutSeconds: 20, failureThreshold: 1}
  - &sick-pod-ran {ask: GET v1/~/pods/sick, at: /status/phase, like: Running|Failed, may-be-slow: true}
  expect:
  - &restarted {ask: GET v1/~/pods/sick, at: /status/containerStatuses/0/restartCount, unlike: ^0$, is-queued: true, otherwise: the count of restarts stays 0}
- id: deadlines
  scope: one-node
  fault: pods do not end at their deadline
  advice: check the kubelet log, and whether the container runtime can stop containers
  specs: activeDeadlineSeconds to be updated
  only-explains: true
  given: [*sick-pod, *sick-pod-ran, *restarted, {ask: PATCH v1/~/pods/sick, with: {spec: {activeDeadlineSeconds: 1}}}]
  expect: [{ask: GET v1/~/pods/sick, has: {status: {reason: DeadlineExceeded}}, is-queued: true}]

- id: failing-readiness
  scope: one-node
  fault: containers become ready although their readiness probe has not passed
  advice: check the exit statuses that the container runtime reports, and mutating admission policies
  specs: with readiness probe|StatefulSet .*unhealthy
  only-explains: true
  given:
  # The first container logs the calls of hooks. The second one answers on the ports that specs use.
  - &target
    ask: POST v1/~/pods
    with:
      metadata: {name: target}
      spec:
        nodeName: $NODE
        containers:
        - name: agnhost
          image: $IMAGE
          args: [netexec, --http-override=/hostname, --http-port=8080, --udp-port=8081]
          resources: {requests: {cpu: 10m, memory: 8Mi}, limits: {cpu: "1", memory: 512Mi}}
          readinessProbe: {exec: {command: ["false"]}, periodSeconds: 2, timeoutSeconds: 20}
        - name: ports
          image: $IMAGE
          args: [porter]
          env:
          - {name: SERVE_PORT_80, value: open}
          - {name: SERVE_PORT_160, value: open}
          - {name: SERVE_PORT_443, value: open}
          - {name: SERVE_PORT_8083, value: open}
          - {name: SERVE_PORT_9376, value: open}
          - {name: SERVE_PORT_9444, value: open}
  - &target-runs {ask: GET v1/~/pods/target, at: /status/phase, like: Running, may-be-slow: true}
  expect: [{ask: GET v1/~/pods/target, has: {status: {containerStatuses: [{name: agnhost, ready: false}]}}}]
- id: pods-deleted
  scope: one-node
  fault: deleted pods are stuck terminating
  advice: check their finalizers, the kubelet log, and whether the runtime and the network plugin can remove pods
  specs: should be submitted and removed|delete a collection of pods
  symptom: (?i)expected pod to not be found|wait for pod \S+ to disappear|failed to observe pod deletion|pod \S+ was not deleted
  only-explains: true
  given:
  - {ask: POST v1/~/pods, with: {metadata: {name: deleted}, spec: {nodeName: $NODE, containers: [{name: agnhost, image: $IMAGE, args: [pause]}]}}}
  - {ask: GET v1/~/pods/deleted, at: /status/phase, like: Running, may-be-slow: true}
  - {ask: "DELETE v1/~/pods/deleted?gracePeriodSeconds=1"}
  expect: [{ask: GET v1/~/pods/deleted, status: 404, is-queued: true, otherwise: a pod with a grace period of 1 s stays}]
- id: ephemeral-containers
  scope: one-node
  fault: ephemeral containers do not start
  advice: check the kubelet log, the container runtime, and policies for `pods/ephemeralcontainers`
  specs: Ephemeral Containers
  only-explains: true
  given: [*target, *target-runs]
  expect:
  - ask: PATCH v1/~/pods/target/ephemeralcontainers
    with: {spec: {ephemeralContainers: [{name: debugger, image: $IMAGE, args: [pause], stdin: true, tty: true}]}}
  - {ask: GET v1/~/pods/target, at: /status/ephemeralContainerStatuses/0/state, like: '"running"', is-queued: true, otherwise: the state of one is $GOT}
- id: new-limits
  scope: one-node
  since: 35
  fault: running containers do not get new limits
  advice: check the conditions of such a pod, and whether the container runtime can update containers
  specs: InPlace Resize Container
  only-explains: true
  given:
  - *target
  - *target-runs
  - pod: target
    run: &limits cd /sys/fs/cgroup; echo $(cat cpu.max cpu/cpu.cfs_quota_us memory.max memory/memory.limit_in_bytes 2>/dev/null)
    like: ^100000 (100000 )?536870912$
  expect:
  - {ask: PATCH v1/~/pods/target/resize, with: {spec: {containers: &resized [{name: agnhost, resources: {limits: {cpu: 900m, memory: 1Gi}}}]}}}
  - {ask: GET v1/~/pods/target, has: {status: {containerStatuses: *resized}}, is-queued: true}
  - {pod: target, run: *limits, like: "^90000 (100000 )?1073741824$", otherwise: "for 0.9 CPUs and 1 GiB, the cgroup has: $GOT"}

- id: pod-port-$EACH
  scope: one-node
  fault: pods do not reach the port $EACH of other pods, although they reach the port 8444
  advice: open all ports between the nodes and between pods, in firewalls and security groups
  only-explains: true
  given:
  - *target
  - *target-runs
  - &target-ip {ask: GET v1/~/pods/target, at: /status/podIP, keep: TARGET_IP}
  - &ports-open {pod: target, run: get $(url $TARGET_IP 80), like: ^open}
  - {pod: pod-$NEXT, run: get $(url $POD_IP 8444), like: ^pod-}
  expect: [{pod: pod-$NEXT, run: get $(url $TARGET_IP $EACH), like: ^open}]
  each:
    "80": {specs: Services should serve|Guestbook}
    "8083": {specs: Granular Checks.*http}
    "9376": {specs: session affinity|functioning NodePort|from ExternalName to}
- id: pod-udp-port
  scope: one-node
  fault: pods do not reach the UDP port 8081 of other pods, although they reach the port 8444
  advice: open all ports between the nodes and between pods, in firewalls and security groups
  specs: Granular Checks.*udp
  only-explains: true
  given: [{pod: pod-$NEXT, run: echo hostname | nc -u -w 1 $POD_IP 8444, like: ^pod-}, *target, *target-runs, *target-ip, *ports-open]
  expect: [{pod: pod-$NEXT, run: echo hostname | nc -u -w 1 $TARGET_IP 8081, like: ^target, otherwise: a request gets $GOT}]
- id: proxy-port-$EACH
  scope: one-node
  fault: the API server does not reach the port $EACH of pods, although it reaches the port 8444
  advice: open all ports from the control plane to pods, in firewalls and security groups
  only-explains: true
  given: [*target, *target-runs, *target-ip, *ports-open, {ask: "GET v1/~/pods/pod-$INDEX:8444/proxy/", like: ^pod-}]
  expect: [{ask: "GET v1/~/pods/target:$EACH/proxy/", like: ^open, must-answer: true}]
  each:
    "80": {specs: A set of valid responses|DNS should (provide|resolve)|Guestbook|Update Demo}
    "160": {specs: proxy through a service}
    "443": {specs: Aggregator Should|proxy through a service}
    "9376": {specs: serve a basic image}
    "9444": {specs: ConversionWebhook}

- id: http-hooks
  scope: one-node
  fault: the HTTP hooks of containers do not arrive
  advice: check the events of such a pod, the kubelet's proxy variables, and mutating admission policies
  specs: Container Lifecycle Hook .* http hook
  only-explains: true
  given:
  - *target
  - *target-runs
  - *target-ip
  - *ports-open
  - &hooked
    ask: POST v1/~/pods
    with:
      metadata: {name: hooked}
      spec:
        nodeName: $NODE
        containers:
        - name: agnhost
          image: $IMAGE
          args: [pause]
          lifecycle: {preStop: {exec: {command: [/bin/sh, -c, echo echo stopping | nc -u -w 1 $TARGET_IP 8081]}}}
        - name: http
          image: $IMAGE
          args: [pause]
          lifecycle: {postStart: {httpGet: {host: $TARGET_IP, port: 8080}}}
  - &hooked-runs {ask: GET v1/~/pods/hooked, at: /status/phase, unlike: Pending, may-be-slow: true}
  - &logs-work {ask: "GET v1/~/pods/target/log?container=agnhost", like: Started HTTP}
  expect: [{ask: "GET v1/~/pods/target/log?container=agnhost", like: GET /hostname, otherwise: another pod gets no call after the start}]
- id: stop-hooks
  scope: one-node
  fault: the hooks of containers do not run before they are stopped
  advice: check the events of such a pod, when its network is removed, and mutating admission policies
  specs: (?i)prestop
  only-explains: true
  given:
  - *target
  - *target-runs
  - *target-ip
  - *ports-open
  - *hooked
  - *hooked-runs
  - *logs-work
  - {pod: hooked, run: echo hostname | nc -u -w 1 $TARGET_IP 8081, like: ^target}
  - {ask: "DELETE v1/~/pods/hooked?gracePeriodSeconds=10"}
  expect: [{ask: "GET v1/~/pods/target/log?container=agnhost", like: stopping, is-queued: true, otherwise: another pod gets no call from the hook}]
