package cli

import (
	"cmp"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/config/setting"
)

// sinceValue is the value of --since.
type sinceValue struct{ time time.Time }

func (*sinceValue) Type() string   { return "time" }
func (*sinceValue) String() string { return "" }

func (s *sinceValue) Set(text string) (err error) {
	if age, invalid := setting.ParseDuration(text); invalid == nil {
		s.time = time.Now().Add(-age)
	} else {
		s.time, err = time.Parse(time.RFC3339, text)
	}
	if err != nil || s.time.After(time.Now()) {
		return errors.New("use a duration such as 10m, or a past time such as 2026-01-31T08:00:00Z")
	}
	return nil
}

// AddSinceFlag adds --since to a command that prints logs.
func AddSinceFlag(c *cobra.Command) {
	c.Flags().Var(&sinceValue{}, "since", "skip output older than a duration such as 10m, or than an RFC 3339 time")
}

// Since returns the time in --since, or the zero time.
func Since(c *cobra.Command) time.Time {
	if f := c.Flags().Lookup("since"); f != nil {
		if s, ok := f.Value.(*sinceValue); ok {
			return s.time
		}
	}
	return time.Time{}
}

// StartPosition returns the position in a task's output that --since selects.
func StartPosition(c *cobra.Command, agent *client.Client, file string) (uint64, error) {
	if since := Since(c); !since.IsZero() {
		return agent.OutputPosition(c.Context(), file, time.Since(since))
	}
	return 0, nil
}

// FollowOutput is client.Follow with --since, --grep and output.EscapeLog applied.
func FollowOutput(
	c *cobra.Command, agent *client.Client, file string, out io.Writer, every time.Duration, done <-chan struct{},
) (position uint64, err error) {
	if position, err = StartPosition(c, agent, file); err != nil {
		return 0, err
	}
	w := &output.LogWriter{To: out, Pattern: Grep(c)}
	position, err = agent.WithOutputFilter(w.Pattern).Follow(c.Context(), file, position, w, every, done)
	return position, cmp.Or(err, w.Flush())
}
