// Package inventory does the resource accounting of an agent. It tracks the configured resources, the effect of
// operations on them, the claims of tasks and executors, and the resources held by containers that cannot be destroyed.
//
// It does no I/O. A claim counts from Acquire until Release. Revocable resources are not part of the total. A volume
// can be used by only one claim unless it is shared.
package inventory
