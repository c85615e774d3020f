package csi

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/isolate/volume/csi/protocol"
	"muster/node/client"
	"muster/node/volumes/csi"
	"muster/offers/mesos"
)

// Command returns `muster volume csi`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "csi", Short: "Create, register, list and delete the volumes of CSI plugins",
	}

	remove := removeCommand("rm", "Delete a CSI volume and its data", "deleted", "")
	remove.Long = `The plugin deletes the data permanently: CSI volumes have no trash. To keep the data, use
"muster volume csi deregister".`
	remove.Example = `  muster volume csi rm db-data`

	deregister := removeCommand("deregister", "Remove a CSI volume from the cluster, but keep its data", "deregistered",
		"?keepData=true")
	deregister.Long = `The volume stays in the storage system. "muster volume csi register" adds it again.`
	deregister.Example = `  muster volume csi deregister media`

	c.AddCommand(createCommand(), registerCommand(), listCommand(), pluginsCommand(), cli.MarkDestructive(remove), deregister)
	return c
}

func createCommand() *cobra.Command {
	var d csi.Definition
	var size string
	c := cli.Command("create NAME", "Create a CSI volume with a plugin", cli.ExactlyOneArg("NAME"),
		func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
			if d.Size, err = parseSize(size); err != nil {
				return err
			}
			return put(c, nodes, args[0], d, "created")
		})
	c.Long = "A CSI volume lives in a storage system, and is attached to whichever node runs the task that uses it."
	c.Example = "  muster volume csi create db-data --plugin ebs --size 10GiB --parameter type=gp3"
	addDefinitionFlags(c, &d)
	c.Flags().StringVar(&size, "size", "", "minimum size, such as 10GiB; a plain number is in MiB (default: the plugin's choice)")
	c.Flags().Var(pairs{&d.Parameters}, "parameter", "a parameter of the plugin (repeatable)")
	return c
}

func registerCommand() *cobra.Command {
	var d csi.Definition
	c := cli.Command("register NAME ID", "Give a name to an existing CSI volume", cobra.ExactArgs(2),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			d.ID = args[1]
			if err := protocol.CheckID("ID", d.ID); err != nil { // without an ID, the request would create a volume
				return err
			}
			return put(c, nodes, args[0], d, "registered")
		})
	c.Long = `Stores a volume that the storage system already has under NAME, by which services refer to it. ID is
the plugin's identifier of the volume.`
	c.Example = "  muster volume csi register media nas#/media --plugin nfs --access-mode MULTI_NODE_MULTI_WRITER \\\n" +
		"    --volume-context server=nas --volume-context share=/media"
	addDefinitionFlags(c, &d)
	c.Flags().Var(pairs{&d.Context}, "volume-context",
		"a property that the plugin needs to find the volume (repeatable)")
	return c
}

func addDefinitionFlags(c *cobra.Command, d *csi.Definition) {
	f := c.Flags()
	f.StringVar(&d.Plugin, "plugin", "", "name of the plugin (required)")
	f.StringVar((*string)(&d.Capability.AccessMode), "access-mode", string(protocol.SingleNodeWriter),
		"how many tasks may use the volume at the same time")
	f.BoolVar(&d.Capability.Block, "block", false, "tasks get a block device instead of a file system")
	f.StringVar(&d.Capability.FSType, "fs-type", "", "file system type (default: the plugin's choice)")
	f.StringArrayVar(&d.Capability.MountFlags, "mount-flag", nil, "a mount option (repeatable)")
	f.StringVar(&d.Node, "near", "", "a node that must be able to use the volume, which selects the volume's zone")
	f.Var(pairs{&d.Secrets}, "secret", "a key that the controller expects, and the name of its secret (repeatable)")
}

// pairs is a repeatable KEY=VALUE flag whose values may contain commas.
type pairs struct{ into *map[string]string }

func (pairs) String() string { return "" }
func (pairs) Type() string   { return "KEY=VALUE" }

func (p pairs) Set(text string) error {
	key, value, ok := strings.Cut(text, "=")
	if _, repeated := (*p.into)[key]; !ok || key == "" || repeated {
		return errors.New("expected KEY=VALUE with a key that is given only once")
	}
	if *p.into == nil {
		*p.into = map[string]string{}
	}
	(*p.into)[key] = value
	return nil
}

// parseSize parses the flag --size, in which a plain number is in MiB.
func parseSize(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	withUnit := text
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		withUnit += "MiB"
	}
	n, err := mesos.ParseBytes(withUnit)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("--size %q is not a size such as 10GiB", text)
	}
	return n, nil
}

func put(c *cobra.Command, nodes *client.Client, name string, d csi.Definition, done string) error {
	if d.Plugin == "" {
		return errors.New("--plugin is required; `muster volume csi plugins` lists the plugins")
	}
	d.Name = name
	d.Capability.AccessMode = protocol.AccessMode(strings.ToUpper(strings.ReplaceAll(string(d.Capability.AccessMode),
		"-", "_")))
	return cli.Send(c, nodes, http.MethodPost, csi.VolumesPath, d, func(out *output.Printer, v csi.Registration) {
		if v.Existed && d.ID == "" {
			out.Line("volume %s already existed with ID %s; it keeps its data and parameters", v.Name, v.ID)
		} else {
			out.Line("%s volume %s with ID %s", done, v.Name, v.ID)
		}
	})
}

func removeCommand(verb, short, done, query string) *cobra.Command {
	return cli.Command(verb+" NAME", short, cli.ExactlyOneArg("NAME"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if err := protocol.CheckName("NAME", args[0]); err != nil {
				return err
			}
			if cli.IsDestructive(c) {
				if err := cli.Approve(c, func() ([]string, error) { return deletionEffects(c, nodes, args[0]) }); err != nil {
					return err
				}
			}

			path := csi.VolumesPath + "/" + url.PathEscape(args[0]) + query
			if err := nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, nil); err != nil {
				return err
			}
			result := map[string]string{"name": args[0], "result": done}
			return output.Result(c, result, "%s volume %s", done, args[0])
		})
}

func deletionEffects(c *cobra.Command, nodes *client.Client, name string) ([]string, error) {
	var all csi.Listing
	if err := nodes.GetJSON(c.Context(), csi.Path, &all); err != nil {
		return nil, err
	}
	for _, v := range all.Volumes {
		if v.Name == name {
			return []string{fmt.Sprintf("permanently delete the CSI volume %s of the plugin %s, with its data", name, v.Plugin)}, nil
		}
	}
	return nil, fmt.Errorf("there is no CSI volume %q: see `muster volume csi list`", name)
}
