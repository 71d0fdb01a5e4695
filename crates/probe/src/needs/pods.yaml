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
  advice: look at the file system of the kubelet's directory, and at the umask of the kubelet
  specs: '\[sig-storage\] ConfigMap .*volume'
  expect:
  - {run: "cat /try/config/file; stat -Lc ' %a' /try/config/file", like: ^content 644$, otherwise: "expected `content 644`, got: $GOT"}
- id: subpaths
  scope: each-node
  fault: subpaths of volumes do not arrive in containers
  advice: check that the kubelet's directory is a shared mount, and the same for the kubelet and the runtime
  specs: Subpath Atomic|writing subpaths|in a volume subpath \[
  expect: [{run: cat /try/subpath, like: ^content$, otherwise: "reading a subpath: $GOT"}]
- id: empty-dirs
  scope: each-node
  fault: emptyDir volumes, or new files in them, get a wrong mode
  advice: look at the file system of the kubelet's directory, at its ACLs, and at its setgid bit
  specs: EmptyDir volumes .*default
  expect:
  - run: cd /try/disk; umask 0; echo >file; echo $(stat -c %a . file)
    like: ^777 666$
    otherwise: "expected the modes 777 and 666, got: $GOT"
- id: tmpfs
  scope: each-node
  fault: emptyDir volumes in memory are no tmpfs
  advice: look at the mounts of the kubelet, and at the container runtime
  specs: EmptyDir volumes .*tmpfs
  expect: [{run: "grep ' /try/memory ' /proc/mounts", like: " tmpfs ", otherwise: "the mount is: $GOT"}]
- id: root-file-system
  scope: each-node
  fault: containers cannot write to their root file system
  advice: look at the settings of the container runtime, and at policies that change pods
  specs: with writable rootfs
  symptom: (?i)read-only file system
  expect: [{run: touch /file && echo written, like: ^written$}]
- id: etc-hosts
  scope: each-node
  fault: containers do not get the kubelet's /etc/hosts
  advice: look at the settings of the container runtime
  specs: /etc/hosts
  expect: [{run: cat /etc/hosts, like: '(?s)Kubernetes-managed.*alias\.example', otherwise: "the file has: $GOT"}]
- id: host-names
  scope: each-node
  fault: containers do not get the host name of their pod
  advice: look at the settings of the container runtime
  specs: DNS for pods for Hostname|serve a basic image|Granular Checks|Services should serve
  expect: [{run: hostname, like: ^pod-, otherwise: the name is $GOT}]
- id: capabilities
  scope: each-node
  fault: ordinary containers have other capabilities than usual
  advice: look at the default capabilities of the container runtime
  specs: as unprivileged when false
  # Bit 12 is NET_ADMIN.
  expect: [{run: grep CapEff /proc/self/status, unlike: '[13579bdf]\w{3}$', otherwise: "they may change their network: $GOT"}]
- id: limits
  scope: each-node
  since: 35
  fault: containers do not get their limits as cgroups
  advice: look at `cpuCFSQuota` of the kubelet, and at the cgroups of the container runtime
  specs: InPlace Resize Container (burstable|guaranteed)
  given: [{ask: GET v1/~/pods/pod-$INDEX, at: /spec/containers/0/resources/limits, like: '"cpu":"1".*"512Mi"'}]
  expect:
  - run: cd /sys/fs/cgroup; echo $(cat cpu.max cpu/cpu.cfs_quota_us memory.max memory/memory.limit_in_bytes 2>/dev/null)
    like: ^100000 (100000 )?536870912$
    otherwise: "for 1 CPU and 512 MiB, the cgroup has: $GOT"
# A kubelet looks at the volumes of a pod every minute, and whenever the pod changes.
- id: volume-changes
  scope: each-node
  fault: changes do not arrive in the volumes of running containers
  advice: check that the container runtime mounts volumes and does not copy them, and look at the log of the kubelet
  specs: updates should be reflected|on modification
  given:
  - {run: cat /try/labels/file, like: role}
  - {ask: PATCH v1/~/pods/pod-$INDEX, with: {metadata: {labels: {changed: "yes"}}}}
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

- id: node-to-pod
  scope: each-node
  fault: nodes do not reach the pods of other nodes
  advice: look at the routes and firewalls between the nodes' own addresses and the network of pods
  specs: node-pod communication
  given:
  - &host-pod
    ask: POST v1/~/pods
    with:
      metadata: {name: host-$INDEX}
      spec: {nodeName: $NODE, hostNetwork: true, containers: [{name: agnhost, image: $IMAGE, args: [pause]}]}
  - &host-pod-runs {ask: GET v1/~/pods/host-$INDEX, at: /status/phase, like: Running, may-be-slow: true, otherwise: the pod in the network of $NODE is $GOT}
  - {ask: GET v1/~/pods/pod-$NEXT, at: /status/podIP, keep: OTHER_IP}
  - {run: get $(url $OTHER_IP 8444), like: ^pod-}
  expect:
  - {pod: host-$INDEX, run: get $(url $OTHER_IP 8444), like: ^pod-, otherwise: "from $NODE: $GOT"}
  - {pod: host-$INDEX, run: echo hostname | nc -u -w 1 $OTHER_IP 8444, like: ^pod-, otherwise: "over UDP, $NODE gets $GOT"}
- id: host-ports
  scope: each-node
  fault: host ports do not lead to their pods
  advice: check that the network plugin maps ports, for example with `portmap` and its capability `portMappings`
  specs: HostPort validates
  given:
  - *host-pod
  - *host-pod-runs
  - {pod: host-$INDEX, run: get $(url $POD_IP 8444), like: ^pod-}
  expect:
  - {pod: host-$INDEX, run: get $(url $HOST_IP $PORT), like: ^pod-}
  - {pod: host-$INDEX, run: echo hostname | nc -u -w 1 $HOST_IP $PORT, like: ^pod-, otherwise: "over UDP, $NODE gets $GOT"}
- id: session-affinity
  scope: each-node
  fault: Services ignore session affinity
  advice: look at the settings of kube-proxy or of its replacement; with iptables, it needs the kernel module xt_recent
  specs: session affinity
  given:
  - ask: POST v1/~/services
    with: {metadata: {name: sticky}, spec: {selector: {role: server}, sessionAffinity: ClientIP, ports: [{port: 8444}]}}
  - {ask: GET v1/~/services/sticky, at: /spec/clusterIP, keep: STICKY_IP}
  - &service-ip {ask: GET v1/~/services/all, at: /spec/clusterIP, keep: SERVICE_IP}
  - *host-pod
  - *host-pod-runs
  # The same pods take turns behind a Service without affinity.
  - pod: host-$INDEX
    run: "[ $(get --fail-early -w '\\n' -H 'Connection: close' $(yes $(url $SERVICE_IP 8444) | head -16) | sort -u | grep -c ^pod-) = $NODES ] && echo all"
    like: all$
    otherwise: a Service does not spread requests over its pods
  expect:
  - pod: host-$INDEX
    run: "get --fail-early -w '\\n' -H 'Connection: close' $(yes $(url $STICKY_IP 8444) | head -16) | sort -u"
    like: ^pod-\d+$
    otherwise: "16 requests of one client get: $GOT"

# The webhook is only asked about PodTemplates in this namespace, and belongs to the namespace. Its pod speaks no TLS, so
# the API server's complaint about that proves the connection.
- id: webhook-calls
  scope: one-node
  fault: the API server does not reach webhooks
  advice: look at the way from the API server to Services, at its variables for proxies, and at `--enable-aggregator-routing`
  specs: AdmissionWebhook.*(mutate|should work|deny|honor timeout|unconditionally)|ConversionWebhook|Aggregator Should
  symptom: failed calling webhook|conversion webhook for
  given:
  - *service-ip
  - {run: get $(url $SERVICE_IP 8444), like: ^pod-}
  - {ask: GET v1/~, at: /metadata/uid, keep: UID}
  - ask: POST admissionregistration.k8s.io/v1/validatingwebhookconfigurations
    with:
      metadata: {name: $NS, ownerReferences: [{apiVersion: v1, kind: Namespace, name: $NS, uid: $UID}]}
      webhooks:
      - name: probe.multibeam.dev
        admissionReviewVersions: [v1]
        sideEffects: None
        timeoutSeconds: 4
        namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $NS}}
        rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [podtemplates]}]
        clientConfig: {service: {namespace: $NS, name: all, port: 8444}}
  - ask: POST v1/~/podtemplates?dryRun=All
    with: &hooked {metadata: {name: hooked}, template: {spec: {containers: [{name: agnhost, image: $IMAGE}]}}}
    status: 500
    otherwise: the API server calls no webhook
  expect:
  - {ask: "POST v1/~/podtemplates?dryRun=All", with: *hooked, status: 500, like: HTTP response to HTTPS client|does not look like a TLS handshake}
