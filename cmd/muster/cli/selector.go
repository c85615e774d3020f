package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/node/fleet/selector"
)

// AddSelectorFlags adds the flags --node, --in-pool and --with-label, which fill s.
func AddSelectorFlags(c *cobra.Command, s *selector.Selector) {
	f := c.Flags()
	f.Var((*nameList)(&s.Nodes), "node", "select the node with this `NAME` or peer ID (repeatable)")
	f.Var((*nameList)(&s.Pools), "in-pool", "select the nodes in this `POOL` (repeatable)")
	f.StringToStringVar(&s.Labels, "with-label", nil, "select the nodes with the trusted label `KEY=VALUE` (repeatable)")
}

// AddAllNodesFlag adds the flag --all, which excludes the flags that AddSelectorFlags has added.
func AddAllNodesFlag(c *cobra.Command, all *bool) {
	c.Flags().BoolVar(all, "all", false, "select all nodes")
	for _, name := range []string{"node", "in-pool", "with-label"} {
		c.MarkFlagsMutuallyExclusive("all", name)
	}
}

// AddNamesFlag adds a flag for a list of names, none of which may be empty.
func AddNamesFlag(c *cobra.Command, names *[]string, flag, usage string) {
	c.Flags().Var((*nameList)(names), flag, usage)
}

// nameList is a list flag that rejects empty values, so that an unset shell variable does not select all nodes.
type nameList []string

func (l *nameList) String() string { return strings.Join(*l, ",") }
func (l *nameList) Type() string   { return "strings" }

func (l *nameList) Set(text string) error {
	names := strings.Split(text, ",")
	if slices.Contains(names, "") || strings.HasPrefix(text, "--") { // without quotes, the next flag becomes the value
		return errors.New("a name is missing")
	}
	*l = append(*l, names...)
	return nil
}
