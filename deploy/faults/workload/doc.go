// Package workload uses a cluster while it has faults. Frameworks launch, kill and reconcile tasks, a user changes
// services and runs jobs, operators write and read the registry, and observers poll the nodes. All of them record
// what they do and see in a history.
package workload
