// Package apierror translates the errors of the pure schedulers, which know nothing of HTTP, to leader.Error.
package apierror
