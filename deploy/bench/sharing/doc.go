// Package sharing compares static partitions with one shared cluster. It is a Go benchmark with the tag "sharing", and
// needs root and two cores.
//
// As in the Mesos paper, each of four systems owns a quarter of the CPUs and memory. One machine has a core for Kafka
// and Kubernetes. Two machines with half a core each belong to a Spark team and a MapReduce team. In the static layout,
// each machine is in a node pool of its own. In the shared layout, all are in the default pool. The machines, the
// definitions and the running servers are the same in both.
package sharing
