//! Keeps the released names of renamed items working. Each `*_names` module is re-exported where its items were.

mod methods;

pub(crate) mod root_names {
    pub use crate::diagnosis::doctor::RunRequirements as Wanted;
}

pub(crate) mod diagnosis_doctor_names {
    pub use crate::diagnosis::doctor::RunRequirements as Wanted;
}

pub(crate) mod doctor_load_names {
    pub use crate::diagnosis::doctor::load::NodeRequests as Requested;
}

pub(crate) mod diagnosis_host_names {
    pub use crate::diagnosis::host::SuiteHostCheck as Needs;
}

pub(crate) mod diagnosis_pull_names {
    pub use crate::diagnosis::pull::{PullFailure as Unpulled, PullReport as Pulled};
}

pub(crate) mod leftovers_cleanup_names {
    pub use crate::leftovers::cleanup::{KeptObject as Kept, LeftoverEvidence as Why};
}

pub(crate) mod plugins_names {
    pub use crate::plugins::{
        PluginDeployment as PluginPlace, PluginPodError as Trouble, PluginPodEvent as News,
        PluginResultFiles as Wanted,
    };
}

pub(crate) mod pods_names {
    pub use crate::pods::RunNamespace as Site;
}

pub(crate) mod pods_objects_names {
    pub use crate::pods::objects::{
        RUN_LABEL as RUN, RunNamespace as Site, WORKER_LABEL as WORKER,
    };
}

pub(crate) mod pods_state_names {
    pub use crate::pods::state::WorkerPodSummary as Found;
}
