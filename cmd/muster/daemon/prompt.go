package daemon

import (
	"fmt"
	"os"

	"golang.org/x/term"
)

// promptSecret prints a question and reads a line without echoing it.
func promptSecret(question string) (string, error) {
	fmt.Fprint(os.Stderr, question)
	line, err := term.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(os.Stderr)
	return string(line), err
}
