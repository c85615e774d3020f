// Package csi is a node's side of CSI volumes. Its Step gives plugin containers their socket and mount directories,
// reports the plugins to the leader, and claims, stages and publishes the volumes of other containers. The leader's
// side is node/volumes/csi. See DESIGN.md.
package csi
