package cli

import (
	"errors"
	"fmt"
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
	f.Var((*labelSelection)(&s.Labels), "with-label",
		"select the nodes with the trusted label `KEY=VALUE` (repeatable for other keys)")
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

// labelSelection is a flag for labels that a node must all have.
type labelSelection map[string]string

func (l *labelSelection) String() string { return "" }
func (l *labelSelection) Type() string   { return "stringToString" }

func (l *labelSelection) Set(text string) error {
	for label := range strings.SplitSeq(text, ",") {
		if err := SelectLabel((*map[string]string)(l), strings.Trim(label, `"`)); err != nil {
			return err
		}
	}
	return nil
}

// SelectLabel adds KEY=VALUE to the labels that a node must all have.
func SelectLabel(labels *map[string]string, label string) error {
	key, value, _ := strings.Cut(label, "=")
	if key == "" || value == "" {
		return fmt.Errorf("got %q, expected KEY=VALUE", label)
	}
	if old, repeated := (*labels)[key]; repeated && old != value {
		return fmt.Errorf("a node must have all of the labels, and none has both %q and %q: select one at a time",
			key+"="+old, label)
	}
	if *labels == nil {
		*labels = map[string]string{}
	}
	(*labels)[key] = value
	return nil
}

// AddSingleFlag adds a flag that names one object. It rejects a second value, which would replace the first.
func AddSingleFlag(c *cobra.Command, value *string, flag, usage string) {
	c.Flags().Var(&single{value: value}, flag, usage)
}

// AddConditionFlag is like AddSingleFlag, for a flag that narrows a selection. It also rejects an empty value, which
// would select everything.
func AddConditionFlag(c *cobra.Command, value *string, flag, usage string) {
	c.Flags().Var(&single{value: value, required: true}, flag, usage)
}

type single struct {
	value    *string
	required bool
}

func (s *single) String() string { return *s.value }
func (s *single) Type() string   { return "string" }

func (s *single) Set(text string) error {
	switch old := *s.value; {
	case text == "" && s.required:
		return errors.New("the value is empty: give one, or omit the flag")
	case old != "" && old != text:
		return fmt.Errorf("the flag already selects %q: run the command once for each value", old)
	}
	*s.value = text
	return nil
}
