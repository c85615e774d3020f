// Package snapshot encrypts snapshots of the replicated state, which contain the cluster's keys, and retains the latest
// ones in a directory. The contents are opaque to it. The files use the age format (age-encryption.org/v1), so the age
// tool can decrypt them too.
package snapshot
