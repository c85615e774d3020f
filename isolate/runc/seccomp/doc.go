// Package seccomp generates the filter that restricts a container's system calls. The built-in list is fixed, so the
// filter is generated in microseconds. libseccomp would need 13 ms of CPU time at every start, and would be a build
// dependency.
//
// Compile generates a filter from an operator's profile in Docker's JSON format.
package seccomp

//go:generate go run numbers.go
