// Package claims derives the cluster-wide names and ports that a service or job takes, and finds those that two groups
// would share. Different IDs can give one name: /a/b-c and /c-a/b are both b-c-a.marathon.mesos.
//
// Task IDs, volumes and backup files need no claims, because their names keep the group's ID unambiguous.
package claims
