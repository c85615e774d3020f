// Package rules applies the network map to the kernel. Convert decides which backends and clients are allowed, and is
// pure. Updater passes its result to isolate/network/cluster whenever the map or the machine changes.
package rules
