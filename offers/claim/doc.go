// Package claim defines the statements that an agent makes when it registers: its ID, and its frameworks, tasks,
// executors, operations, reservations and volumes.
//
// In a secured cluster, the leader sends a proof with everything that it assigns to an agent. The agent stores the
// proofs and returns them to later leaders. Proofs outlive upgrades, so the content of a claim must never change.
package claim
