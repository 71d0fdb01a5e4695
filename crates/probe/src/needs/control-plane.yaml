# The needs that are tried at the API server, without a pod. `needs.rs` and `step.rs` explain the keys.

- id: api-$EACH
  fault: the API server does not serve $EACH
  advice: check `--runtime-config` and `--emulated-version` of the API server
  expect: [{ask: "GET $EACH?limit=1", is-final: true, otherwise: "listing them: $GOT"}]
  each:
    admissionregistration.k8s.io/v1/mutatingadmissionpolicies: {since: 36, specs: MutatingAdmissionPolicy}
    admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings: {since: 36, specs: MutatingAdmissionPolicy.* should (mutate|support \w+Binding)}
    admissionregistration.k8s.io/v1/validatingadmissionpolicies: {since: 30, specs: ValidatingAdmissionPolicy}
    admissionregistration.k8s.io/v1/validatingadmissionpolicybindings: {specs: ValidatingAdmissionPolicy.* should (validate|allow|support \w+Binding)}
    apps/v1/controllerrevisions: {specs: ControllerRevision}
    autoscaling/v1/horizontalpodautoscalers: {specs: should locate the groupVersion}
    autoscaling/v2/horizontalpodautoscalers: {specs: should locate the groupVersion}
    batch/v1/cronjobs: {specs: CronJob should}
    certificates.k8s.io/v1/certificatesigningrequests: {specs: Certificates API|should locate the groupVersion}
    certificates.k8s.io/v1/clustertrustbundles: {since: 37, specs: '\[FeatureGate:ClusterTrustBundle\]'}
    certificates.k8s.io/v1/podcertificaterequests: {since: 37, specs: PodCertificate}
    coordination.k8s.io/v1/leases: {specs: lease API|should locate the groupVersion}
    events.k8s.io/v1/events: {specs: Events API|should locate the groupVersion}
    flowcontrol.apiserver.k8s.io/v1/flowschemas: {since: 29, specs: API priority and fairness}
    flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations: {specs: PriorityLevelConfiguration API}
    networking.k8s.io/v1/ingressclasses: {specs: IngressClass API}
    networking.k8s.io/v1/ingresses: {specs: Ingress API|should locate the groupVersion}
    networking.k8s.io/v1/ipaddresses: {since: 33, specs: IPAddress API operations}
    networking.k8s.io/v1/servicecidrs: {since: 33, specs: ServiceCIDR and IPAddress}
    node.k8s.io/v1/runtimeclasses: {specs: RuntimeClass|should locate the groupVersion}
    policy/v1/poddisruptionbudgets: {specs: DisruptionController|should locate the groupVersion}
    resource.k8s.io/v1/deviceclasses: {since: 35, specs: resource\.k8s\.io/v1}
    resource.k8s.io/v1/devicetaintrules: {since: 37, specs: v1 DeviceTaintRule}
    resource.k8s.io/v1/resourceclaims: {since: 35, specs: v1 ResourceClaim\b}
    resource.k8s.io/v1/resourceclaimtemplates: {since: 35, specs: v1 ResourceClaimTemplate}
    resource.k8s.io/v1/resourceslices: {since: 35, specs: v1 ResourceSlice}
    scheduling.k8s.io/v1/priorityclasses: {specs: SchedulerPreemption|should locate the groupVersion}
    storage.k8s.io/v1/csidrivers: {specs: CSIInlineVolumes}
    storage.k8s.io/v1/csinodes: {specs: CSINodes|should locate the groupVersion}
    storage.k8s.io/v1/csistoragecapacities: {specs: CSIStorageCapacity}
    storage.k8s.io/v1/storageclasses: {specs: StorageClasses}
    storage.k8s.io/v1/volumeattachments: {specs: VolumeAttachment}
    storage.k8s.io/v1/volumeattributesclasses: {since: 35, specs: VolumeAttributesClass}
    storagemigration.k8s.io/v1/storageversionmigrations: {since: 37, specs: v1 StorageVersionMigration}
    v1/podtemplates: {specs: PodTemplates|API chunking}
    v1/replicationcontrollers: {specs: ReplicationController|replication controller|\brc\b}

