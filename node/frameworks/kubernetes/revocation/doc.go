// Package revocation makes the Kubernetes certificates of removed members useless. Kubernetes cannot revoke a
// certificate, so each node certificate has a group that names its member. The leader lists the removed members in a
// ConfigMap, and an authorization webhook next to each API server denies their groups. The webhook needs no leader.
package revocation
