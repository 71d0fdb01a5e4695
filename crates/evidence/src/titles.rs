//! Headlines and advice for failure causes that can be detected both in the cluster and in a failure message. Failures
//! with the same title are grouped.

/// A headline, and advice on where to look.
pub type TitleAndAdvice = (&'static str, &'static str);

/// Nodes were not ready.
pub(crate) const NODES_NOT_READY: TitleAndAdvice =
    ("Nodes were not ready", "Check the kubelets at that time.");

/// A kubelet did not start pods.
pub(crate) const NO_KUBELET: TitleAndAdvice =
    ("A kubelet did not start its pods", "Check the kubelet log, and the load of its node.");

/// No scheduler has looked at pods.
pub(crate) const NO_SCHEDULER: TitleAndAdvice = (
    "The scheduler did not place pods",
    "Check that kube-scheduler is running and holds its lease.",
);

/// Full or tainted nodes.
pub(crate) const NO_NODE: TitleAndAdvice =
    ("Pods found no node", "Check the nodes' allocatable resources and taints.");

/// A kubelet evicted pods.
pub(crate) const EVICTED: TitleAndAdvice = (
    "A kubelet evicted or refused pods",
    "Check the memory, the disks, and the limits of the node.",
);

/// The CNI plugin failed.
pub(crate) const NETWORK: TitleAndAdvice =
    ("Pods could not be connected to the network", "Check the CNI plugin on the node.");

/// The container runtime failed.
pub(crate) const RUNTIME: TitleAndAdvice = (
    "The container runtime could not start pods",
    "Check the log of the container runtime on the node.",
);

/// Pulling images failed.
pub(crate) const IMAGE_PULL_FAILED: TitleAndAdvice = (
    "Images could not be pulled",
    "Check the nodes' access to the registry. `multibeam images list` shows what the suite needs.",
);

/// Rate limits of registries.
pub(crate) const THROTTLED: TitleAndAdvice = (
    "A registry limits how many images can be pulled",
    "Use a mirror: `multibeam images mirror` populates one.",
);

/// Mounting volumes failed.
pub(crate) const VOLUMES: TitleAndAdvice =
    ("Volumes could not be mounted", "Check the volumes that the events name, and their driver.");

/// Full disks.
pub(crate) const NO_SPACE: TitleAndAdvice =
    ("Nodes had no space left", "Check the disks of the nodes.");

/// Admission refused objects.
pub(crate) const ADMISSION_REJECTED: TitleAndAdvice = (
    "Policies of the cluster refused objects of the suite",
    "The suite needs to create any object. Check admission webhooks and quotas.",
);

/// The API server denied a controller the right to create objects.
pub(crate) const CONTROLLER_RIGHTS: TitleAndAdvice = (
    "A controller lacks the right to create its objects",
    "Check its ClusterRole and binding, whose names start with `system:controller:`.",
);
/// Pods were deleted while their specs needed them.
pub(crate) const PODS_DELETED: TitleAndAdvice = (
    "Something deleted pods that specs still needed",
    "Check `--terminated-pod-gc-threshold` of kube-controller-manager, and controllers that clean up pods.",
);
