package settings

import (
	"slices"

	"al.essio.dev/pkg/shellescape"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// DaemonCommandLine returns a command line that starts the daemon with the same settings as the current command.
func DaemonCommandLine(c *cobra.Command) string {
	return "muster daemon" + formatGivenFlags(c, func(f *pflag.Flag) bool {
		_, isSetting := f.Value.(*flagValue)
		return isSetting || f.Name == "config"
	})
}

// NodeSelectionFlags returns the --config and --dir flags of the current command, so that a suggested command can refer
// to the same node.
func NodeSelectionFlags(c *cobra.Command) string {
	return formatGivenFlags(c, func(f *pflag.Flag) bool { return slices.Contains([]string{"config", "dir"}, f.Name) })
}

func formatGivenFlags(c *cobra.Command, which func(*pflag.Flag) bool) (line string) {
	c.Flags().Visit(func(f *pflag.Flag) {
		if which(f) {
			line += " --" + f.Name + "=" + shellescape.Quote(f.Value.String())
		}
	})
	return line
}
