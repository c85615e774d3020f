// Package workload generates load on a cluster while faults are injected. Frameworks launch, kill and reconcile tasks.
// A user changes services and runs jobs, operators write and read the replicated state, and observers poll the nodes.
// All of them record their actions and observations in a history.
package workload
