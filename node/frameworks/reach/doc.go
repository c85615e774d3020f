// Package reach computes which nodes gain or lose something through a change. Every plan describes the fleet before and
// after its change, and calls Compare, which uses the scheduler's own matcher. The package does no I/O.
package reach
