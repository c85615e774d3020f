// Package builtin hosts the built-in schedulers in the daemon: services, jobs and Kubernetes. It runs them on the
// leader, supplies what they need to know about the cluster, and executes the work that their events request.
package builtin
