// Package agentapi implements the Mesos agent API for this node: operator and executor calls, the state and resource
// usage of its tasks, and calls that launch or attach to containers.
package agentapi
