package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/fleet/reachapi"
	"muster/node/fleet/selector"
	"muster/node/frameworks/reach"
	"muster/offers/extension/pool"
)

func nodeSetCommand() *cobra.Command {
	var change apitypes.AssignmentChange
	var selected selector.Selector
	var all bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		a := reachapi.Assignment{AssignmentChange: change}
		if hasSelector := all || !selected.IsZero(); hasSelector && len(args) == 0 {
			a.Selector = &selected
		} else if hasSelector || len(args) != 1 || args[0] == "" {
			return errors.New("expecting either one NODE, or --all, --in-pool, --with-label or --node")
		}
		effects, previewErr := previewAssignment(c, nodes, a, args)
		if cli.IsDryRun(c) && previewErr != nil {
			return fmt.Errorf("dry run: %w", previewErr)
		} else if cli.IsDryRun(c) {
			return output.Show(c, reachapi.Report{Reach: effects}, func(out *output.Printer) { preview.Print(out, effects) })
		}
		err := preview.ConfirmStops(c, effects)
		switch {
		case err != nil:
		case a.Selector != nil:
			err = assignSelected(c, nodes, a)
		default:
			err = assignMember(c, nodes, args[0], change)
		}
		if err != nil {
			return err
		}
		if previewErr != nil {
			preview.WarnUnknown(c, previewErr)
		}
		preview.Note(c, effects)
		return nil
	}
	c := cli.Command("set [NODE]", "Assign the pool and trusted labels of members", cobra.ArbitraryArgs, run)
	c.Long = `Work runs outside the pool "default" only if it names the pool. Constraints select trusted labels like
attributes, but a node cannot set them itself. The change needs no restart.`
	c.Example = "  muster node set shop-17 --pool shops --label country=no\n" +
		"  muster node set --in-pool shops --with-label country=no --label currency=nok"
	cli.AddSelectorFlags(c, &selected)
	cli.AddAllNodesFlag(c, &all)
	f := c.Flags()
	cli.AddSingleFlag(c, &change.Pool, "pool", "node pool to move the member to")
	f.StringToStringVar(&change.Labels, "label", nil, "trusted label to set, as `KEY=VALUE` (repeatable)")
	f.StringSliceVar(&change.RemoveLabels, "remove-label", nil, "`KEY` of a trusted label to remove (repeatable)")
	f.BoolVar(&change.Force, "force", false, "use a new key even though other workers report it as an attribute")
	cli.AddDryRunFlag(c)
	cli.AddYesFlag(c)
	c.MarkFlagsOneRequired("pool", "label", "remove-label")
	return c
}

// previewAssignment returns the effects of an assignment. Without a selector, args names its node.
func previewAssignment(c *cobra.Command, nodes *client.Client, a reachapi.Assignment, args []string) ([]reach.Effect, error) {
	if a.Selector == nil {
		m, err := fetchMember(c, nodes, args[0])
		if err != nil {
			return nil, err
		}
		a.Peer = m.Peer
	}
	return preview.Fetch(c, nodes, reachapi.Proposal{Assignments: []reachapi.Assignment{a}})
}

func assignMember(c *cobra.Command, nodes *client.Client, name string, change apitypes.AssignmentChange) error {
	var m apitypes.MemberInfo
	err := nodes.SendJSON(c.Context(), http.MethodPatch, membersPath+"/"+url.PathEscape(name), change, &m)
	if err != nil {
		return err
	}
	return output.Show(c, m, func(out *output.Printer) {
		out.Columns(memberRows(m))
		if change.Pool != "" {
			out.Line("\nOnly global services follow this change. `muster status` reports other tasks in the wrong pool.")
		}
	})
}

func assignSelected(c *cobra.Command, nodes *client.Client, change reachapi.Assignment) error {
	return cli.Send(c, nodes, http.MethodPatch, membersPath, change, func(out *output.Printer, all []apitypes.MemberInfo) {
		var rows [][]string
		for _, m := range all {
			rows = append(rows, []string{m.Name, m.Pool, formatLabels(m.Labels)})
		}
		out.Table([]string{"NAME", "POOL", "LABELS"}, rows)
	})
}

// fetchMember returns the member that an argument names.
func fetchMember(c *cobra.Command, nodes *client.Client, arg string) (apitypes.MemberInfo, error) {
	var list []apitypes.MemberInfo
	if err := nodes.GetJSON(c.Context(), membersPath, &list); err != nil {
		return apitypes.MemberInfo{}, err
	}
	return apitypes.ResolveNode(list, apitypes.MemberInfo.Identifiers, arg)
}

func memberRows(m apitypes.MemberInfo) [][]string {
	if m.Temporary {
		m.Role += ", temporary"
	}
	return [][]string{
		{"Name:", m.Name}, {"Hostname:", m.Hostname}, {"Role:", m.Role}, {"Pool:", cmp.Or(m.Pool, pool.Default)},
		{"Labels:", cmp.Or(formatLabels(m.Labels), "none")}, {"Joined:", m.Joined.Local().Format(time.DateTime)},
		{"Peer:", m.Peer},
	}
}

func formatLabels(labels map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, key+"="+labels[key])
	}
	return strings.Join(pairs, ",")
}
