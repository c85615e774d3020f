package cli

import (
	"regexp"

	"github.com/spf13/cobra"
)

// grepValue is the value of --grep.
type grepValue struct{ pattern *regexp.Regexp }

func (*grepValue) Type() string   { return "regexp" }
func (*grepValue) String() string { return "" }

func (g *grepValue) Set(text string) (err error) {
	if g.pattern != nil {
		text = "(?:" + g.pattern.String() + ")|" + text
	}
	g.pattern, err = regexp.Compile(text)
	return err
}

// AddGrepFlag adds --grep to a command that prints logs.
func AddGrepFlag(c *cobra.Command) {
	c.Flags().Var(&grepValue{}, "grep", "print only matching lines, which the node searches for; (?i) ignores case")
}

// Grep returns the pattern in --grep, or nil.
func Grep(c *cobra.Command) *regexp.Regexp {
	if f := c.Flags().Lookup("grep"); f != nil {
		if g, ok := f.Value.(*grepValue); ok {
			return g.pattern
		}
	}
	return nil
}
