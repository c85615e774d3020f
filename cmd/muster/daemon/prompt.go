package daemon

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// isInteractive reports whether standard input and standard error are terminals, so that the user can be prompted.
func isInteractive() bool {
	return term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stderr.Fd()))
}

// prompt prints a question and reads a line.
func prompt(question string) (string, error) {
	fmt.Fprint(os.Stderr, question)
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if errors.Is(err, io.EOF) {
		err = nil // accept input without a trailing newline
	}
	return strings.TrimSpace(line), err
}

// promptSecret prints a question and reads a line without echoing it.
func promptSecret(question string) (string, error) {
	fmt.Fprint(os.Stderr, question)
	line, err := term.ReadPassword(int(os.Stdin.Fd()))
	fmt.Fprintln(os.Stderr)
	return string(line), err
}
