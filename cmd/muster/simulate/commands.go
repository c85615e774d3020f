package simulate

import "github.com/spf13/cobra"

// Commands returns the "replay" and "simulate" commands.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		replayCommand(), simulateCommand(),
	}
}
