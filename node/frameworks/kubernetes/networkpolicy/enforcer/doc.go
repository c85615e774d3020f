// Package enforcer applies NetworkPolicies in the network namespace of one Kubernetes node. It reads the policies, the
// peer sets and the node's own pods, and never the pods of another node.
package enforcer
