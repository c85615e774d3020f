// Package imagepin defines how the service scheduler tells a node which digest an image tag stands for. The digests are
// in a task label, so that access rules still see the tag, and nodes of earlier releases can still run the task.
package imagepin
