package cli

import (
	"bufio"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"muster/cmd/muster/output"
)

// Confirm asks a user at a terminal a question, and reports whether the answer is yes. It returns true without asking
// if the flag --yes is set, and in scripts, which expect no question. A reader from SetIn counts as a terminal.
func Confirm(c *cobra.Command, question string) bool {
	in, isFile := c.InOrStdin().(*os.File)
	interactive := !isFile || term.IsTerminal(int(in.Fd())) && term.IsTerminal(int(os.Stderr.Fd()))
	if !interactive || flagValue(c, "yes") == "true" {
		return true
	}
	output.Fprintf(c.ErrOrStderr(), "%s [y/N] ", question)
	answers := make(chan string, 1)
	go func() { // reading cannot be interrupted
		line, _ := bufio.NewReader(c.InOrStdin()).ReadString('\n') // a failure means no
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		return answer == "y" || answer == "yes"
	case <-c.Context().Done():
		return false
	}
}
