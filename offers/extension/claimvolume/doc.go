// Package claimvolume has the names by which the Kubernetes scheduler, the volume catalog and the agents recognize the
// volume of a PersistentVolumeClaim.
//
// To the catalog, it is a group volume of Group. Its installed copy is not in the group's directory, but is the
// directory of a persistent volume. That reservation holds the disk space and enforces the size. It is vacant while it
// waits for a copy, and after its copy has been shelved.
package claimvolume
