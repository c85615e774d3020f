package image

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/imageclient"
	"muster/cmd/muster/output"
	"muster/isolate/image/format"
	"muster/node/apitypes"
	"muster/node/client"
)

// Commands returns `muster image`.
func Commands() []*cobra.Command {
	c := &cobra.Command{Use: "image", Short: "Push, pull, list and remove container images"}
	c.AddCommand(pushCommand(), saveCommand(), listCommand(), pullCommand(), removeCommand(), expireCommand(),
		cachedCommand(), pruneCommand())
	return []*cobra.Command{c}
}

// listing is the JSON output of `muster image list`.
type listing struct {
	Pushed []apitypes.PushedImage `json:"pushed"`
	Cached []apitypes.ImagesView  `json:"cached"`
}

func listCommand() *cobra.Command {
	c := cli.Command("list", "List the pushed images and the images that nodes have cached", cobra.NoArgs,
		func(c *cobra.Command, nodes *client.Client, _ []string) (err error) {
			l := listing{Pushed: []apitypes.PushedImage{}}
			if l.Cached, err = cachedImages(c, nodes); err != nil {
				return err
			}
			if err := nodes.GetJSON(c.Context(), imageclient.PushedPath, &l.Pushed); err != nil {
				if len(l.Cached) == 0 {
					return err
				}
				output.Notef(c, "muster: cannot list the pushed images: %v", cli.DescribeError(err, nodes))
			}
			return output.Show(c, l, func(out *output.Printer) {
				out.Table([]string{"IMAGE", "ID", "SIZE", "STORED ON", "CACHED ON"}, l.rows())
			})
		})
	c.Long = "STORED ON lists the nodes that keep a pushed image for the cluster. " +
		"CACHED ON lists the nodes that can start an image without downloading it. " +
		"SIZE is the unpacked size, or the compressed size if no node has cached the image."
	c.Example = `  muster image list`
	return c
}

// cachedImages returns the images of all nodes. It returns none to a user in a group, who may see only pushed images.
func cachedImages(c *cobra.Command, nodes *client.Client) ([]apitypes.ImagesView, error) {
	views, err := cli.GetFromAllNodes[apitypes.ImagesView](c, nodes, "", imageclient.ImagesPath, nil)
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusForbidden {
		output.Notef(c, "muster: skipping the images that nodes have cached: %s", status.Text)
		return []apitypes.ImagesView{}, nil
	}
	return views, err
}

// rows returns one row for each combination of name and ID.
func (l listing) rows() (rows [][]string) {
	type summary struct {
		size   int64
		stored string
		cached []string
	}
	all := map[[2]string]summary{}
	for _, p := range l.Pushed {
		stored := strings.Join(p.Nodes, ", ")
		if p.Lost() {
			stored = "no copy is left: push it again"
		} else if len(p.Nodes) < p.Wanted {
			stored = strings.TrimSpace(fmt.Sprintf("%s (%d of %d copies)", stored, len(p.Nodes), p.Wanted))
		}
		all[[2]string{imageclient.ShortName(p.Name), p.ID}] = summary{size: p.Size, stored: stored}
	}
	for _, v := range l.Cached {
		for _, i := range v.Images {
			if len(i.Names) == 0 {
				i.Names = []string{"<none>"}
			}
			for _, name := range i.Names {
				key := [2]string{imageclient.ShortName(name), i.ID}
				s := all[key]
				s.size, s.cached = i.Size, append(s.cached, v.Node)
				all[key] = s
			}
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(all), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		s := all[key]
		size := humanize.IBytes(uint64(s.size))
		rows = append(rows, []string{key[0], imageclient.ShortID(key[1]), size, s.stored,
			output.JoinTruncated(s.cached, ", ")})
	}
	return rows
}

// pulled is the JSON output of `muster image pull` for one node.
type pulled struct {
	Node string `json:"node,omitempty"`
	ID   string `json:"id"`
}

func pullCommand() *cobra.Command {
	c := cli.Command("pull IMAGE [NODE...]", "Download an image to nodes before a task needs it", cobra.MinimumNArgs(1),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			targets := args[1:]
			if len(targets) == 0 {
				targets = []string{""}
			}
			var all []pulled
			for _, target := range targets {
				id, err := imageclient.PullOn(c, nodes, target, args[0], strings.TrimSpace("pulling "+args[0]+" "+target))
				if err != nil {
					return err
				}
				all = append(all, pulled{target, id})
			}
			return output.Show(c, all, func(out *output.Printer) {
				for _, p := range all {
					out.Line("%s", strings.TrimPrefix(fmt.Sprintf("%s: pulled %s (%s)",
						p.Node, args[0], imageclient.ShortID(p.ID)), ": "))
				}
			})
		})
	c.Long = "Pulls the current version of IMAGE to each NODE in turn (default: the node that --api selects). " +
		"A private image needs credentials in the node's docker_config."
	c.Example = `  muster image pull nginx:1.27 node2 node3`
	return c
}

