// Package startupgc makes garbage collection less frequent from early in package initialization. Initialization alone
// allocates enough to trigger a collection, and most commands exit too soon to benefit from one.
//
// The package must import little, because it is initialized only after all of its imports.
package startupgc
