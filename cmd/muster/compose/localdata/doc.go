// Package localdata reads the data that a Compose project has on this machine: the sources of its bind mounts, and its
// Docker volumes. It never modifies that data, and does not access the cluster.
package localdata
