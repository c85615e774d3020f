// Package tenant separates the groups that share a cluster. It defines the settings that an admin gives a group, the
// rules for the group's tasks, and the ledger that enforces its quota. It does no I/O.
//
// A path names a service or a job: the service /shop/web has its ID as its path, and the job shop.backup has the path
// /shop/backup. The frameworks of the group /shop share the path /shop/_frameworks.
package tenant
