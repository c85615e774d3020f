// Command muster is both the cluster's daemon and its CLI. `muster daemon` runs a node; the other commands create,
// join, inspect or use a cluster.
package main
