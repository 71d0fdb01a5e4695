//! Collects the external resources that a run file mentions, such as files and directories, with their positions.
//! Callers check the resources, and report errors at those positions.

use multibeam_document::SourcePosition;
use multibeam_document::yaml::Span;

use crate::settings::suite::{RawSuite, Suite};

/// A resource that a run file names, and its position in the file. Paths have their `${...}` references expanded.
/// Relative paths start at the run file's directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResourceMention {
    /// The resource that is mentioned.
    pub what: MentionedResource,
    /// The position of the resource's value in the run file.
    pub place: SourcePosition,
    /// For a kubeconfig, the position of its `context` value, if there is one.
    pub context: Option<SourcePosition>,
}

/// An external resource that a run file names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MentionedResource {
    /// The suite binary of a target.
    Binary {
        /// The target's name; empty when it has none.
        target: String,
        /// The path.
        path: String,
    },
    /// The release of Kubernetes whose suite a target uses.
    Release {
        /// The target's name; empty when it has none.
        target: String,
        /// The release, such as `v1.36.2`.
        release: String,
    },
    /// The suite of a target that names neither a binary nor a release, and so gets that of its clusters' release.
    SuiteOfClusters {
        /// The target's name; empty when it has none.
        target: String,
    },
    /// A file with names of specs.
    NameList {
        /// The path.
        path: String,
    },
    /// The SHA-256 that the suite of a target must have.
    Digest {
        /// The path of the suite.
        path: String,
        /// The SHA-256, in lower-case hex.
        sha256: String,
    },
    /// The working directory of the suite processes.
    WorkDir {
        /// The path.
        path: String,
    },
    /// The kubeconfig of a cluster.
    Kubeconfig {
        /// The cluster's name.
        cluster: String,
        /// The path.
        path: String,
        /// `None` is the current context.
        context: Option<String>,
    },
    /// The Docker config file with registry credentials.
    DockerConfig {
        /// The path.
        path: String,
    },
    /// The directory for the results of all runs.
    Results {
        /// The path.
        path: String,
    },
}

/// Collects mentions. Empty paths are left out, because they are reported as mistakes.
#[derive(Debug, Default)]
pub(crate) struct ResourceMentions(Vec<(MentionedResource, Span, Option<Span>)>);

impl ResourceMentions {
    pub(crate) fn add(&mut self, resource: MentionedResource, span: Span) {
        self.add_with_context(resource, span, None);
    }

    /// Adds a resource mentioned at `span`. For a kubeconfig, `context` is the span of its `context` value.
    pub(crate) fn add_with_context(
        &mut self,
        resource: MentionedResource,
        span: Span,
        context: Option<Span>,
    ) {
        let (MentionedResource::Binary { path, .. }
        | MentionedResource::Digest { path, .. }
        | MentionedResource::Release { release: path, .. }
        | MentionedResource::SuiteOfClusters { target: path }
        | MentionedResource::NameList { path }
        | MentionedResource::WorkDir { path }
        | MentionedResource::Kubeconfig { path, .. }
        | MentionedResource::DockerConfig { path }
        | MentionedResource::Results { path }) = &resource;
        if !path.trim().is_empty() {
            self.0.push((resource, span, context));
        }
    }

    /// Adds the resources that a target's suite names.
    pub(crate) fn add_suite(
        &mut self,
        target: &str,
        target_span: Span,
        raw: &RawSuite,
        suite: &Suite,
    ) {
        if !raw.has_binary_or_release {
            self.add(MentionedResource::SuiteOfClusters { target: target.to_owned() }, target_span);
        }
        for (values, paths) in
            [(&raw.spec_list, &suite.spec_list), (&raw.skip_list, &suite.skip_list)]
        {
            for (value, path) in values.iter().flat_map(|list| &list.value).zip(paths) {
                self.add(MentionedResource::NameList { path: path.clone() }, value.span);
            }
        }
        if let Some(value) = &raw.binary {
            let target = target.to_owned();
            let path = suite.binary.clone();
            self.add(MentionedResource::Binary { target, path }, value.span);
        }
        if let (Some(value), Some(release)) = (&raw.release, &suite.release) {
            let target = target.to_owned();
            let release = release.clone();
            self.add(MentionedResource::Release { target, release }, value.span);
        }
        if let (Some(value), Some(sha256)) = (&raw.sha256, &suite.sha256) {
            let path = suite.binary.clone();
            let sha256 = sha256.clone();
            self.add(MentionedResource::Digest { path, sha256 }, value.span);
        }
        if let (Some(value), Some(path)) = (&raw.workdir, &suite.workdir) {
            self.add(MentionedResource::WorkDir { path: path.clone() }, value.span);
        }
    }

    /// All mentions with their line and column, in the order in which they were added.
    pub(crate) fn with_positions(
        self,
        locate: impl Fn(Span) -> SourcePosition,
    ) -> Vec<ResourceMention> {
        let mentions = self.0.into_iter().map(|(resource, span, context)| ResourceMention {
            what: resource,
            place: locate(span),
            context: context.map(&locate),
        });
        mentions.collect()
    }
}
