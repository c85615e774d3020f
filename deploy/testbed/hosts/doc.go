// Package hosts simulates machines with network namespaces. Hosts can be connected to bridges, placed behind NAT and
// partitioned. Bridges are created in the caller's network namespace, which should be a private one. The package makes
// no assertions and returns all failures as errors.
package hosts
