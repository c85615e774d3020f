// Package gate keeps the features of this release out of a cluster that may still be rolled back.
//
// Only the previous release can share a cluster with this one, and only until an admin finishes the upgrade. Its leader
// would drop the fields that it does not know, and its agents would ignore them. Each new field of a definition or a
// stored record therefore has a struct tag with the Current format:
//
//	since:"8"            a non-zero value is rejected until the upgrade is finished
//	since:"8=always"     only the value "always" is rejected; in a list, any element counts
//	since:"8,optional"   the previous release may drop the field without harm
//
// Any other format is an invalid tag, so each release deletes the tags of its predecessor.
package gate
