package service

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
)

func logsCommand() *cobra.Command {
	var followed, stderr bool
	c := command("logs SERVICE", "Print what the instances of a service have written", ask.One("SERVICE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		a, err := getApp(c, nodes, args[0])
		if err != nil {
			return err
		}
		var info struct{ FrameworkID string }
		if err := nodes.GetJSON(c.Context(), "/v2/info", &info); err != nil {
			return err
		}
		name := "stdout"
		if stderr {
			name = "stderr"
		}
		done := make(chan struct{})
		if !followed {
			close(done)
		}
		var mu sync.Mutex
		var all errgroup.Group
		files := outputs(a, info.FrameworkID, name)
		for _, f := range files {
			out := &lines{to: c.OutOrStdout(), mu: &mu}
			if len(files) > 1 {
				out.before = f.label + "  "
			}
			all.Go(func() error {
				agent, err := resolve.API(c, nodes, f.agent)
				if err != nil {
					return err
				}
				_, err = agent.Follow(c.Context(), f.path, 0, out, 200*time.Millisecond, done)
				out.flush()
				return err
			})
		}
		if err := all.Wait(); err != nil && (!followed || c.Context().Err() == nil) { // Ctrl-C: it has been followed for long enough
			return err
		}
		return nil
	})
	c.Flags().BoolVarP(&followed, "follow", "f", false, "go on with what they write")
	c.Flags().BoolVar(&stderr, "stderr", false, "print their standard error instead")
	return c
}

// logFile is a file that an instance, or a container of one, writes.
type logFile struct{ agent, path, label string }

func outputs(a *marathon.App, framework, name string) (out []logFile) {
	for _, t := range *a.Tasks {
		executor := t.ID
		if a.Custom() {
			executor = placement.ExecutorOf(t.ID)
		}
		run := fmt.Sprintf("/frameworks/%s/executors/%s/runs/latest/", framework, executor)
		if len(t.Containers) == 0 {
			out = append(out, logFile{t.SlaveID, run + name, label(t)})
		}
		for _, c := range t.Containers {
			out = append(out, logFile{t.SlaveID, run + "tasks/" + c.Task + "/" + name, label(t) + " " + c.Name})
		}
	}
	return out
}

// label tells an instance from others by its host and its port.
func label(t marathon.Task) string {
	if len(t.Ports) > 0 {
		return fmt.Sprintf("%s:%d", t.Host, t.Ports[0])
	}
	return t.Host
}

// lines writes whole lines, with a text before each.
type lines struct {
	to     io.Writer
	mu     *sync.Mutex // of all that write to it
	before string
	rest   []byte
}

func (l *lines) Write(b []byte) (int, error) {
	l.rest = append(l.rest, b...)
	end := bytes.LastIndexByte(l.rest, '\n') + 1
	whole := l.rest[:end]
	l.rest = append([]byte(nil), l.rest[end:]...)
	return len(b), l.print(whole)
}

func (l *lines) print(text []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(text) {
		if _, err := fmt.Fprintf(l.to, "%s%s", l.before, line); err != nil {
			return err
		}
	}
	return nil
}

// flush writes a last line that has no end.
func (l *lines) flush() {
	if len(l.rest) > 0 {
		_ = l.print(append(l.rest, '\n')) // as a write before it
		l.rest = nil
	}
}
