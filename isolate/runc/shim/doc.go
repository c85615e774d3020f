// Package shim implements the processes that start and supervise containers. A starter process creates containers for a
// driver, one at a time, and hands each container to its own shim process. The shim waits for the container to exit and
// records the result, whether or not a daemon is running.
//
// This is the only package in the product that links libcontainer. It must stay small, because one shim runs alongside
// every task.
package shim
