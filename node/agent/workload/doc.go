// Package workload holds the state of an agent's frameworks, executors and tasks. It also derives status updates and
// container specifications from that state. It has no side effects: package agent makes the decisions and acts on them.
package workload
