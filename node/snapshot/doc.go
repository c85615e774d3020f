// Package snapshot encrypts snapshots of the replicated state, which contain the cluster's keys, and retains the latest
// snapshots in a directory. It does not interpret their contents. The files use the age format (age-encryption.org/v1),
// so the age tool can decrypt them too.
package snapshot
