package complete

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// timeout is the longest that a user waits for completions.
const timeout = time.Second

// lister returns the possible values of an argument.
type lister func(ctx context.Context, nodes *client.Client) ([]cobra.Completion, error)

// arguments maps each placeholder in a usage string, such as TASK, to the function that lists its possible values.
var arguments = map[string]lister{
	"NODE": listNodes, "MACHINE": listNodes, "TASK": listTasks, "JOB": listJobs, "FRAMEWORK": listFrameworks,
	"ROLE": listRoles, "SERVICE_NAME": listServiceNames, "FROM": listNodesAndServiceNames, "TO": listNodesAndServiceNames,
}

// flags maps each flag name to the function that lists the flag's possible values.
var flags = map[string]lister{"node": listNodes, "framework": listFrameworks, "role": listRoles}

// Add registers completion for c and its subcommands, based on the placeholders in their usage strings. It skips
// commands that do not call a node.
func Add(c *cobra.Command) {
	for _, below := range c.Commands() {
		Add(below)
	}
	if c.Flags().Lookup("principal") == nil { // see cli.AddFlags
		return
	}
	if wanted := listers(c.Use); c.ValidArgsFunction == nil && wanted != nil {
		c.ValidArgsFunction = func(c *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
			return suggest(c, wanted(len(args)), begun)
		}
	}
	for name, list := range flags {
		if _, has := c.GetFlagCompletionFunc(name); has || c.Flags().Lookup(name) == nil {
			continue
		}
		_ = c.RegisterFlagCompletionFunc(name, func(c *cobra.Command, _ []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) { // the flag exists and has no completion yet
			return suggest(c, list, begun)
		})
	}
}

// listers parses a usage string such as "exec [-i] TASK -- CMD", and returns a function that gives the lister for an
// argument position. It returns nil if no argument can be completed.
func listers(use string) func(position int) lister {
	var each []lister
	repeated, known := false, false
	for _, word := range strings.Fields(use)[1:] {
		if strings.HasPrefix(word, "[-") {
			continue
		}
		if word == "--" {
			break
		}
		word = strings.Trim(word, "[]")
		name := strings.TrimRight(word, ".…")
		repeated = name != word
		list := arguments[name]
		if choices := strings.Split(strings.Trim(name, "|"), "|"); len(choices) > 1 && name == strings.ToLower(name) {
			list = func(context.Context, *client.Client) ([]cobra.Completion, error) { return choices, nil }
		}
		each, known = append(each, list), known || list != nil
	}
	if !known {
		return nil
	}
	return func(position int) lister {
		switch {
		case position < len(each):
			return each[position]
		case repeated:
			return each[len(each)-1]
		}
		return nil
	}
}

// suggest returns the values that start with the word being typed. If no node responds in time, it returns nothing and
// prints no error.
func suggest(c *cobra.Command, list lister, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	const directive = cobra.ShellCompDirectiveNoFileComp
	if list == nil {
		return nil, directive
	}
	ctx, cancel := context.WithTimeout(c.Context(), timeout)
	defer cancel()
	c.SetContext(ctx)
	nodes, err := cli.Connect(c)
	if err != nil {
		return nil, directive
	}
	all, err := list(ctx, nodes)
	if err != nil {
		return nil, directive
	}
	var matches []cobra.Completion
	for _, one := range all {
		// Control characters are unsafe here: the shell prints descriptions and inserts values into the command line.
		value, description, described := strings.Cut(one, "\t")
		if !strings.HasPrefix(value, begun) || value != output.Escape(value) {
			continue
		}
		if described {
			one = cobra.CompletionWithDesc(value, output.Escape(description))
		}
		matches = append(matches, one)
	}
	return matches, directive
}
