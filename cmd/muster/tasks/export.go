package tasks

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/telemetry"
)

// export holds the options of `muster task usage export`.
type export struct {
	nodes []string
	file  string
}

func usageExportCommand() *cobra.Command {
	var e export
	c := &cobra.Command{
		Use: "export", Short: "Export the last 24 hours of task resource usage as CSV", Args: cobra.NoArgs,
		Long: `Exports the resource usage and allocation of running and finished tasks for the last 24 hours, in
five-minute samples. Revocable tasks are not included.

To estimate how much oversubscription would have freed on these nodes, pass the file to:

    muster cluster simulate oversubscription --trace FILE`,
		Example: `  muster task usage export --file usage.csv.gz
  muster task usage export --node rack1-a --node rack1-b > usage.csv`,
		RunE: func(c *cobra.Command, _ []string) error {
			nodes, err := cli.Connect(c)
			if err != nil {
				return err
			}
			return cli.DescribeError(e.write(c, nodes), nodes)
		},
	}
	cli.AddNamesFlag(c, &e.nodes, "node", "select the node with this `NAME` or peer ID (repeatable)")
	c.Flags().StringVar(&e.file, "file", "-", "file to write, compressed if its name ends with .gz; - is standard output")
	_ = c.MarkFlagFilename("file") // cannot fail: the flag is defined above
	cli.AddFlags(c)
	return c
}

// write exports the nodes one at a time. It writes to a temporary file and renames it, so a regular output file is
// never partial.
func (e *export) write(c *cobra.Command, nodes *client.Client) (err error) {
	from, err := e.sources(c, nodes)
	if err != nil {
		return err
	}
	if e.file == "-" {
		return e.copy(c, nodes, from, c.OutOrStdout())
	}
	if output.IsSpecialFile(e.file) {
		return output.WriteSpecialFile(e.file, func(w io.Writer) error { return e.copyToFile(c, nodes, from, w) })
	}

	f, err := os.CreateTemp(filepath.Dir(e.file), "."+filepath.Base(e.file)+"-*")
	if err != nil {
		return fmt.Errorf("failed to create the output file: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	err = e.copyToFile(c, nodes, from, f)
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), e.file)
}

// copyToFile is like copy, but compresses the data if the file's name ends with .gz.
func (e *export) copyToFile(c *cobra.Command, nodes *client.Client, from []source, to io.Writer) error {
	if !strings.HasSuffix(e.file, ".gz") {
		return e.copy(c, nodes, from, to)
	}
	compressed := gzip.NewWriter(to)
	err := e.copy(c, nodes, from, compressed)
	return errors.Join(err, compressed.Close())
}

// source is a node whose usage history is exported. If the user did not name the node, mayMiss is set, and the export
// skips the node if it is unreachable.
type source struct {
	name, peer string
	mayMiss    bool
}

func (e *export) sources(c *cobra.Command, nodes *client.Client) (out []source, err error) {
	for _, name := range e.nodes {
		out = append(out, source{name: name, peer: name})
	}
	if len(out) > 0 {
		return out, nil
	}
	var members apitypes.NodesView
	if err := nodes.GetJSON(c.Context(), "/muster/v1/nodes", &members); err != nil {
		return nil, err
	}
	for _, n := range members.Nodes {
		out = append(out, source{n.Name, string(n.Peer), true})
	}
	return out, nil
}

func (e *export) copy(c *cobra.Command, nodes *client.Client, from []source, to io.Writer) error {
	out := bufio.NewWriter(to)
	p := &progress{to: c.ErrOrStderr(), lastReport: time.Now()}
	for _, s := range from {
		if err := p.copyNode(c.Context(), nodes, s, out); err != nil {
			return errors.Join(err, out.Flush())
		}
	}
	if err := out.Flush(); err != nil {
		return err
	}
	if p.samples == 0 {
		return errors.New("no node has usage history: no task has run recently on a reachable node")
	}
	output.Fprintf(p.to, "%s of %s on %s\n",
		output.Count(p.samples, "sample"), output.Count(p.tasks, "task"), output.Count(p.nodes, "node"))
	return nil
}

// progress counts the exported data and prints progress messages.
type progress struct {
	to             io.Writer
	lastReport     time.Time
	tasks, samples int
	nodes          int // number of nodes that had usage history
}

const progressEvery = 2 * time.Second

// copyNode copies the CSV rows of one node. It writes the header once, before the first row of the export.
func (p *progress) copyNode(ctx context.Context, nodes *client.Client, s source, out *bufio.Writer) error {
	body, err := nodes.Download(ctx, cli.NodePath("/muster/v1/usage/history", s.peer, nil))
	var status *client.StatusError
	if s.mayMiss && errors.As(err, &status) && status.Code == http.StatusServiceUnavailable {
		output.Fprintf(p.to, "muster: skipped: %s\n", status.Text)
		return nil
	}
	if err != nil {
		return err
	}
	defer body.Close()
	lines := bufio.NewScanner(body)
	last, before := "", p.samples
	for n := 0; lines.Scan(); n++ {
		text := lines.Text()
		if n == 0 {
			if text != strings.Join(telemetry.CSVHeader, ",") {
				return fmt.Errorf("node %s returned the unexpected CSV header %q: it runs a different version of muster", s.name, text)
			}
			continue
		}
		if p.samples == 0 {
			// If this write fails, the next write to out returns the error.
			_, _ = fmt.Fprintln(out, strings.Join(telemetry.CSVHeader, ","))
		}
		if _, err := fmt.Fprintln(out, text); err != nil {
			return err
		}
		p.samples++
		if task, _, _ := strings.Cut(text, ","); task != last {
			last = task
			p.tasks++
		}
		if time.Since(p.lastReport) >= progressEvery {
			p.lastReport = time.Now()
			output.Fprintf(p.to, "%s of %s so far\n", output.Count(p.samples, "sample"), output.Count(p.tasks, "task"))
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("node %s: usage history is truncated: %w", s.name, cmp.Or(context.Cause(ctx), err))
	}
	if p.samples == before {
		output.Fprintf(p.to, "muster: node %s has no usage history: no task has run there recently\n", s.name)
		return nil
	}
	p.nodes++
	return nil
}
