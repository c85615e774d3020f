// Package runner runs a built-in scheduler on the leader. It subscribes the scheduler as a framework, persists the
// scheduler's state in the registry, sends the scheduler's calls, and reports its health.
//
// The scheduler implements the Core interface. It does no I/O and reads no clock. Package driver holds the protocol
// logic that all schedulers share.
package runner
