package compose

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/node/client"
)

var streams = []string{"stdout", "stderr"}

func logsCommand(files *projectFiles) *cobra.Command {
	var follow bool
	var tail int
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		d, err := selectDeployed(c, nodes, files, args)
		if err != nil {
			return err
		}
		return printLogs(c, nodes, d, follow, tail)
	}
	c := service.Command("logs [SERVICE…]", "Print the output of a project's containers", cobra.ArbitraryArgs, run)
	c.Long = `Prints the standard output and standard error of services, and of the latest run of jobs.
As in Docker Compose, -f after "logs" means --follow.`
	c.Flags().BoolVar(&follow, "follow", false, "keep printing new output")
	c.Flags().IntVarP(&tail, "tail", "n", -1, "print only the last N lines of each service's output and error output")
	cli.AddSinceFlag(c)
	c.MarkFlagsMutuallyExclusive("follow", "tail")
	acceptShortFollow(c)
	return c
}

// acceptShortFollow makes -f mean --follow unless a Compose file follows it.
func acceptShortFollow(c *cobra.Command) {
	run := c.RunE
	c.DisableFlagParsing = true
	c.RunE = func(c *cobra.Command, args []string) error {
		args = slices.Clone(args)
		for i, arg := range args {
			if arg == "-f" && (i == len(args)-1 || !isComposeFile(args[i+1])) {
				args[i] = "--follow"
			}
		}
		c.DisableFlagParsing = false
		if err := c.ParseFlags(args); err != nil {
			return c.FlagErrorFunc()(c, err)
		}
		if c.Flags().Changed("help") {
			return c.Help()
		}
		if err := c.ValidateFlagGroups(); err != nil {
			return err
		}
		return run(c, c.Flags().Args())
	}
}

func isComposeFile(arg string) bool {
	info, err := os.Stat(arg)
	return err == nil && !info.IsDir() && strings.ContainsAny(arg, "./") || arg == "-" ||
		slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(arg))
}

// logSource prints one stream of a service or job to the output of the given command.
type logSource struct {
	name  string
	print func(c *cobra.Command) error
}

func printLogs(c *cobra.Command, nodes *client.Client, d *deployed, follow bool, tail int) error {
	var sources []logSource
	for _, stream := range streams {
		for _, a := range d.services {
			sources = append(sources, logSource{a.Labels[translate.ServiceLabel], func(c *cobra.Command) error {
				return service.PrintLogs(c, nodes, a, stream, follow)
			}})
		}
		for _, j := range d.jobs {
			for _, task := range j.tasks() {
				sources = append(sources, logSource{j.Labels[translate.ServiceLabel], func(c *cobra.Command) error {
					return tasks.PrintLog(c, nodes, "", task, stream, follow)
				}})
			}
		}
	}
	slices.SortStableFunc(sources, func(a, b logSource) int { return strings.Compare(a.name, b.name) })
	width := 0
	for _, s := range sources {
		width = max(width, len(s.name))
	}
	var mu sync.Mutex
	var readers sync.WaitGroup
	errs := make([]error, len(sources))
	for i, s := range sources {
		prefix := fmt.Sprintf("%-*s | ", width, output.Escape(s.name))
		w := &prefixWriter{to: c.OutOrStdout(), mu: &mu, prefix: prefix, tail: tail}
		readers.Go(func() {
			if err := errors.Join(s.print(redirected(c, w)), w.Close()); err != nil && c.Context().Err() == nil {
				errs[i] = fmt.Errorf("%s: %w", s.name, err)
			}
		})
		if !follow {
			readers.Wait() // keep each service's lines together
		}
	}
	readers.Wait()
	return errors.Join(errs...)
}

// printLogTail prints the end of a failed task's output.
func printLogTail(c *cobra.Command, nodes *client.Client, name, task string) {
	const lines = 15
	for i := 0; task != "" && i < len(streams); i++ {
		w := &prefixWriter{to: c.ErrOrStderr(), mu: &sync.Mutex{}, prefix: output.Escape(name) + " | ", tail: lines}
		if err := errors.Join(tasks.PrintLog(redirected(c, w), nodes, "", task, streams[i], false), w.Close()); err != nil {
			output.Notef(c, "%s: no log is available: %v", name, err)
			return
		}
	}
}

// redirected returns a command that has the flags of c, writes its output to w, and drops its notes.
func redirected(c *cobra.Command, w io.Writer) *cobra.Command {
	other := *c
	other.SetOut(w)
	other.SetErr(io.Discard)
	return &other
}

// prefixWriter writes complete lines with a prefix.
type prefixWriter struct {
	to     io.Writer
	mu     *sync.Mutex // shared by all writers with the same destination
	prefix string
	tail   int // if not negative, only this many lines are written, on Close

	lines [][]byte
	rest  []byte
}

func (w *prefixWriter) Write(b []byte) (int, error) {
	w.rest = append(w.rest, b...)
	end := bytes.LastIndexByte(w.rest, '\n') + 1
	w.lines, w.rest = slices.AppendSeq(w.lines, bytes.Lines(w.rest[:end])), bytes.Clone(w.rest[end:])
	if w.tail >= 0 {
		w.lines = w.lines[max(len(w.lines)-w.tail, 0):]
		return len(b), nil
	}
	return len(b), w.flush()
}

// Close writes the remaining lines.
func (w *prefixWriter) Close() error {
	if len(w.rest) > 0 {
		if _, err := w.Write([]byte("\n")); err != nil {
			return err
		}
	}
	return w.flush()
}

func (w *prefixWriter) flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for ; len(w.lines) > 0; w.lines = w.lines[1:] {
		if _, err := fmt.Fprintf(w.to, "%s%s", w.prefix, w.lines[0]); err != nil {
			return err
		}
	}
	return nil
}
