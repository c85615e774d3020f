// Sbom prints a release's bill of materials in the format CycloneDX 1.5:
//
//	sbom -version VERSION [-npm package-lock.json] [-glibc VERSION] BINARY...
//
// It reads the Go modules from the binaries, so it lists only those that were linked. The output is reproducible.
package main
