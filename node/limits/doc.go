// Package limits lists the cluster-wide limits, and decides how they are shared. It stores nothing: each feature
// measures its own records, and calls a Checker before it adds to them.
//
// An object counts toward the group in its name, whoever has created it. Records therefore need no owner field.
package limits