# The API server counts each call of an admission plugin. The dry run makes sure that all were called.
- id: plugin-$EACH
  fault: the API server runs without the admission plugin $EACH
  advice: take it out of `--disable-admission-plugins`
  given:
  - ask: POST v1/~/pods?dryRun=All
    with: {metadata: {name: plain}, spec: {containers: [{name: agnhost, image: $IMAGE}]}}
    is-final: true
  - ask: GET /metrics
    like: admission_duration_seconds_count\{name="(NamespaceLifecycle|PodSecurity)",operation="CREATE"
    is-final: true
    otherwise: the API server shows no metrics of admission
  expect:
  - ask: GET /metrics
    like: admission_duration_seconds_count\{name="$EACH"
    is-final: true
    otherwise: its metrics count calls of other plugins, but none of this one
  each:
    LimitRanger: {specs: LimitRange should create}
    MutatingAdmissionPolicy: {since: 36, specs: MutatingAdmissionPolicy.* should mutate}
    MutatingAdmissionWebhook: {specs: "AdmissionWebhook.*(mutate|mutating webhooks? should work)"}
    Priority: {specs: SchedulerPreemption.*(validates|PreemptionExecutionPath)}
    ResourceQuota: {specs: capture the life of a (pod|service)|like exceeded quota}
    RuntimeClass: {specs: RuntimeClass should (reject|.*its Overhead)}
    ServiceAccount: {specs: ServiceAccounts .*(automount|mount an API token|mount projected|OIDC discovery)|Aggregator Should}
    ValidatingAdmissionPolicy: {since: 30, specs: ValidatingAdmissionPolicy.* should (validate|allow expressions)}
    ValidatingAdmissionWebhook: {specs: AdmissionWebhook.*(mutate|should work|deny|honor timeout|unconditionally)}

- id: feature-$EACH
  fault: the API server runs without the feature $EACH
  advice: check `--feature-gates` and `--emulated-version` of the API server
  given: [{ask: GET /metrics, is-final: true}]
  expect:
  - ask: GET /metrics
    unlike: kubernetes_feature_enabled\{name="$EACH",[^}]*\} 0
    is-final: true
    otherwise: its metrics say that the feature gate is off
  each:
    ClusterTrustBundleProjection: {since: 37, specs: 'ClusterTrustBundleProjection\] (should|Max)'}
    CustomResourceFieldSelectors: {since: 32, specs: CustomResourceFieldSelectors}
    ImageVolume: {since: 36, specs: ImageVolume}
    InPlacePodVerticalScaling: {since: 35, specs: InPlace Resize}
    JobBackoffLimitPerIndex: {since: 33, specs: backoffLimitPerIndex|FailIndex|maxFailedIndexes}
    JobSuccessPolicy: {since: 33, specs: with successPolicy}
    PodObservedGenerationTracking: {since: 35, specs: observedGeneration eventually}
    RelaxedEnvironmentVariableValidation: {since: 34, specs: names with various prefixes}

- id: pods-admitted
  fault: admission policies reject test pods
  advice: exempt namespaces with the label `e2e-framework` from that webhook or policy
  expect:
  - &plain-pod {ask: "POST v1/~/pods?dryRun=All", with: {metadata: {name: plain}, spec: {containers: &plain [{name: agnhost, image: $IMAGE}]}}}
# Each of these pods has one feature more, so that a refusal names only the specs that use it.
- id: pods-with-$EACH
  advice: exempt namespaces with the label `e2e-framework` from that webhook or policy
  given: [*plain-pod]
  each:
    host-network:
      fault: admission policies reject hostNetwork pods
      specs: HostPort validates|kubelet managed /etc/hosts|node-pod communication
      expect: [{ask: "POST v1/~/pods?dryRun=All", with: {metadata: {name: feature}, spec: {hostNetwork: true, containers: *plain}}}]
    host-paths:
      fault: admission policies reject pods with hostPath volumes
      specs: kubelet managed /etc/hosts
      expect:
      - ask: POST v1/~/pods?dryRun=All
        with: {metadata: {name: feature}, spec: {containers: *plain, volumes: [{name: host, hostPath: {path: /etc/hosts}}]}}
    host-ports:
      fault: admission policies reject pods with host ports
      specs: HostPort validates|recreate evicted statefulset|same hostPort and protocol
      expect:
      - ask: POST v1/~/pods?dryRun=All
        with: {metadata: {name: feature}, spec: {containers: [{name: agnhost, image: $IMAGE, ports: [{containerPort: 8080, hostPort: 54323}]}]}}
    selinux-levels:
      fault: admission policies reject pods with an SELinux level
      specs: EmptyDir volumes (should support|volume on)
      expect:
      - ask: POST v1/~/pods?dryRun=All
        with: {metadata: {name: feature}, spec: {securityContext: {seLinuxOptions: {level: s0}}, containers: *plain}}
    groups:
      fault: admission policies reject pods with an fsGroup
      specs: fsGroup set
      expect:
      - ask: POST v1/~/pods?dryRun=All
        with: {metadata: {name: feature}, spec: {securityContext: {runAsUser: 1000, fsGroup: 1001}, containers: *plain}}

- id: aggregation
  fault: the API server is not set up for aggregated APIs
  advice: set its flags `--requestheader-*` and `--proxy-client-*`
  specs: Aggregator Should
  expect:
  - ask: GET v1/namespaces/kube-system/configmaps/extension-apiserver-authentication
    at: /data/requestheader-client-ca-file
    is-final: true
    otherwise: the ConfigMap extension-apiserver-authentication has no requestheader-client-ca-file
- id: api-endpoints
  fault: the Service kubernetes has no endpoints
  advice: check `--endpoint-reconciler-type` and `--advertise-address` of the API server
  specs: pointing to API Server
  expect:
  - {ask: GET v1/namespaces/default/endpoints/kubernetes, at: /subsets/0/addresses/0, otherwise: "its Endpoints: $GOT"}
  - {ask: GET discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes, at: /endpoints/0, otherwise: "its EndpointSlice: $GOT"}
- id: api-addresses
  fault: the Endpoints and the EndpointSlices of the Service kubernetes differ
  advice: check `--endpoint-reconciler-type` of the API server, and other controllers that modify them
  specs: pointing to API Server
  only-explains: true
  given: [{ask: GET v1/namespaces/default/endpoints/kubernetes, at: /subsets/0/addresses/0/ip, keep: API_IP}]
  expect:
  - ask: GET discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io/service-name=kubernetes
    has: {items: [{endpoints: [{addresses: [$API_IP]}]}]}
- id: chunks
  fault: the API server does not return lists in chunks
  advice: check its storage, and proxies in front of it
  specs: support for API chunking
  expect:
  - {ask: "GET v1/~/configmaps?limit=1", at: /metadata/continue, is-final: true, otherwise: a list with a limit cannot be continued}
- id: compaction
  fault: the API server does not compact its storage every few minutes
  advice: set `--etcd-compaction-interval` of the API server to its default of five minutes
  specs: has been compacted away
  # etcd may compact by itself.
  only-explains: true
  given: [{ask: GET /flagz, is-final: true}]
  expect:
  - {ask: GET /flagz, unlike: 'etcd-compaction-interval\W+(0s|\d+h|\d\dm)', is-final: true, otherwise: its interval is off or at least ten minutes}
- id: watches
  fault: watches do not deliver changes
  advice: check proxies in front of the API server, and its storage
  specs: \] Watchers should
  symptom: (?i)failed to (see|observe|locate) .*(event|watch)
  expect: [{ask: "GET v1/~/configmaps?watch=true&timeoutSeconds=1", like: '"ADDED"', otherwise: "a watch gives: $GOT"}]
