// Package variables implements the leader's API for the state that frameworks store in the cluster, as they would in
// ZooKeeper. A variable is replaced as a whole, by compare-and-swap on its version.
package variables
