package settings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// DaemonLine is the command that starts the daemon with the settings given to c.
func DaemonLine(c *cobra.Command) string {
	return "muster daemon" + given(c, func(f *pflag.Flag) bool {
		_, isSetting := f.Value.(*flagValue)
		return isSetting || f.Name == "config"
	})
}

// SameNode are the flags that say which node it is, as they were given to c.
func SameNode(c *cobra.Command) string {
	return given(c, func(f *pflag.Flag) bool { return slices.Contains([]string{"config", "dir"}, f.Name) })
}

func given(c *cobra.Command, which func(*pflag.Flag) bool) (line string) {
	c.Flags().Visit(func(f *pflag.Flag) {
		if which(f) {
			line += " --" + f.Name + "=" + shellQuote(f.Value.String())
		}
	})
	return line
}

var shellSafe = regexp.MustCompile(`^[\w@%+=:,./-]*$`)

// shellQuote quotes a value so that a printed command can be pasted into a shell.
func shellQuote(value string) string {
	if shellSafe.MatchString(value) {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}
