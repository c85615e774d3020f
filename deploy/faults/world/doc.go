// Package world runs a cluster of real daemons and injects faults into it. Each node has its own network namespace and
// a small disk. The caller must run in private network and mount namespaces.
package world
