//! Backward-compatible aliases for public items that have been renamed. The contents of each `*_names` module are
//! re-exported from the module that had the old names.

mod methods;

pub(crate) mod root_names {
    pub use crate::client::error::{RequestAttempts as Tries, UnreachableReason as Obstacle};
    pub use crate::client::kubeconfig::ClusterAccess as Access;
    pub use crate::diagnosis::doctor::ClusterFacts as Facts;
    pub use crate::diagnosis::doctor::RunRequirements as Wanted;
    pub use crate::leftovers::cleanup::plan::CleanupScope as Scope;
    pub use crate::lock::LockWaitPolicy as Policy;
    pub use crate::lock::decide::LockMember as Member;
}

pub(crate) mod diagnosis_doctor_names {
    pub use crate::diagnosis::doctor::ClusterFacts as Facts;
    pub use crate::diagnosis::doctor::RunRequirements as Wanted;
}

pub(crate) mod doctor_load_names {
    pub use crate::diagnosis::doctor::load::NodeRequests as Requested;
    pub use crate::diagnosis::doctor::load::median_pending_pod_age as pod_wait;
}

pub(crate) mod diagnosis_host_names {
    pub use crate::diagnosis::host::SuiteHostCheck as Needs;
    pub use crate::diagnosis::host::{
        EMPTY_KUBERC as KUBERC, check_host_for_official_suite as missing_for_official_suite,
        is_user_preference_var as is_personal,
    };
}

pub(crate) mod diagnosis_pull_names {
    pub use crate::diagnosis::pull::check_image_pulls as pull;
    pub use crate::diagnosis::pull::{PullFailure as Unpulled, PullReport as Pulled};
}

pub(crate) mod leftovers_cleanup_names {
    pub use crate::leftovers::cleanup::{
        CleanupEntry as Entry, CleanupScope as Scope, CleanupStep as Step, LeftoverKind as Kind,
        ObjectOrigin as Object, clean_up_with_idle_check as clean_up_checked,
    };
    pub use crate::leftovers::cleanup::{KeptObject as Kept, LeftoverEvidence as Why};
}

pub(crate) mod plugins_names {
    pub use crate::plugins::{PluginDefinition as Definition, PluginRunSettings as Settings};
    pub use crate::plugins::{
        PluginDeployment as PluginPlace, PluginPodError as Trouble, PluginPodEvent as News,
        PluginResultFiles as Wanted,
    };
}

pub(crate) mod pods_names {
    pub use crate::pods::RunNamespace as Site;
    pub use crate::pods::{
        ADMIN_SETUP_MANIFESTS as PREPARED, CurrentPod as OwnPod, POD_INPUTS_DIR as INPUTS,
        WorkerBinary as Program, WorkerBinaryError as ProgramError,
    };
}

pub(crate) mod pods_objects_names {
    pub use crate::pods::objects::{
        GENERATION_LABEL as START_NUMBER, SERVICE_ACCOUNT_DIR as CREDENTIALS,
        WORKER_DIR as DIRECTORY, WORKER_PORT as PORT, WORKER_SERVICE_ACCOUNT as ACCOUNT,
        docker_config_path as docker_config,
    };
    pub use crate::pods::objects::{
        RUN_LABEL as RUN, RunNamespace as Site, WORKER_LABEL as WORKER,
    };
}

pub(crate) mod pods_state_names {
    pub use crate::pods::state::WorkerPodSummary as Found;
    pub use crate::pods::state::{
        WorkerPodState as Progress, newest_pod as newest, worker_pod_state as progress,
    };
}

pub(crate) mod client_kubeconfig_names {
    pub use crate::client::kubeconfig::{
        ClusterAccess as Access, ResolvedContext as Entry, resolve_context as look_up,
        resolve_server as check, write_private_copy as write_private,
    };
}

pub(crate) mod leftovers_clean_names {
    pub use crate::leftovers::clean::{LeftoverScan as Survey, scan_for_leftovers as survey};
}

pub(crate) mod lock_names {
    pub use crate::lock::{
        LockMember as Member, LockWaitPolicy as Policy, ReleaseAction as Departure,
        decide_release as depart,
    };
}

pub(crate) mod observe_snapshot_names {
    pub use crate::observe::snapshot::{
        INDEX_FILE as INDEX, JOURNAL_FILE as JOURNAL, SnapshotSettings as Settings,
    };
}
