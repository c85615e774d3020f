// Package runner runs a built-in scheduler on the leader. It subscribes the scheduler as a framework, persists its
// state in the registry, sends its calls, and reports its health. The scheduler itself, a Core, does no I/O and
// reads no clock; the driver package holds the protocol logic that all Cores share.
package runner
