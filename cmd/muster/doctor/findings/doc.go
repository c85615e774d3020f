// Package findings defines and prints the results of `muster doctor`. Unlike the checks, it builds on every system.
package findings
