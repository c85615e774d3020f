package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/doctor/findings"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
)

// maxResponse limits each response that is read into memory, in bytes.
const maxResponse = 16 << 20

// Commands returns the subcommands for "muster node".
func Commands() []*cobra.Command {
	return []*cobra.Command{doctorCommand(), logsCommand(), bundleCommand(), shellCommand(), repairCommand()}
}

// nodeCommand returns a command whose first argument is a node. run receives a client for that node's agent API.
func nodeCommand(use, short string, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: cli.ExactlyOneArg("NODE"),
		RunE: func(c *cobra.Command, args []string) error {
			nodes, err := cli.Connect(c)
			if err != nil {
				return err
			}
			n, err := findNode(c.Context(), nodes, args[0])
			if err == nil {
				err = run(c, nodes.AgentOf(string(n.Peer)), args[1:])
			}
			return cli.DescribeError(err, nodes)
		},
	}
	cli.AddFlags(c)
	return c
}

func findNode(ctx context.Context, nodes *client.Client, name string) (apitypes.NodeView, error) {
	members, err := resolve.Nodes(ctx, nodes)
	if err != nil {
		return apitypes.NodeView{}, err
	}
	return apitypes.ResolveNode(members.Nodes, apitypes.NodeView.Identifiers, name)
}

// fetch returns a response within limits on its size and duration.
func fetch(ctx context.Context, from *client.Client, method, route string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	body, err := from.Send(ctx, method, route, nil)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxResponse+1))
	if len(data) > maxResponse {
		return nil, fmt.Errorf("the response exceeds %d MB", maxResponse>>20)
	}
	return data, err
}

func doctorCommand() *cobra.Command {
	run := func(c *cobra.Command, node *client.Client, _ []string) error {
		data, err := fetch(c.Context(), node, http.MethodPost, apitypes.DoctorPath)
		if err != nil {
			return err
		}
		var found []findings.Finding
		if err := json.Unmarshal(data, &found); err != nil {
			return fmt.Errorf("the node returned invalid findings: %w", err)
		}
		return findings.Report(c, found)
	}
	c := nodeCommand("doctor NODE", "Run the checks of muster doctor on another node", run)
	c.Long = `The node's daemon runs the checks, so you need no shell on the machine. If the daemon is down, run
"muster doctor" there.`
	c.Example = `  muster node doctor shop7`
	output.AddFlag(c)
	return c
}

func repairCommand() *cobra.Command {
	run := func(c *cobra.Command, node *client.Client, _ []string) error {
		data, err := fetch(c.Context(), node, http.MethodPost, apitypes.RepairPath)
		if err != nil {
			return err
		}
		var result apitypes.Repair
		if err := json.Unmarshal(data, &result); err != nil {
			return fmt.Errorf("the node returned an invalid result: %w", err)
		}
		return output.Show(c, result, func(out *output.Printer) {
			for _, step := range result.Steps {
				out.Line("%s", step)
			}
		})
	}
	c := nodeCommand("repair NODE", "Rebuild the damaged records of a suspended node", run)
	c.Long = `Keeps the damaged files aside, rebuilds them as far as possible, and restarts the daemon.
If the journal is damaged, the node's tasks are killed. Services then restart with their volumes.`
	c.Example = `  muster node repair shop7`
	output.AddFlag(c)
	return c
}

func logsCommand() *cobra.Command {
	var follow bool
	var tail int
	var since cli.TimeValue
	run := func(c *cobra.Command, node *client.Client, _ []string) error {
		q := url.Values{"follow": {strconv.FormatBool(follow)}}
		if c.Flags().Changed("tail") {
			q.Set("tail", strconv.Itoa(tail))
		}
		if !since.Time.IsZero() {
			q.Set("since", time.Since(since.Time).String())
		}
		if err := copyLog(c, node, q, follow); !follow || c.Context().Err() == nil {
			return err
		}
		return nil
	}
	c := nodeCommand("logs NODE", "Print the log of a node's daemon", run)
	c.Long = `Reads the log through the cluster, so you need no shell on the machine. For the output of a task,
see "muster task logs".`
	c.Example = `  muster node logs shop7 --since 1h
  muster node logs shop7 --tail 20 --follow`
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new lines")
	c.Flags().IntVarP(&tail, "tail", "n", 0, "print only the last N lines (default: all)")
	cli.AddSinceFlag(c, &since)
	return c
}

// copyLog prints the lines that q selects. If the node that relays a followed log fails, another one continues it.
func copyLog(c *cobra.Command, node *client.Client, q url.Values, follow bool) error {
	body, err := node.Download(c.Context(), apitypes.DaemonLogPath+"?"+q.Encode())
	if err != nil {
		return err
	}
	defer body.Close()
	relay, lines := cli.CurrentAddress(c, node), &timedReader{body, time.Now()}
	if err = output.CopyEscaped(c.OutOrStdout(), lines); !follow {
		return err
	}
	_, unreachable := fetch(c.Context(), node, http.MethodGet, "/health") // replaces a failed relay
	if unreachable != nil || cli.CurrentAddress(c, node) == relay {
		return errors.Join(errors.New("the log ended: the node stopped or disconnected, or this client was too slow"), err)
	}
	return copyLog(c, node, url.Values{"follow": {"true"}, "since": {time.Since(lines.last).String()}}, true)
}

// timedReader records when it last read data.
type timedReader struct {
	from io.Reader
	last time.Time
}

func (r *timedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if n > 0 {
		r.last = time.Now()
	}
	return n, err
}
