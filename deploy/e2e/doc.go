// Package e2e has the fixtures that the end-to-end suites in its subdirectories share. It wraps package testbed, and
// turns errors into test failures. Its clusters are secured, unless a function's name says otherwise.
package e2e