# Specs leave a watch idle for 10 s.
- id: lasting-watches
  fault: the connections of watches are closed early
  advice: raise the timeouts of load balancers and proxies in front of the API server
  specs: Watchers should observe|watch on custom resource
  symptom: (?i)watch.{0,60}(closed|unexpected EOF|connection reset by peer)
  only-explains: true
  given: &watches-work [{ask: "GET v1/~/configmaps?watch=true&timeoutSeconds=1", like: '"ADDED"'}]
  expect:
  - ask: GET v1/~/configmaps?timeoutSeconds=11&fieldSelector=metadata.name=absent&watch=true
    must-last: true
    otherwise: an idle watch does not last for 11 s
- id: prompt-watches
  fault: the events of watches are held back
  advice: turn off the buffering of responses in proxies in front of the API server
  specs: '\] Watchers should|watch on custom resource|API operations'
  symptom: (?i)failed to (see|observe|locate|find) .*(event|watch)|watch notification
  only-explains: true
  given: *watches-work
  expect: [{ask: "GET v1/~/configmaps?fieldSelector=metadata.name=data&watch=true", must-answer: true, otherwise: an open watch gives $GOT}]
- id: version
  fault: the API server does not report its version in the usual form
  advice: check the version that was set when it was built, and proxies that answer /version
  specs: find the server version|Kubectl version
  only-explains: true
  expect:
  - {ask: GET /version, at: /major, like: ^\d+$, is-final: true, otherwise: the major version is $GOT}
  - {ask: GET /version, at: /minor, like: ^\d+\+?$, is-final: true, otherwise: the minor version is $GOT}
  - {ask: GET /version, at: /gitVersion, like: '^v\d+\.\d+\.\d+', is-final: true, otherwise: the version is $GOT}
