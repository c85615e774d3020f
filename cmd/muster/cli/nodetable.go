package cli

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"muster/node/api/nodetable"
	"muster/node/client"
	"muster/node/fleet/selector"
)

// NodeFilter holds the flags that select rows of the node table.
type NodeFilter struct {
	selector selector.Selector
	columns  url.Values
}

// AddNodeFilterFlags adds the flags of AddSelectorFlags, and one for each other column of the node table.
func AddNodeFilterFlags(c *cobra.Command, f *NodeFilter) {
	AddSelectorFlags(c, &f.selector)
	f.columns = url.Values{}
	f.AddFlag(c, "in-site", "site", "select the nodes at this `SITE`")
	f.AddFlag(c, "with-version", "version", "select the nodes that run this `VERSION` of muster")
	f.AddFlag(c, "with-os", "os", "select the nodes whose operating system's name contains `TEXT`")
	f.AddFlag(c, "state", "state", "select the nodes in this `STATE`, such as online, offline or draining")
	f.AddFlag(c, "health", "health", "select by the `HEALTH` of services: unhealthy, starting, healthy, unknown or none")
	f.AddFlag(c, "disk-above", "disk", "select the nodes whose disk is at least `PERCENT` full")
}

// AddFlag adds a flag for a query parameter of the node table.
func (f *NodeFilter) AddFlag(c *cobra.Command, name, parameter, usage string) {
	c.Flags().Func(name, usage, func(value string) error {
		f.columns.Add(parameter, value)
		_, err := nodetable.ParseFilter(f.columns)
		return errors.Unwrap(err) // the caller names the flag and the value
	})
}

// IsZero reports whether no flag was given.
func (f *NodeFilter) IsZero() bool { return len(f.Query()) == 0 }

// NamesOneNode reports whether the filter can never match several nodes.
func (f *NodeFilter) NamesOneNode() bool { return len(f.selector.Nodes) == 1 }

// Query returns the filter as new query parameters.
func (f *NodeFilter) Query() url.Values {
	q := url.Values{"name": f.selector.Nodes, "pool": f.selector.Pools}
	for key, value := range f.selector.Labels {
		q.Add("label", key+"="+value)
	}
	maps.Copy(q, f.columns)
	maps.DeleteFunc(q, func(_ string, values []string) bool { return len(values) == 0 })
	return q
}

// NodeTable holds the matching rows of the node table, sorted by name.
type NodeTable struct {
	nodetable.Notes
	Rows []nodetable.Row
}

// GetNodeTable reads all pages of the node table.
func GetNodeTable(ctx context.Context, nodes *client.Client, filter url.Values) (table NodeTable, err error) {
	const pageSize = 1000
	for {
		q := url.Values{"limit": {strconv.Itoa(pageSize)}, "offset": {strconv.Itoa(len(table.Rows))}}
		maps.Copy(q, filter)
		var page NodeTable
		if err := nodes.GetJSON(ctx, nodetable.Path+"?"+q.Encode(), &page); err != nil {
			return NodeTable{}, err
		}
		if table.Notes, table.Rows = page.Notes, append(table.Rows, page.Rows...); len(page.Rows) < pageSize {
			return table, nil
		}
	}
}
