package imageclient

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
)

// Refresh pulls the current version of a tag on every reachable node that has cached the tag. Other nodes pull it when
// they need it.
func Refresh(c *cobra.Command, nodes *client.Client, name string) error {
	return refresh(c, nodes, name, false)
}

// Pull is like Refresh, but uses one node if none has cached the image. It skips a pushed image.
func Pull(c *cobra.Command, nodes *client.Client, name string) error {
	if strings.Contains(name, "@") {
		return pullAndReport(c, nodes, "", name)
	}
	if pushed, err := IsPushed(c.Context(), nodes, name); err != nil {
		return err
	} else if pushed {
		output.Notef(c, "%s: skipped, because it has been pushed to the cluster", name)
		return nil
	}
	return refresh(c, nodes, name, true)
}

func refresh(c *cobra.Command, nodes *client.Client, name string, needed bool) error {
	canonical, err := format.PushedName(name)
	if err != nil {
		return err
	}
	views, err := cli.GetFromAllNodes[apitypes.ImagesView](c, nodes, "", ImagesPath, nil)
	if err != nil {
		return err
	}
	// Compare only the end of a cached name, because its beginning depends on the node's docker_registry.
	matches := func(cached string) bool { return strings.HasSuffix("/"+cached, "/"+ShortName(canonical)) }
	for _, v := range views {
		if !slices.ContainsFunc(v.Images, func(i format.Summary) bool { return slices.ContainsFunc(i.Names, matches) }) {
			continue
		}
		if err := pullAndReport(c, nodes, v.Node, name); err != nil {
			return err
		}
		needed = false
	}
	if needed {
		return pullAndReport(c, nodes, "", name)
	}
	return nil
}

// PullOn pulls an image on a node, or on the one that receives the request, and returns its ID. label is for the
// progress bar.
func PullOn(c *cobra.Command, nodes *client.Client, node, name, label string) (string, error) {
	path := cli.NodePath(ImagesPath+"/pull", node, url.Values{"name": {name}})
	return followEvents(c.Context(), nodes, path, newProgressBar(c, label))
}

func pullAndReport(c *cobra.Command, nodes *client.Client, node, name string) error {
	shown := cmp.Or(node, nodes.Address())
	id, err := PullOn(c, nodes, node, name, "pulling "+name+" "+shown)
	if err != nil {
		return fmt.Errorf("pull %s on %s: %w", name, shown, err)
	}
	output.Notef(c, "%s: pulled %s (%s)", shown, name, ShortID(id))
	return nil
}