- id: api-port
  fault: the Service kubernetes lacks the port 443 with the name https
  advice: check controllers that modify this Service
  specs: secure master service
  only-explains: true
  expect: [{ask: GET v1/namespaces/default/services/kubernetes, has: {spec: {ports: [{name: https, port: 443}]}}}]
- id: openapi
  fault: the API server does not publish OpenAPI
  advice: check proxies in front of it
  specs: CustomResourcePublishOpenAPI
  symptom: failed to download openapi
  expect: [{ask: GET /openapi/v3, at: /paths, otherwise: "/openapi/v3 gives: $GOT"}]
- id: node-port-range
  fault: node ports are not between 30000 and 32767
  advice: check `--service-node-port-range` of the API server
  specs: functioning NodePort service|from NodePort to ExternalName
  symptom: out-of-range nodePort|not in the valid range
  given:
  - {ask: POST v1/~/services, with: {metadata: {name: node-port}, spec: {type: NodePort, ports: [{port: 80}]}}}
  expect:
  - {ask: GET v1/~/services/node-port, at: /spec/ports/0/nodePort, like: '^3[012]\d{3}$', is-final: true, otherwise: a new Service gets the port $GOT}

# No node has this label, so the pod never runs. It is deleted at once, because a pod without a node fails those very specs.
- id: scheduler-events
  fault: the scheduler records no events
  advice: check the scheduler's permission to create events, and the admission plugin EventRateLimit
  specs: SchedulerPredicates .*(resource limits|if not matching)
  only-explains: true
  given:
  - ask: POST v1/~/pods
    with: {metadata: {name: nowhere}, spec: {nodeSelector: {multibeam.dev/nowhere: "true"}, containers: [{name: agnhost, image: $IMAGE}]}}
  - {ask: GET v1/~/pods/nowhere, at: /status/conditions, like: Unschedulable}
  - {ask: DELETE v1/~/pods/nowhere}
  expect:
  - {ask: "GET v1/~/events?fieldSelector=involvedObject.name=nowhere", like: FailedScheduling, otherwise: a pod that fits no node gets no event}
- id: quota-release
  fault: quotas keep counting deleted objects
  advice: look for `resource quota` and for errors of discovery in the log of kube-controller-manager
  specs: ResourceQuota should (verify|.*capture the life)
  only-explains: true
  given:
  - {ask: POST v1/~/resourcequotas, with: {metadata: {name: leases}, spec: {hard: {count/leases.coordination.k8s.io: "9"}}}}
  - &no-leases {ask: GET v1/~/resourcequotas/leases, at: /status/used, like: '"0"', is-queued: true, otherwise: a quota has $GOT}
  - {ask: POST coordination.k8s.io/v1/~/leases, with: {metadata: {name: counted}}}
  - {ask: GET v1/~/resourcequotas/leases, at: /status/used, like: '"1"'}
  - {ask: DELETE coordination.k8s.io/v1/~/leases/counted}
  expect: [*no-leases]

