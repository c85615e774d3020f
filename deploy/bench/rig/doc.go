// Command rig measures a cluster of thousands of nodes on one machine. Three voters are real daemons. The workers run
// the daemon's own code with a fake container driver, hundreds in each process. See DESIGN.md.
//
//	go run ./deploy/bench/rig -nodes 500
package main
