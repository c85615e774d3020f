// Package diskspace defines which data a node may delete when it needs disk space, and in which order. The agent's
// FreeSpace method does the deleting.
package diskspace
