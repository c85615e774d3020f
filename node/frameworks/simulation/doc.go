// Package simulation tests the built-in schedulers. It runs services.Scheduler and jobs.Scheduler against the real
// offers.Master and registry.State, with simulated agents, on one goroutine and in virtual time. Histories of user
// requests and faults are generated from seeds, and invariants are checked at every event.
//
// The package contains only tests. See DESIGN.md.
package simulation
