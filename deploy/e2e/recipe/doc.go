// Package recipe builds images of real applications from package registries, for tests that reach no image registry.
package recipe
