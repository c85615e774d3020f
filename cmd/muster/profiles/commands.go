package profiles

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/rolloutclient"
	"muster/node/client"
	"muster/node/fleet/profile"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
)

// Command returns the command "node settings".
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "settings", Short: "Store node settings in the cluster and roll them out",
		Long: `A profile is a named group of settings for all nodes or for selected ones. After a change, the daemons
restart in waves while their tasks keep running. A node that is not healthy with its new
settings returns to the previous ones, and the rollout stops: see "muster rollout --help".`,
	}
	c.AddCommand(setCommand(), unsetCommand(), removeCommand(), listCommand())
	return c
}

func setCommand() *cobra.Command {
	var selected selector.Selector
	var all, createOnly bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		values, err := parseValues(args[1:], c.InOrStdin())
		if err != nil {
			return err
		}
		patch := profile.Patch{Values: values}
		if all || !selected.IsZero() {
			patch.Selector = &selected
		}
		if createOnly {
			if err := checkNameIsFree(c, nodes, args[0], patch); err != nil {
				return err
			}
		}
		return editProfile(c, nodes, args[0], &patch)
	}
	c := cli.Command("set PROFILE [KEY=VALUE...]", "Create or change a profile", cli.AtLeastOneArg("PROFILE"), run)
	c.Long = `A new profile needs --all or a selector. For an existing profile, these flags replace its selector,
and nodes that no longer match lose its settings. The value - is read from standard input.`
	c.Example = "  muster node settings set shops --in-pool shops image_download_rate=2MB gc_delay=2d"
	cli.AddSelectorFlags(c, &selected)
	cli.AddAllNodesFlag(c, &all)
	cli.AddYesFlag(c)
	c.Flags().BoolVar(&createOnly, "create-only", false, "fail if the profile exists with other nodes or values")
	return withEditFlags(c)
}

func parseValues(args []string, stdin io.Reader) (map[string]string, error) {
	values := map[string]string{}
	for _, arg := range args {
		key, text, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("%q: expecting KEY=VALUE", arg)
		}
		if text == "-" {
			data, err := io.ReadAll(stdin)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
			if text = strings.TrimSpace(string(data)); text == "" {
				return nil, fmt.Errorf("%s: standard input is empty", key)
			}
		}
		values[key] = text
	}
	return values, nil
}

func unsetCommand() *cobra.Command {
	c := withEditFlags(cli.Command("unset PROFILE KEY...", "Remove settings from a profile", cli.AtLeastOneArg("PROFILE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if len(args) == 1 {
				return errors.New("expecting at least one KEY after the profile's name")
			}
			return editProfile(c, nodes, args[0], &profile.Patch{Unset: args[1:]})
		}))
	c.Long = `The nodes whose settings change restart their daemons in waves. To follow them, use
"muster rollout status settings".`
	c.Example = `  muster node settings unset shops gc_delay --dry-run`
	return c
}

func removeCommand() *cobra.Command {
	c := withEditFlags(cli.Command("rm PROFILE", "Remove a profile and its settings", cli.ExactlyOneArg("PROFILE"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			return editProfile(c, nodes, args[0], nil)
		}))
	c.Long = `The nodes whose settings change restart their daemons in waves. To follow them, use
"muster rollout status settings".`
	c.Example = `  muster node settings rm shops --dry-run`
	return c
}

func listCommand() *cobra.Command {
	c := cli.QueryCommand("list", "List the profiles; later ones take precedence", func(c *cobra.Command, nodes *client.Client) error {
		var list []profile.Profile
		if err := nodes.GetJSON(c.Context(), profile.ProfilesPath, &list); err != nil {
			return err
		}
		return output.Show(c, list, func(out *output.Printer) {
			if len(list) == 0 {
				out.Line("No settings are stored. See `muster node settings set --help`.")
			}
			for _, p := range list {
				out.Line("%s (%s)", p.Name, p.Selector.String())
				for _, key := range slices.Sorted(maps.Keys(p.Values)) {
					out.Line("  %s=%s", key, p.Values[key])
				}
			}
		})
	})
	c.Long = `Prints each profile with the nodes that it selects and its settings. For the settings of one node,
see "muster node show".`
	c.Example = `  muster node settings list`
	return c
}

func profilePath(name string) string { return profile.ProfilesPath + "/" + url.PathEscape(name) }

func withEditFlags(c *cobra.Command) *cobra.Command {
	cli.AddDryRunFlag(c)
	rolloutclient.AddPolicyFlags(c, waves.DefaultSize)
	return cli.AddWaitFlag(c, true)
}
