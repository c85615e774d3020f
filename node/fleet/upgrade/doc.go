// Package upgrade moves a cluster to another release. The leader's Feature is a kind of rollout, and each
// node's Installer verifies and downloads the release. Restarting and rolling back are left to the package trial.
package upgrade