- id: controller-$EACH
  fault: the controller `$EACH` does not act
  advice: check `--controllers` of kube-controller-manager, its log, and the RBAC permissions of that controller
  each:
    garbagecollector:
      specs: Garbage collector should|should delete a job|replace jobs when
      symptom: waiting for the garbage collector|pods gone|for the finalizers? (foregroundDeletion|orphan)
      given:
      - ask: POST v1/~/configmaps
        with: {metadata: {name: orphan, ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: gone, uid: $NS}]}}
      expect: [{ask: GET v1/~/configmaps/orphan, status: 404, is-queued: true, otherwise: an object stays although its owner is gone}]
    resourcequota:
      specs: ResourceQuota should (create|verify|apply)|like exceeded quota
      given: [{ask: POST v1/~/resourcequotas, with: {metadata: {name: idle}, spec: {hard: {resourcequotas: "9"}}}}]
      expect: [{ask: GET v1/~/resourcequotas/idle, at: /status/used, is-queued: true, otherwise: a new ResourceQuota gets no status}]
    disruption:
      specs: DisruptionController
      given: [{ask: POST policy/v1/~/poddisruptionbudgets, with: {metadata: {name: idle}, spec: {minAvailable: 0}}}]
      expect:
      - {ask: GET policy/v1/~/poddisruptionbudgets/idle, at: /status/observedGeneration, otherwise: a new PodDisruptionBudget gets no status}
    replicaset:
      specs: '\] ReplicaSet |\] Deployment |AdmissionWebhook|ConversionWebhook|Aggregator Should|Guestbook'
      given:
      - ask: POST apps/v1/~/replicasets
        with:
          metadata: {name: idle}
          spec:
            replicas: 0
            selector: {matchLabels: {role: idle}}
            template: &template {metadata: {labels: {role: idle}}, spec: {containers: [{name: agnhost, image: $IMAGE}]}}
      expect: [{ask: GET apps/v1/~/replicasets/idle, at: /status/observedGeneration, otherwise: a new ReplicaSet gets no status}]
    replicationcontroller:
      specs: '\] ReplicationController |Update Demo|\brc\b'
      given: [{ask: POST v1/~/replicationcontrollers, with: {metadata: {name: idle}, spec: {replicas: 0, template: *template}}}]
      expect:
      - {ask: GET v1/~/replicationcontrollers/idle, at: /status/observedGeneration, otherwise: a new ReplicationController gets no status}
    cronjob:
      specs: CronJob should (replace|schedule|not schedule new)
      given:
      - ask: POST batch/v1/~/cronjobs
        with:
          metadata: {name: idle}
          spec:
            schedule: "@every 3s"
            concurrencyPolicy: Forbid
            jobTemplate: {spec: {suspend: true, template: {spec: {restartPolicy: Never, containers: [{name: agnhost, image: $IMAGE}]}}}}
      expect:
      - {ask: GET batch/v1/~/cronjobs/idle, at: /status/lastScheduleTime, otherwise: a CronJob that is due gets no Job}
      - {ask: DELETE batch/v1/~/cronjobs/idle}
    endpoint:
      specs: EndpointsController|should create Endpoints and
      given: [{ask: POST v1/~/services, with: {metadata: {name: idle}, spec: {clusterIP: None, selector: {role: idle}}}}]
      expect: [{ask: GET v1/~/endpoints/idle, is-queued: true, otherwise: a new Service gets no Endpoints}]
    endpointslicemirroring:
      specs: EndpointSliceMirroring
      given:
      - {ask: POST v1/~/services, with: {metadata: {name: mirror}, spec: {clusterIP: None}}}
      - {ask: POST v1/~/endpoints, with: {metadata: {name: mirror}, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]}}
      expect:
      - ask: GET discovery.k8s.io/v1/~/endpointslices?labelSelector=kubernetes.io/service-name=mirror
        at: /items/0
        otherwise: new Endpoints get no EndpointSlice
    pvc-protection:
      specs: lifecycle of a PV and a PVC
      given:
      - ask: POST v1/~/persistentvolumeclaims
        with:
          metadata: {name: idle}
          # No volume has this class, so the claim takes none.
          spec: {storageClassName: $NS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
      - {ask: DELETE v1/~/persistentvolumeclaims/idle}
      expect: [{ask: GET v1/~/persistentvolumeclaims/idle, status: 404, otherwise: a deleted claim keeps its finalizer}]
    # The controller puts a missing finalizer back. A trial by deletion would leave the volume in a broken cluster.
    pv-protection:
      specs: lifecycle of a PV and a PVC
      only-explains: true
      given:
      - {ask: GET v1/~, at: /metadata/uid, keep: UID}
      - ask: POST v1/persistentvolumes
        with:
          metadata: {name: $NS, ownerReferences: [{apiVersion: v1, kind: Namespace, name: $NS, uid: $UID}]}
          spec:
            storageClassName: $NS-unused
            accessModes: [ReadWriteOnce]
            capacity: {storage: 1Mi}
            csi: {driver: probe.multibeam.dev, volumeHandle: $NS}
      - {ask: PATCH v1/persistentvolumes/$NS, with: {metadata: {finalizers: null}}}
      expect: [{ask: GET v1/persistentvolumes/$NS, at: /metadata/finalizers/0, otherwise: a volume gets no finalizer}]
