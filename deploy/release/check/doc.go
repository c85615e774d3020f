// Command check runs the tests that CI leaves out, and prints one table of results. It is `make release-check`.
//
// Results are stored per version of the sources, so a second run repeats only the steps that have not passed. The exit
// status is 0 only if every step has passed.
package main
