//! Parses and validates a run's configuration (`RunSpec`).

use multibeam_model::run::NO_TIME_LIMIT;
use multibeam_model::run::RunSpec;
use tonic::Status;

/// Parses a run's configuration as stored in the ledger. Cluster numbers are checked, because they are later used as
/// indexes.
///
/// # Errors
/// [`tonic::Code::InvalidArgument`] if it cannot be parsed, refers to a missing cluster, has a concurrency limit of
/// zero, or has a timeout that is too long.
pub fn parse_run_spec(bytes: &[u8]) -> Result<RunSpec, Status> {
    let spec: RunSpec = serde_json::from_slice(bytes)
        .map_err(|error| Status::invalid_argument(format!("the run cannot be read: {error}")))?;
    let limits = &spec.limits;
    let timeouts =
        [limits.lease, limits.heartbeat, limits.no_worker, limits.cluster_unready, limits.grace];
    if timeouts.iter().any(|timeout| *timeout > NO_TIME_LIMIT) {
        let days = NO_TIME_LIMIT.as_secs() / 86_400;
        return Err(Status::invalid_argument(format!(
            "the run waits too long: expected limits of at most {days} days"
        )));
    }
    let concurrency = &spec.limits.concurrency;
    let is_zero = |limit: u32| limit == 0;
    if concurrency.per_cluster.is_some_and(is_zero)
        || concurrency.by_tag.iter().any(|rule| is_zero(rule.at_once))
    {
        let message = "the run's concurrency lets nothing run: expected limits of at least 1";
        return Err(Status::invalid_argument(message));
    }
    let mut used = spec.targets.iter().flat_map(|target| &target.clusters);
    match used.find(|cluster| spec.clusters.get(**cluster as usize).is_none()) {
        Some(cluster) => {
            Err(Status::invalid_argument(format!("the run has no cluster number {cluster}")))
        }
        None => Ok(spec),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_concurrency_limit_of_zero_is_refused() {
        let read = |limits: &str| {
            let spec = format!(
                r#"{{"name":"n","certified":false,"rerunOf":null,"failFast":false,"seed":null,"targets":[],"clusters":[],"matrixJunit":false,"limits":{{"attempts":3,"lease":{{"secs":60,"nanos":0}},"heartbeat":{{"secs":5,"nanos":0}},"noWorker":{{"secs":1,"nanos":0}},"clusterUnready":{{"secs":1,"nanos":0}},"grace":{{"secs":1,"nanos":0}},"specTimeouts":[],"spool":1,"cleanup":true{limits}}}}}"#
            );
            parse_run_spec(spec.as_bytes()).map(drop).map_err(|status| status.message().to_owned())
        };
        assert_eq!(read(""), Ok(()));
        let one =
            r#","concurrency":{"perCluster":1,"adaptive":false,"byTag":[{"tag":"a","atOnce":1}]}"#;
        assert_eq!(read(one), Ok(()));
        for (from, to) in
            [(r#""perCluster":1"#, r#""perCluster":0"#), (r#""atOnce":1"#, r#""atOnce":0"#)]
        {
            let error = read(&one.replace(from, to)).unwrap_err();
            assert!(error.contains("lets nothing run"), "{error}");
        }
    }
}
