// Package agents caches the agents in the replicated state, for the service scheduler and the volume catalog. Offers
// cannot replace that list, because a full, drained or removed node sends none.
package agents
