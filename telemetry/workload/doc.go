// Package workload defines the usage history of a service or job, and what follows from it: recommended resources, and
// whether an instance is short of CPU time or memory. It does no I/O and reads no clock. Memory is in MiB.
package workload
