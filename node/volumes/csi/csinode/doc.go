// Package csinode connects CSI volumes to the daemon. It runs the catalog on the leader, serves the operator API, and
// carries the calls between the catalog and the nodes' CSI steps.
package csinode
