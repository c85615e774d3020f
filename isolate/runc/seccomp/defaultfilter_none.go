//go:build !(amd64 || arm64 || riscv64 || loong64)

package seccomp

import "errors"

// Available reports whether there is a filter for this architecture.
const Available = false

// Filter returns nil: nobody has judged this architecture's system calls.
func Filter() []byte { return nil }

// Counted returns nil, as Filter does.
func Counted([]byte) []byte { return nil }

// Compile fails: nobody has judged this architecture's system calls.
func Compile([]byte, []string) ([]byte, error) { return nil, errors.ErrUnsupported }
