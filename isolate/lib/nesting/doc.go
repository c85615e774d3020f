// Package nesting limits the depth of the paths in archives and volumes.
//
// Extracting an entry creates and resolves each of its parents, so the cost is quadratic in its depth. A compressed
// archive of 200 bytes can hold a path with 20,000 levels.
package nesting