// removal is the JSON output of `muster image rm`. For several images, the output is a list.
type removal struct {
	Name    string   `json:"name"`
	Pushed  bool     `json:"pushed"`  // the image was a pushed one
	Removed []string `json:"removed"` // nodes that have deleted their cached copy
	InUse   []string `json:"in_use"`  // nodes that keep it for a container
}

func removeCommand() *cobra.Command {
	c := cli.Command("rm IMAGE...", "Remove pushed images, and the cached copies that no container uses",
		cli.AtLeastOneArg("IMAGE"), removeAll)
	c.Long = "Services and jobs that name a removed image can start only on nodes that still have a cached copy."
	c.Example = `  muster image rm shop/web:1.3`
	return cli.MarkDestructive(c)
}

func removalEffects(c *cobra.Command, nodes *client.Client, names []string) (effects []string, _ error) {
	var pushed []apitypes.PushedImage
	if err := nodes.GetJSON(c.Context(), imageclient.PushedPath, &pushed); err != nil {
		return nil, err
	}

	for _, name := range names {
		canonical, err := format.PushedName(name)
		if err == nil && slices.ContainsFunc(pushed, func(p apitypes.PushedImage) bool { return p.Name == canonical }) {
			effects = append(effects, "permanently delete the pushed image "+name)
		}
		effects = append(effects, "remove the cached copies of "+name+" that no container uses")
	}
	return effects, nil
}

// removeAll continues after a failure, and returns all errors.
func removeAll(c *cobra.Command, nodes *client.Client, names []string) (failures error) {
	home, err := imageclient.Home(c.Context(), nodes)
	if err != nil {
		return err
	}
	for n, name := range names {
		names[n] = home.Image(name)
	}

	if err := cli.Approve(c, func() ([]string, error) { return removalEffects(c, nodes, names) }); err != nil {
		return err
	}

	var removed []removal
	for _, name := range names {
		r, err := remove(c, nodes, name)
		switch {
		case err != nil:
		case r.Pushed || len(r.Removed) > 0:
			removed = append(removed, r)
		case len(r.InUse) > 0:
			err = fmt.Errorf("image %q is in use on %s", name, output.JoinTruncated(r.InUse, ", "))
		default:
			err = fmt.Errorf("image %q is neither pushed nor cached: `muster image list` shows the images", name)
		}
		failures = errors.Join(failures, err)
	}
	if len(removed) == 0 {
		return failures
	}
	var result any = removed
	if len(names) == 1 {
		result = removed[0]
	}
	return errors.Join(failures, output.Show(c, result, func(out *output.Printer) {
		for _, r := range removed {
			out.Line("removed %s", r.Name)
			if len(r.InUse) > 0 {
				out.Line("containers still use a cached copy on %s", output.JoinTruncated(r.InUse, ", "))
			}
		}
	}))
}

func remove(c *cobra.Command, nodes *client.Client, name string) (removal, error) {
	r, query := removal{Name: name, Removed: []string{}, InUse: []string{}}, url.Values{"name": {name}}
	send := func(path string) (code int, err error) {
		err = nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, &struct{}{})
		if status, ok := errors.AsType[*client.StatusError](err); ok &&
			(status.Code == http.StatusNotFound || status.Code == http.StatusConflict) {
			return status.Code, nil
		}
		return http.StatusOK, err
	}
	var all []apitypes.PushedImage
	if canonical, err := format.PushedName(name); err == nil {
		if err := nodes.GetJSON(c.Context(), imageclient.PushedPath, &all); err != nil {
			return r, err
		}
		r.Pushed = slices.ContainsFunc(all, func(p apitypes.PushedImage) bool { return p.Name == canonical })
	}
	if r.Pushed {
		if _, err := send(imageclient.PushedPath + "?" + query.Encode()); err != nil {
			return r, err
		}
	}
	views, err := cachedImages(c, nodes)
	for _, v := range views {
		if len(v.Images) == 0 {
			continue
		}
		// Only the node knows the full name, because that depends on its docker_registry.
		switch code, err := send(cli.NodePath(imageclient.ImagesPath, v.Node, query)); {
		case err != nil:
			output.Notef(c, "muster: node %s: %v", v.Node, cli.DescribeError(err, nodes))
		case code == http.StatusOK:
			r.Removed = append(r.Removed, v.Node)
		case code == http.StatusConflict:
			r.InUse = append(r.InUse, v.Node)
		}
	}
	return r, err
}
