// Package profiles implements `muster node settings`, which edits the node settings that the cluster stores.
package profiles
