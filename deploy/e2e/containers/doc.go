// Package containers tests isolation, images and sandboxes on an agent, end to end.
package containers
