// Command compat runs the last release's own end-to-end tests against the current binary. It is `make test-compat`.
// Only backports.txt and routes.sed change them.
//
// Every test must pass, except those in differences.txt, which must fail. The tests run with more concurrency than they
// were written for, so those that fail get a second attempt with the default concurrency, and are named in the result.
package main
