package mesos

import "fmt"

// Error is an error whose text is sent to clients unchanged, because clients and their users expect Mesos's wording.
type Error string

func (e Error) Error() string { return string(e) }

// Errorf formats a message and returns it as an Error.
func Errorf(format string, args ...any) error { return Error(fmt.Sprintf(format, args...)) }