- id: service-proxy
  scope: one-node
  fault: the API server does not pass requests on to Services
  advice: look at proxies in front of the API server, and at its way to pods
  specs: Proxy version v1|Guestbook
  given: [{ask: "GET v1/~/pods/pod-$INDEX:8444/proxy/", like: ^pod-}]
  expect: [{ask: "GET v1/~/services/all:http/proxy/", like: ^pod-}]

- id: root-ca
  scope: one-node
  fault: pods cannot verify the certificate of the API server
  advice: look at `--root-ca-file` of kube-controller-manager, and at the names and addresses in the API server's certificate
  specs: ServiceAccountIssuerDiscovery|Aggregator Should
  given:
  - &api-answers {run: "get -ko /dev/null -w '%{http_code}' https://kubernetes.default.svc/livez", like: '^[24]\d\d$'}
  - {run: ls /var/run/secrets/kubernetes.io/serviceaccount, like: "(?m)^token$"}
  expect:
  - run: |
      for server in kubernetes.default.svc $(url $KUBERNETES_SERVICE_HOST $KUBERNETES_SERVICE_PORT | cut -d/ -f3); do
        get --cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt -o /dev/null https://$server/livez 2>&1
      done | head -1
    unlike: (?i)certificate
- id: tokens
  scope: one-node
  fault: the tokens of service accounts are missing in pods, or not accepted
  advice: look at the flags `--service-account-*` and `--api-audiences` of the API server, and at `automountServiceAccountToken`
  specs: ServiceAccounts .*(automount|mount an API token|TokenReview|OIDC discovery)|Aggregator Should
  given: [*api-answers]
  expect:
  - run: |
      token=$(cat /var/run/secrets/kubernetes.io/serviceaccount/token) &&
        get -ko /dev/null -w 'status %{http_code}' -H "Authorization: Bearer $token" https://kubernetes.default.svc/api
    like: status (200|403)
    otherwise: "a pod that calls the API server gets: $GOT"
