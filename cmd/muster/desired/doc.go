// Package desired implements export, diff and apply, which compare a directory of definitions with a cluster.
//
// It uses only the ordinary API, so the caller's permissions and the audit log apply, and the cluster stores no record
// of which directory owns an object. It never deletes volumes or secrets, and never changes what Kubernetes manages.
// It changes a Compose project only through a release, which package compose plans and submits.
//
// Files are compared with one list of each kind. Only those that may differ are sent to the leader for a dry run.
package desired
