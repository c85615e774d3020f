package top

import (
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// minInterval is the shortest refresh interval. Each refresh queries every node.
const minInterval = 200 * time.Millisecond

// Command returns the "top" command.
func Command() *cobra.Command {
	var once bool
	var by string
	var every time.Duration
	c := cli.QueryCommand("top", "Show live resource usage of nodes and tasks", func(c *cobra.Command, nodes *client.Client) error {
		o, err := parseOrder(by)
		if err != nil {
			return err
		}
		if every < minInterval {
			return errors.New("--every " + every.String() + " is below the minimum of " + minInterval.String())
		}
		asJSON := output.WantsJSON(c)
		out, terminal := c.OutOrStdout().(*os.File)
		if !once && !asJSON && terminal && output.Width(out) > 0 {
			return live(c.Context(), nodes, out, o, every)
		}
		u, err := fetchUsage(c.Context(), nodes)
		if err != nil {
			return err
		}
		u.sort(o)
		return output.Show(c, u, func(p *output.Printer) { u.show(p, 0) })
	})
	c.Example = `  muster cluster top
  muster cluster top --once --sort mem`
	c.Long = `Shows the CPU and memory usage of nodes and tasks next to their allocations, and the capacity of
each node. CPU usage is averaged over the last few seconds, and memory usage is the working set. A
pod is shown as one row.

In a terminal, the display refreshes until you press q or Ctrl-C. Press c to sort by CPU, m by
memory, or n by name. Outside a terminal, or with --once or -o json, all rows are printed once.`
	c.Flags().BoolVar(&once, "once", false, "print all rows once and exit, instead of refreshing")
	c.Flags().StringVar(&by, "sort", string(byCPU), "sort order: cpu, mem or name")
	c.Flags().DurationVar(&every, "every", 2*time.Second,
		"refresh interval; raised to at least 3 ms per node in large clusters")
	// Registration cannot fail, because the flag exists.
	_ = c.RegisterFlagCompletionFunc("sort", cobra.FixedCompletions([]string{string(byCPU), string(byMem), string(byName)}, cobra.ShellCompDirectiveNoFileComp))
	return c
}