- id: issuer
  scope: one-node
  fault: pods cannot discover the issuer of service account tokens
  advice: "`--service-account-issuer` and `--service-account-jwks-uri` of the API server must be https URLs that pods reach"
  specs: ServiceAccountIssuerDiscovery
  given: [*api-answers]
  expect:
  - {ask: GET /.well-known/openid-configuration, at: /issuer, keep: ISSUER, is-final: true, otherwise: "the API server's document for discovery: $GOT"}
  - {ask: GET /.well-known/openid-configuration, at: /jwks_uri, keep: KEYS, is-final: true}
  # An issuer outside of the cluster has its own address for keys.
  - run: |
      curl -gksS -m 4 -o /dev/null --url '$ISSUER' &&
        case '$ISSUER' in *//kubernetes.default*) get -ko /dev/null --url '$KEYS';; esac
    unlike: curl
    otherwise: "the issuer is $ISSUER: $GOT"

- id: dns-search
  scope: each-node
  fault: pods do not find Services by their short names
  advice: look at `search` and `ndots` in the pods' /etc/resolv.conf
  specs: partial qualified names
  given:
  - &dns-answers {run: ask all.$NS.svc.$DOMAIN. A all.$NS.svc.$DOMAIN. AAAA, like: &address '(?m)^[0-9a-f]*[.:][0-9a-f.:]+$'}
  expect: [{run: ask all.$NS.svc A all.$NS.svc AAAA, like: *address, otherwise: "looking up SERVICE.NAMESPACE.svc gives $GOT"}]
- id: dns-services
  scope: one-node
  fault: DNS lacks the SRV or PTR records of Services
  advice: check that the cluster's DNS serves the zones in-addr.arpa and ip6.arpa, and all types of records
  specs: DNS should provide DNS for services|partial qualified names for services
  given: [*service-ip, *dns-answers]
  expect:
  - {run: ask _http._tcp.all.$NS.svc.$DOMAIN. SRV, like: " 8444 ", otherwise: "asking for SRV gives $GOT"}
  - {run: ask -x $SERVICE_IP, like: ^\w, otherwise: "asking for the name of $SERVICE_IP gives $GOT"}
- id: dns-pods
  scope: one-node
  fault: DNS lacks the records of pods behind headless Services
  advice: look at the settings of the cluster's DNS, and at its right to watch EndpointSlices
  specs: DNS for pods for Subdomain|DNS should provide DNS for services|partial qualified names for services
  given:
  - {ask: "GET discovery.k8s.io/v1/~/endpointslices?labelSelector=kubernetes.io/service-name=headless", like: '"ready":true'}
  - *dns-answers
  expect: [{run: ask headless.$NS.svc.$DOMAIN. A headless.$NS.svc.$DOMAIN. AAAA, like: *address, otherwise: "looking one up gives $GOT"}]
- id: dns-external-names
  scope: one-node
  fault: DNS does not follow ExternalName Services
  advice: look at the settings of the cluster's DNS, and at how long it caches records
  specs: DNS for ExternalName|change the type from \w+ to ExternalName
  given:
  - *dns-answers
  expect:
  - {run: ask +noshort +noall +answer alias.$NS.svc.$DOMAIN. CNAME, like: '\s[1-5]?\d?\d\s+IN\s+CNAME', otherwise: "expected a CNAME that lasts under ten minutes, got $GOT"}
