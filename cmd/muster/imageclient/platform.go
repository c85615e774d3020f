package imageclient

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
)

// platformChoice selects the platform to push from an archive.
type platformChoice struct {
	requested string              // the architecture of --platform, or ""
	nodes     map[string][]string // names by architecture
}

func newPlatformChoice(c *cobra.Command, nodes *client.Client, flag string) (platformChoice, error) {
	requested := strings.TrimPrefix(flag, "linux/")
	if strings.Contains(requested, "/") {
		return platformChoice{}, fmt.Errorf("--platform %q: want linux/ARCHITECTURE, such as linux/arm64", flag)
	}
	view, err := resolve.Nodes(c.Context(), nodes)
	if err != nil {
		output.Notef(c, "muster: warning: failed to read the nodes' architectures: %v", err)
	}
	return platformChoice{requested, groupByArchitecture(view.Nodes)}, nil
}

func groupByArchitecture(nodes []apitypes.NodeView) map[string][]string {
	names := map[string][]string{}
	for _, n := range nodes {
		if !n.NoTasks && n.Architecture != "" {
			names[n.Architecture] = append(names[n.Architecture], n.Name)
		}
	}
	return names
}

// architectures returns the requested architecture, or else those of the nodes, the most common first.
func (p platformChoice) architectures() []string {
	if p.requested != "" {
		return []string{p.requested}
	}
	return slices.SortedFunc(maps.Keys(p.nodes), func(a, b string) int {
		return cmp.Or(len(p.nodes[b])-len(p.nodes[a]), strings.Compare(a, b))
	})
}

// check rejects an image of another platform than the requested one, and warns if nodes cannot run it.
func (p platformChoice) check(c *cobra.Command, img v1.Image) error {
	config, err := img.ConfigFile()
	if err != nil {
		return fmt.Errorf("read the image: %w", err)
	}
	platform := config.Platform()
	if p.requested != "" && config.Architecture != p.requested {
		return fmt.Errorf("--platform: the archive has no image for linux/%s; it has %v", p.requested, platform)
	}
	var unable []string
	for architecture, names := range p.nodes {
		if !format.RunsOn(platform, architecture) {
			unable = append(unable, names...)
		}
	}
	if slices.Sort(unable); len(unable) > 0 {
		output.Notef(c, "muster: warning: the image is for %v and cannot run on %s", platform,
			output.JoinTruncated(unable, ", "))
	}
	return nil
}
