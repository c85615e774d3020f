// Package containers tests isolation, images, sandboxes and oversubscription on an agent, end to end.
package containers
