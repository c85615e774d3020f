package cli

import "fmt"

// ExitStatus is an error that sets the exit code of the process, and is not printed.
type ExitStatus int

func (s ExitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// ExitCode returns the exit code.
func (s ExitStatus) ExitCode() int { return int(s) }

// ExitError is an error that sets the exit code of the process. Unlike ExitStatus, it is printed.
type ExitError struct {
	Err  error
	Code int
}

func (e ExitError) Error() string { return e.Err.Error() }
func (e ExitError) Unwrap() error { return e.Err }
func (e ExitError) ExitCode() int { return e.Code }
