// Package drift changes a simulated machine under its running tasks, as DHCP clients, VPNs and hardening profiles do.
// It has at least one change for each entry of package reconcile. The end-to-end tests and the fault runs share it.
package drift
