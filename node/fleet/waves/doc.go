// Package waves decides which nodes restart next during a rollout, and defines the types of the rollouts' HTTP API. It
// does no I/O and reads no clock. Package rollout stores and carries out its decisions, and explains the rules.
package waves
