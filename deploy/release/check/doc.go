// Command check runs the tests that CI leaves out, and prints one table of results. It is `make release-check`, which
// tests every supported system briefly, and `make soak`, which has the long runs.
//
// Each result is stored with its commit, and counts until release.Last changes. A second run repeats only the steps
// that have not passed. The exit status is 0 only if every step has passed.
//
// Steps run one at a time, because end-to-end tests check the whole machine for leaked resources.
package main
