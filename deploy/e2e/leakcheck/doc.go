// Command leakcheck runs a command, and fails if that leaves processes, mounts, cgroups or network state of muster on the
// machine. It wraps a whole run of go test, because most of these cannot be attributed to one of its concurrent suites.
// Run it from the top of the repository.
package main
