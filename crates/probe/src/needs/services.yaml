# The needs for Services, DNS, and other connections that are tried with the pods of `setup.yaml`. `needs.rs` and
# `step.rs` explain the keys.

- id: node-to-pod
  scope: each-node
  fault: nodes do not reach the pods of other nodes
  advice: check the routes and firewalls between the nodes' own addresses and the pod network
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
  - &host-ip {ask: GET v1/~/pods/pod-$INDEX, at: /status/hostIP, keep: HOST_IP}
  - *host-pod
  - &ports-pod
    ask: POST v1/~/pods
    with:
      metadata: {name: ports-$INDEX}
      spec:
        nodeName: $NODE
        containers:
        - name: agnhost
          image: $IMAGE
          args: [netexec, --http-override=/hostname, --http-port=8444, --udp-port=8444]
          ports:
          - {containerPort: 8444, hostPort: $PORT}
          - {containerPort: 8444, hostPort: $PORT, protocol: UDP}
          - {containerPort: 8444, hostPort: $LOCAL_PORT, hostIP: 127.0.0.1}
  - *host-pod-runs
  - &ports-pod-runs {ask: GET v1/~/pods/ports-$INDEX, at: /status/phase, like: Running, may-be-slow: true, otherwise: the pod with host ports on $NODE is $GOT}
  - &ports-ip {ask: GET v1/~/pods/ports-$INDEX, at: /status/podIP, keep: PORTS_IP}
  - &ports-pod-answers {pod: host-$INDEX, run: get $(url $PORTS_IP 8444), like: ^ports-}
  expect:
  - {pod: host-$INDEX, run: get $(url $HOST_IP $PORT), like: ^ports-}
  - {pod: host-$INDEX, run: echo hostname | nc -u -w 1 $HOST_IP $PORT, like: ^ports-, otherwise: "over UDP, $NODE gets $GOT"}
