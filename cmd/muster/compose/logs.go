package compose

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/dockercli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/node/client"
)

var streams = []string{"stdout", "stderr"}

type logFlags struct {
	follow, timestamps, noPrefix bool
	tail                         int // negative for all lines
	number                       int // of the replica; 0 for all
	since, until                 time.Time
}

func logsCommand(files *projectFiles) *cobra.Command {
	f := logFlags{tail: -1}
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		d, err := selectDeployed(c, nodes, files, args)
		if err != nil {
			return err
		}
		p := &logPrinter{logFlags: f, cmd: c, nodes: nodes, logs: map[string]*taskLog{}}
		if err = p.print(d); !f.follow || d.project() == "" {
			return err
		}
		// Following retries and reports what has failed so far.
		if err = p.followAll(d.project(), args); c.Context().Err() != nil {
			return nil
		}
		return err
	}
	c := service.Command("logs [SERVICE…]", "Print the output of a project's containers", cobra.ArbitraryArgs, run)
	c.Long = `Prints the standard output and standard error of services, including containers that have crashed, and of the
latest run of jobs. Times, and the order between the two streams, are accurate to about a second for recent output.
As in Docker Compose, -f after "logs" means --follow.`
	f.add(c)
	acceptShortFollow(c)
	return c
}

func (f *logFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.BoolVar(&f.follow, "follow", false, "keep printing new output until all containers have stopped")
	flags.FuncP("tail", "n", "start with the last `N` lines of each replica (default all)", func(text string) (err error) {
		if f.tail = -1; text != "all" {
			f.tail, err = strconv.Atoi(text)
		}
		return err
	})
	flags.BoolVarP(&f.timestamps, "timestamps", "t", false, "print the approximate time of each line")
	flags.BoolVar(&f.noPrefix, "no-log-prefix", false, "omit the names of the services")
	flags.IntVar(&f.number, "index", 0, "number of the replica, from 1 (default: all)")
	flags.Func("since", "skip output before a `time`, such as 10m or 2026-01-31T08:00:00Z", dockercli.SetTime(&f.since))
	flags.Func("until", "skip output after a `time`", dockercli.SetTime(&f.until))
}

// project returns the project's name, or "" if it is not deployed.
func (d *deployed) project() string {
	for _, one := range d.summary() {
		return one.Labels[translate.ProjectLabel]
	}
	return ""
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
			} else if arg == "-ft" || arg == "-tf" {
				args[i] = "--follow"
				args = append(args, "--timestamps")
			} else if lines, ok := strings.CutPrefix(arg, "-fn"); ok && !isComposeFile(arg[2:]) {
				args[i] = "-n" + lines
				args = append(args, "--follow")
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

// printLogTail prints the end of a failed task's output.
func printLogTail(c *cobra.Command, nodes *client.Client, name, task string) {
	const lines = 15
	for i := 0; task != "" && i < len(streams); i++ {
		w := &prefixWriter{to: c.ErrOrStderr(), prefix: output.Escape(name) + " | ", tail: lines}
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

// prefixWriter writes the last lines of its input with a prefix, on Close.
type prefixWriter struct {
	to     io.Writer
	prefix string
	tail   int

	lines [][]byte
	rest  []byte
}

func (w *prefixWriter) Write(b []byte) (int, error) {
	w.rest = append(w.rest, b...)
	end := bytes.LastIndexByte(w.rest, '\n') + 1
	w.lines, w.rest = slices.AppendSeq(w.lines, bytes.Lines(w.rest[:end])), bytes.Clone(w.rest[end:])
	w.lines = w.lines[max(len(w.lines)-w.tail, 0):]
	return len(b), nil
}

// Close writes the remaining lines.
func (w *prefixWriter) Close() error {
	if len(w.rest) > 0 {
		if _, err := w.Write([]byte("\n")); err != nil {
			return err
		}
	}
	for ; len(w.lines) > 0; w.lines = w.lines[1:] {
		if _, err := fmt.Fprintf(w.to, "%s%s", w.prefix, output.EscapeLog(w.to, string(w.lines[0]))); err != nil {
			return err
		}
	}
	return nil
}
