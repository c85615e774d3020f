// Package lazyinit postpones the initialization of two libraries that only the Compose loader uses. They compile JSON
// schemas and regular expressions, which would be more than half of the allocations at the start of every command.
//
// Neither the libraries nor Go have an option for this, so the package uses the runtime's initialization records. It
// does so only with the Go version that it was verified with. With any other, the libraries are initialized as usual,
// and TestPackageInitializationIsCheap in cmd/muster fails.
//
// The package must import little, so that it is initialized before the libraries.
package lazyinit
