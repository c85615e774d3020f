package logs

import (
	"regexp"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
)

// Layout is the way in which a command combines the output of several tasks.
type Layout int

// Values of Layout.
const (
	Plain       Layout = iota // the exact bytes of one task after another
	Interleaved               // whole lines, merged by time
	Merged                    // as in Docker Compose: one replica after another, with both streams on standard output
)

// Options select and format output. The zero value prints all existing standard output.
type Options struct {
	Layout                               Layout
	Follow, Stderr, Timestamps, NoPrefix bool
	Access                               bool // the command calls Printer.PrintAccess
	Tail                                 *int // number of existing lines to print [all]
	Since, Until                         cli.TimeValue
	Grep                                 *regexp.Regexp

	verbatim bool // escape nothing, because the output is that of the user's own command
}

// AddFlags adds the flags that all commands for logs have.
func (o *Options) AddFlags(c *cobra.Command) {
	f, short := c.Flags(), "f"
	if o.Until.Lenient = true; o.Layout == Merged {
		short, o.Since.Lenient = "", true // Compose's -f is --file
	}
	f.BoolVarP(&o.Follow, "follow", short, false, "keep printing new output")
	f.BoolVar(&o.Stderr, "stderr", false, "print only standard error")
	f.BoolVarP(&o.Timestamps, "timestamps", "t", false, "print the approximate time of each line")
	f.BoolVar(&o.NoPrefix, "no-log-prefix", false, "omit the names of instances")
	cli.AddSinceFlag(c, &o.Since)
	f.Var(&o.Until, "until", "skip output after this time")
	f.FuncP("tail", "n", "start with the last `N` lines of each instance (default all)", func(text string) error {
		if o.Tail = nil; text == "all" {
			return nil
		}
		n, err := strconv.Atoi(text)
		if n >= 0 {
			o.Tail = &n
		}
		return err
	})
	f.Func("grep", "print only the lines that match `regexp`; (?i) ignores case", func(text string) (err error) {
		if o.Grep != nil {
			text = "(?:" + o.Grep.String() + ")|" + text
		}
		o.Grep, err = regexp.Compile(text)
		return err
	})
}

// Stream returns the name of the file that the options select.
func (o *Options) Stream() string {
	if o.Stderr {
		return "stderr"
	}
	return "stdout"
}

// HasPeriod reports whether the user has named a period.
func (o *Options) HasPeriod() bool { return !o.Since.Time.IsZero() || !o.Until.Time.IsZero() }

func (o *Options) isAfterUntil(t time.Time) bool {
	return !o.Until.Time.IsZero() && !t.Before(o.Until.Time)
}
