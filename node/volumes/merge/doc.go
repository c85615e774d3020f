// Package merge applies a client's edits to files that it has copied into a volume earlier. It never deletes a file,
// and never discards one that a container has changed.
package merge
