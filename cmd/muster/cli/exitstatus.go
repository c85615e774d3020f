package cli

import "fmt"

// ExitStatus is an error that sets the exit code of the process, and is not printed.
type ExitStatus int

func (s ExitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// ExitCode returns the exit code.
func (s ExitStatus) ExitCode() int { return int(s) }
