//! `multibeam coverage policy`: prints the audit policy that coverage needs.

use crate::args::Installer;

/// The audit policy, or the installer configuration that enables it.
pub(super) const fn text(installer: Option<Installer>) -> &'static str {
    match installer {
        None => include_str!("policy/policy.yaml"),
        Some(Installer::Kubeadm) => include_str!("policy/kubeadm.yaml"),
        Some(Installer::Kind) => include_str!("policy/kind.yaml"),
        Some(Installer::K3s) => include_str!("policy/k3s.yaml"),
        Some(Installer::Webhook) => include_str!("policy/webhook.yaml"),
        Some(Installer::Managed) => include_str!("policy/managed.txt"),
    }
}
