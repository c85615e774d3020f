// Package embedded embeds the shim in the muster binary. Users install a single file, and each task's shim does not
// load all the code that muster links.
//
// muster-shim is embedded if it was built into this directory before muster was built. Otherwise muster runs itself as
// the shim, which costs memory and CPU time for every task. A muster built without cgo cannot do that, and so cannot
// run containers.
package embedded
