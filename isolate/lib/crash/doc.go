// Package crash injects crashes for tests. It defines crash points in the life cycle of a container, and between the
// steps of a migration. In a binary built with the crashpoints tag, a process kills itself when it reaches the selected
// crash point. In other binaries, the package's functions do nothing.
package crash
