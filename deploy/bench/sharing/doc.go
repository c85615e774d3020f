// Package sharing compares static partitions with one shared cluster. It is a Go benchmark with the tag "sharing", and
// needs root and two cores.
package sharing
