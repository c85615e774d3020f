// Package lock prevents two processes from using the same node directory.
package lock
