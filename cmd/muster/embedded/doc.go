// Package embedded embeds the shim and muster-net in the muster binary. Users install a single file, and these
// processes do not load all the code that muster links.
//
// muster-shim is embedded if it was built into this directory before muster was built. Otherwise muster runs itself as
// the shim, which costs memory and CPU time for every task. A muster built without cgo cannot do that, and so cannot
// run containers. A muster built without muster-net runs without the cluster network.
package embedded
