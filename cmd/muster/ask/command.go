package ask

import (
	"maps"
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/peers"
)

// Query is a command that asks one node and shows the answer.
func Query(use, short string, ask func(c *cobra.Command, nodes *client.Client) error) *cobra.Command {
	c := Command(use, short, cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error { return ask(c, nodes) })
	c.GroupID = "ask"
	return c
}

// Command is a command that calls one node with what its arguments say.
func Command(use, short string, args cobra.PositionalArgs, call func(c *cobra.Command, nodes *client.Client, args []string) error) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: args,
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := output.JSON(c); err != nil { // before anything is changed
				return err
			}
			nodes, err := Connect(c)
			if err != nil {
				return err
			}
			return Explain(call(c, nodes, args), nodes)
		},
	}
	AddFlags(c)
	output.AddFlag(c)
	return c
}

// Change is a command that changes something and says what is so then.
func Change(use, short string, args cobra.PositionalArgs, do func(c *cobra.Command, nodes *client.Client, args []string) error) *cobra.Command {
	c := Command(use, short, args, do)
	c.GroupID = "operate"
	return c
}

// OfNode is the path of what a node tells of itself, to be asked of any; * is all.
func OfNode(path, name string, query url.Values) string {
	q := url.Values{"node": {name}}
	maps.Copy(q, query)
	return path + "?" + q.Encode()
}

// Each asks every node the same, or only the one that is named, and says of
// which there is no answer.
func Each[T any](c *cobra.Command, nodes *client.Client, only, path string, query url.Values) ([]T, error) {
	if only != "" {
		var v T
		err := nodes.GetJSON(c.Context(), OfNode(path, only, query), &v)
		return []T{v}, err
	}
	var all peers.Everyone[T]
	if err := nodes.GetJSON(c.Context(), OfNode(path, "*", query), &all); err != nil {
		return nil, err
	}
	for _, a := range all.Away {
		output.Notef(c, "muster: %s", a.Reason)
	}
	return all.Nodes, nil
}
