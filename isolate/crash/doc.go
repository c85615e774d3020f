// Package crash injects crashes for tests. It names the points in a container's life cycle at which a process can be
// killed, and kills it there in binaries built with the crashpoints tag. In other binaries, its calls do nothing.
package crash
