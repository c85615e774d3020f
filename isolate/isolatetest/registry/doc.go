// Package registry provides an in-process container image registry for tests, and helpers that build images for it.
package registry
