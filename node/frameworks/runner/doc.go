// Package runner runs a scheduler of the cluster's own where the leader is: it subscribes it as a
// framework, keeps what it must not forget in the registry, and does what it decides. The
// scheduler itself, a Core, has no I/O and no clock.
package runner
