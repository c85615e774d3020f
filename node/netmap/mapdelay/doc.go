// Package mapdelay defines the delays of the network map that grow with the size of the cluster. The leader, the
// followers and the service scheduler all read them from here, because each relies on the others' limits.
package mapdelay
