// Package networkpolicy compiles Kubernetes NetworkPolicies into addresses and ports. The leader calls Resolve to find
// the pods that policies name as peers, and each node calls Compile for its own pods. The package does no I/O.
package networkpolicy
