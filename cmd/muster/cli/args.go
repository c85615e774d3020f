package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
)

func AtLeastOneArg(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fmt.Errorf("expecting at least one %s: see `%s --help`", what, c.CommandPath())
		}
		return nil
	}
}

// ExactArgs requires exactly one argument for each name, and lists the names in its error.
func ExactArgs(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != len(names) {
			return fmt.Errorf("expecting %s, got %s: see `%s --help`",
				strings.Join(names, " "), output.Count(len(args), "argument"), c.CommandPath())
		}
		return nil
	}
}

// ExactlyOneArg requires exactly one argument, and names it in its error.
func ExactlyOneArg(what string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("expecting one %s, got %d arguments: see `%s --help`", what, len(args), c.CommandPath())
		}
		return nil
	}
}
