// Package operation tracks an offer operation that converts an agent's resources, from the client's request until its
// terminal status is acknowledged. The package makes no decisions and sends no messages.
//
// RESERVE, UNRESERVE, CREATE, DESTROY, GROW_VOLUME and SHRINK_VOLUME are applied speculatively. As soon as the leader
// accepts such an operation, it updates the agent's total resources, the allocator's state and the remaining offered
// resources. Later messages on the agent's link assume the converted resources. The client gets its response once the
// agent has written the operation to disk.
//
// The agent is the source of truth. It resends each terminal status until the status is acknowledged. When the agent
// registers, the leader takes over the reported total resources and applies the agent's pending operations to them. If
// an operation's outcome differs from what the leader assumed, the leader closes the link, so that the agent registers
// again and reports its resources. If a registration omits an operation, the leader asks for its status, and the agent
// reports it as dropped. Operations therefore never need the replicated state: a new leader learns about them from
// registrations.
//
// Until all agents have re-registered, a new leader may accept an operation ID that is still in use on some agent. The
// leader then stores both operations under that ID. Each is reported and acknowledged separately, by agent and UUID. A
// third operation with the same ID is rejected.
package operation
