// Package versus runs the same workloads on one node of muster and of Nomad or Docker Swarm. It also compares
// Compose releases with an earlier muster binary, and with plain services.
//
// Each system runs in its own network namespace, which has no route out. They take turns, after one round that warms
// the caches. Every measurement starts when the system's CLI is executed. If the path of the other system is empty,
// only muster is measured. DESIGN.md explains how the comparisons are kept fair.
package versus
