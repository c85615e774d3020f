package image

import (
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
	canonical, err := format.PushedName(name)
	if err != nil {
		return err
	}
	views, err := cli.GetFromAllNodes[apitypes.ImagesView](c, nodes, "", imagesPath, nil)
	if err != nil {
		return err
	}
	// Compare only the end of a cached name, because its beginning depends on the node's docker_registry.
	matches := func(cached string) bool { return strings.HasSuffix("/"+cached, "/"+shortName(canonical)) }
	for _, v := range views {
		if !slices.ContainsFunc(v.Images, func(i format.Summary) bool { return slices.ContainsFunc(i.Names, matches) }) {
			continue
		}
		path := cli.NodePath(imagesPath+"/pull", v.Node, url.Values{"name": {name}})
		id, err := followEvents(c.Context(), nodes, path, newProgressBar(c, "pulling "+name+" "+v.Node))
		if err != nil {
			return fmt.Errorf("pull %s on %s: %w", name, v.Node, err)
		}
		output.Notef(c, "%s: pulled %s (%s)", v.Node, name, shortID(id))
	}
	return nil
}