- id: host-port-addresses
  scope: one-node
  fault: host ports ignore their hostIP
  advice: check that the network plugin honours hostIP, also 127.0.0.1, which needs `snat` of portmap and route_localnet
  specs: HostPort validates
  only-explains: true
  given:
  - {run: echo $POD_IP, unlike: ":", is-final: true, otherwise: the pods use IPv6}
  - *host-ip
  - *host-pod
  - *ports-pod
  - *host-pod-runs
  - *ports-pod-runs
  - *ports-ip
  - *ports-pod-answers
  expect:
  - {pod: host-$INDEX, run: get --interface $HOST_IP $(url 127.0.0.1 $LOCAL_PORT), like: ^ports-}
  - {pod: host-$INDEX, run: get -m 1 $(url $HOST_IP $LOCAL_PORT), unlike: ^ports-, otherwise: a port for 127.0.0.1 answers at the node's address}
- id: session-affinity
  scope: each-node
  fault: Services ignore session affinity
  advice: check the settings of kube-proxy or of its replacement; with iptables, it needs the kernel module xt_recent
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
- id: node-port-affinity
  scope: one-node
  fault: node ports ignore session affinity
  advice: check the settings of kube-proxy or of its replacement
  specs: session affinity (work )?for NodePort
  only-explains: true
  given:
  - *host-ip
  - ask: POST v1/~/services
    with: {metadata: {name: sticky-port}, spec: {type: NodePort, selector: {role: server}, sessionAffinity: ClientIP, ports: [{port: 8444}]}}
  - {ask: GET v1/~/services/sticky-port, at: /spec/ports/0/nodePort, keep: STICKY_PORT}
  - *host-pod
  - *host-pod-runs
  - {pod: host-$INDEX, run: get $(url $HOST_IP $STICKY_PORT), like: ^pod-}
  expect:
  - pod: host-$INDEX
    run: "get --fail-early -w '\\n' -H 'Connection: close' $(yes $(url $HOST_IP $STICKY_PORT) | head -16) | sort -u"
    unlike: (?s)pod-.*pod-
    otherwise: "16 requests of one client get: $GOT"
- id: balancing
  scope: one-node
  fault: Services without affinity do not spread the requests of a client over their pods
  advice: check the settings of kube-proxy or of its replacement, such as the scheduler of IPVS
  specs: switch session affinity|multiple endpoint IPs
  only-explains: true
  given:
  - *service-ip
  - *host-pod
  - *host-pod-runs
  - {ask: GET v1/~/pods/pod-$NEXT, at: /status/podIP, keep: OTHER_IP}
  - {pod: host-$INDEX, run: get $(url $OTHER_IP 8444) $(url $SERVICE_IP 8444), like: '^pod-\d+pod-'}
  expect:
  - pod: host-$INDEX
    run: "[ $NODES = 1 ] || get --fail-early -w '\\n' -H 'Connection: close' $(yes $(url $SERVICE_IP 8444) | head -16) | sort -u"
    unlike: ^pod-\d+$
    otherwise: 16 requests all get to $GOT
- id: own-endpoints
  since: 34
  scope: one-node
  fault: Services do not use EndpointSlices that a client created
  advice: check kube-proxy or its replacement, and controllers that change or copy EndpointSlices
  specs: in multiple EndpointSlices
  given:
  - {run: "case $POD_IP in *:*) echo IPv6;; *) echo IPv4;; esac", keep: FAMILY}
  - {ask: POST v1/~/services, with: {metadata: {name: manual}, spec: {ports: [{name: http, port: 80}]}}}
  - ask: POST discovery.k8s.io/v1/~/endpointslices
    with:
      metadata: {name: manual, labels: {kubernetes.io/service-name: manual, endpointslice.kubernetes.io/managed-by: multibeam}}
      addressType: $FAMILY
      endpoints: [{addresses: [$POD_IP], conditions: {ready: true}}]
      ports: [{name: http, port: 8444}]
  - {ask: GET v1/~/services/manual, at: /spec/clusterIP, keep: MANUAL_IP}
  - *service-ip
  - *host-pod
  - *host-pod-runs
  - {pod: host-$INDEX, run: get $(url $POD_IP 8444) && get $(url $SERVICE_IP 8444), like: '^pod-\d+pod-'}
  expect: [{pod: host-$INDEX, run: get $(url $MANUAL_IP 80), like: ^pod-}]
- id: service-ports
  scope: one-node
  fault: Services do not keep TCP and UDP on the same port apart, or do not follow a change of their ports
  advice: check the settings and the release of kube-proxy or of its replacement
  specs: same port and different protocols
  only-explains: true
  given:
  - ask: POST v1/~/services
    with:
      metadata: {name: both}
      spec: {selector: {role: server}, ports: [&tcp {name: tcp, port: 80, targetPort: 8444}, {name: udp, port: 80, targetPort: 8444, protocol: UDP}]}
  - {ask: GET v1/~/services/both, at: /spec/clusterIP, keep: BOTH_IP}
  - *service-ip
  - *host-pod
  - *host-pod-runs
  - {pod: host-$INDEX, run: get $(url $SERVICE_IP 8444), like: ^pod-}
  expect:
  - {pod: host-$INDEX, run: get $(url $BOTH_IP 80), like: ^pod-}
  - {pod: host-$INDEX, run: echo hostname | nc -u -w 1 $BOTH_IP 80, like: ^pod-, otherwise: UDP gets $GOT}
  - {ask: PATCH v1/~/services/both, with: {spec: {ports: [*tcp, {$patch: replace}]}}}
  - {pod: host-$INDEX, run: echo hostname | nc -u -w 1 $BOTH_IP 80, unlike: ^pod-, otherwise: a port that is only for TCP answers over UDP}
- id: pod-endpoints
  scope: one-node
  fault: ready pods do not get into the Endpoints of their Service
  advice: check the controller `endpoint` in kube-controller-manager, and `--endpoint-updates-batch-period`
  specs: create Endpoints .*for Pods|endpoints latency|Kubectl expose
  only-explains: true
  given: [{ask: GET v1/~/pods/pod-$INDEX, has: {status: {conditions: [{type: Ready, status: "True"}]}}}]
  expect: [{ask: GET v1/~/endpoints/all, at: /subsets/0/addresses/0, is-queued: true, otherwise: they have no ready address}]
- id: no-proxy
  scope: one-node
  fault: variables send the requests of containers to an HTTP proxy
  advice: add the networks of pods and Services to NO_PROXY, in the container runtime or the policy that sets them
  specs: Granular Checks.*(intra-pod|http)|session affinity|HostPort validates|exec hook|PreStop|Guestbook|ServiceAccountIssuerDiscovery
  only-explains: true
  # This looks at the variables only: their values may have passwords.
  expect:
  - run: "env | grep -qi '^no_proxy=.*[0-9]/[0-9]' || env | grep -ioE '^(https?|all)_proxy=.' | cut -d= -f1"
    unlike: (?i)_proxy
    is-final: true
    otherwise: a container has $GOT, and no network is exempt

# The webhook is only asked about PodTemplates in this namespace, and belongs to the namespace. Its pod speaks no TLS, so
# the API server's complaint about that proves the connection.
- id: webhook-calls
  scope: one-node
  fault: the API server does not reach webhooks
  advice: check the network path from the API server to Services, its proxy variables, and `--enable-aggregator-routing`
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
  advice: check proxies in front of the API server, and its network path to pods
  specs: Proxy version v1|Guestbook
  given: [{ask: "GET v1/~/pods/pod-$INDEX:8444/proxy/", like: ^pod-}]
  expect: [{ask: "GET v1/~/services/all:http/proxy/", like: ^pod-}]
- id: proxy-methods
  scope: one-node
  fault: the API server's proxy does not pass on all methods, or does not redirect
  advice: check proxies in front of the API server
  specs: A set of valid responses
  only-explains: true
  given: [{ask: "GET v1/~/pods/pod-$INDEX:8444/proxy/", like: ^pod-}]
  expect:
  - {ask: "OPTIONS v1/~/pods/pod-$INDEX:8444/proxy/", otherwise: "OPTIONS gets: $GOT"}
  - {ask: "HEAD v1/~/pods/pod-$INDEX:8444/proxy/", otherwise: "HEAD gets: $GOT"}
  - {ask: "DELETE v1/~/pods/pod-$INDEX:8444/proxy/", otherwise: "DELETE gets: $GOT"}
  - {ask: "GET v1/~/pods/pod-$INDEX:8444/proxy", status: 301, otherwise: "expected a redirect, got $GOT"}

- id: root-ca
  scope: one-node
  fault: pods cannot verify the certificate of the API server
  advice: check `--root-ca-file` of kube-controller-manager, and the names and addresses in the API server's certificate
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
  advice: check the flags `--service-account-*` and `--api-audiences` of the API server, and `automountServiceAccountToken`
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
  advice: check `search` and `ndots` in the pods' /etc/resolv.conf
  specs: partial qualified names
  symptom: getaddrinfo
  given:
  - &dns-answers {run: ask all.$NS.svc.$DOMAIN. A all.$NS.svc.$DOMAIN. AAAA, like: &address '(?m)^[0-9a-f]*[.:][0-9a-f.:]+$'}
  expect:
  - {run: ask all.$NS.svc A all.$NS.svc AAAA, like: *address, otherwise: "looking up SERVICE.NAMESPACE.svc gives $GOT"}
  - {run: ask all.$NS A all.$NS AAAA, like: *address, otherwise: "looking up SERVICE.NAMESPACE gives $GOT"}
  - {run: ask all A all AAAA, like: *address, otherwise: "looking up a Service of the same namespace gives $GOT"}
- id: dns-foreign-search
  scope: one-node
  fault: other search domains keep pods from finding Services by their full names
  advice: check `search` in the resolv.conf of the nodes, and what the upstream DNS servers answer for these domains
  specs: DNS should provide DNS for (the cluster|services|pods for Subdomain)|change the type from \w+ to ExternalName
  only-explains: true
  given: [*service-ip, *dns-answers]
  expect:
  - run: ask all.$NS.svc.$DOMAIN A all.$NS.svc.$DOMAIN AAAA | sed 's/^$SERVICE_IP$/right/'
    like: (?m)^right$
    otherwise: without a final dot, the name of $SERVICE_IP gives $GOT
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
  advice: check the cluster DNS configuration, and its permission to watch EndpointSlices
  specs: DNS for pods for Subdomain|DNS should provide DNS for services|partial qualified names for services
  given:
  - {ask: "GET discovery.k8s.io/v1/~/endpointslices?labelSelector=kubernetes.io/service-name=headless", like: '"ready":true'}
  - *dns-answers
  expect: [{run: ask headless.$NS.svc.$DOMAIN. A headless.$NS.svc.$DOMAIN. AAAA, like: *address, otherwise: "looking one up gives $GOT"}]
- id: dns-host-names
  scope: one-node
  fault: DNS lacks the host names of pods in their subdomain
  advice: check the cluster DNS configuration, and the host names in EndpointSlices
  specs: DNS for pods for Subdomain
  only-explains: true
  given:
  - {ask: "GET discovery.k8s.io/v1/~/endpointslices?labelSelector=kubernetes.io/service-name=headless", like: '"ready":true'}
  - {run: ask headless.$NS.svc.$DOMAIN. A headless.$NS.svc.$DOMAIN. AAAA, like: *address}
  # Any pod will do, because the server remembers for a while that a later one was unknown.
  expect:
  - run: ask $(for pod in 0 1 2; do for type in A AAAA; do echo pod-$pod.headless.$NS.svc.$DOMAIN. $type; done; done)
    like: *address
    otherwise: looking one up gives $GOT
- id: dns-external-names
  scope: one-node
  fault: DNS does not follow ExternalName Services
  advice: check the cluster DNS configuration, and how long it caches records
  specs: DNS for ExternalName|change the type from \w+ to ExternalName
  given:
  - *dns-answers
  expect:
  - {run: ask +noshort +noall +answer alias.$NS.svc.$DOMAIN. CNAME, like: '\s[1-5]?\d?\d\s+IN\s+CNAME', otherwise: "expected a CNAME that lasts under ten minutes, got $GOT"}
