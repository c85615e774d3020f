// Package allocator decides which resources are offered to which framework. It applies dominant resource fairness (DRF)
// to the role tree and to the frameworks in each role. It respects quotas, offer filters, suppressed roles and
// framework capabilities.
//
// An Allocator keeps its own record of agents, frameworks and allocations. The caller reports events to it, and
// Allocate then offers the resources of the agents that those events affected. It performs no I/O, starts no goroutines
// and reads no clock, so the same events always produce the same offers. It is not safe for concurrent use.
package allocator
