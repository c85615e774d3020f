// Runtests runs the phases of `make test` one after another, also after a failure. Each phase is a command that prints
// the output of `go test`. If a phase fails, runtests ends by repeating the lines that name the failed tests, their
// packages and their shuffle seeds, and exits with status 1.
//
//	runtests [-load N] -- COMMAND [ARGUMENT…] [-- COMMAND [ARGUMENT…]]…
//
// With -load, N busy loops compete with the tests. They are threads of this process, so they cannot outlive it.
package main
