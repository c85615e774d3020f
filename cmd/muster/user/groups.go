package user

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/offers/tenant"
)

func groupCommand() *cobra.Command {
	c := &cobra.Command{Use: "group", Short: "Manage the weights, quotas, pools and isolation of groups"}
	c.AddCommand(setGroupCommand(), listGroupsCommand(), showGroupCommand(), removeGroupCommand())
	return c
}

// changeGroup sends a request that changes the settings of a group, over the route that the user may use for it.
func changeGroup(c *cobra.Command, nodes *client.Client, method, id string, body any) error {
	who, err := cli.Identity(c.Context(), nodes)
	if err != nil {
		return err
	}
	path := tenant.Path
	if who.Group != "" && tenant.Contains(who.Group, id) {
		path = tenant.SubgroupPath
	}
	return nodes.SendJSON(c.Context(), method, (&url.URL{Path: path + id}).EscapedPath(), body, nil)
}

// withShares is the query that adds fair shares to the list of groups, and the active groups without settings.
const withShares = "?shares=true"

// fetchGroup returns the status of the group that an argument names, and whether it has settings.
func fetchGroup(c *cobra.Command, nodes *client.Client, arg, query string) (g tenant.Status, found bool, err error) {
	if g.ID = canonicalGroup(arg); g.ID == "" {
		return g, false, errors.New("the root group cannot have settings: name a group such as /shop")
	}
	var list []tenant.Status
	err = nodes.GetJSON(c.Context(), tenant.Path+query, &list)
	if at := slices.IndexFunc(list, func(s tenant.Status) bool { return s.ID == g.ID }); at >= 0 {
		return list[at], !list[at].Implicit, err
	}
	return g, false, err
}

// groupFlags holds the flags of `muster group set`.
type groupFlags struct {
	quota                [len(tenant.Resources)]string
	pools, allow, egress []string
	isolated             string
	weight               float64
	project              bool
}

// apply changes the settings whose flags were given.
func (f *groupFlags) apply(changed func(flag string) bool, s *tenant.Settings) (err error) {
	s.Nested = false // the cluster decides again, so that an admin's change takes the settings over from the deployers
	if s.Quota == nil {
		s.Quota = tenant.Quota{}
	}
	for n, name := range tenant.Resources {
		if text := f.quota[n]; text == "unlimited" {
			delete(s.Quota, name)
		} else if changed(name) {
			if s.Quota[name], err = strconv.ParseFloat(text, 64); err != nil {
				return fmt.Errorf("--%s: got %q, expected a number without a unit, or unlimited", name, text)
			}
		}
	}
	if changed("weight") {
		s.Weight = &f.weight
	}
	if changed("project") {
		s.Project = f.project
	}
	if changed("pools") {
		s.Pools = f.pools
	}
	if changed("egress") {
		s.Egress = f.egress
	}
	if changed("isolated") {
		if s.Isolated, err = parseIsolated(f.isolated); err != nil {
			return err
		}
	}
	if changed("allow") {
		s.Allow = nil
		for _, name := range f.allow {
			s.Allow = append(s.Allow, tenant.Allowance(name))
		}
	}
	return s.Validate()
}

func parseIsolated(text string) (*bool, error) {
	if text == "default" {
		return nil, nil
	}
	isolated, err := strconv.ParseBool(text)
	if err != nil {
		return nil, fmt.Errorf("--isolated: got %q, expected true, false or default", text)
	}
	return &isolated, nil
}

func setGroupCommand() *cobra.Command {
	var flags groupFlags
	c := cli.Command("set GROUP", "Create or change the settings of a group", cli.ExactlyOneArg("GROUP"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			g, _, err := fetchGroup(c, nodes, args[0], "")
			if err != nil {
				return err
			}
			if err := flags.apply(c.Flags().Changed, &g.Settings); err != nil {
				return err
			}
			if err := changeGroup(c, nodes, http.MethodPut, g.ID, g.Settings); err != nil {
				return err
			}
			if g, _, err = fetchGroup(c, nodes, g.ID, withShares); err != nil {
				return fmt.Errorf("the settings are stored, but cannot be shown: %w", err)
			}
			for _, name := range tenant.Resources {
				if limit, limited := g.Quota[name]; limited && g.Used[name] > limit {
					output.Notef(c, "The group already exceeds its quota of %s. Its tasks keep running; new ones wait.", name)
				}
			}
			return output.Show(c, g, func(out *output.Printer) { printGroups(out, []tenant.Status{g}) })
		})
	c.Long = `Creates or changes the settings of a group. Settings whose flags you omit stay as they are.

The quota covers the services, pods and jobs of the group and its subgroups. The deployers of a group with
settings must use images and the bridge network, unless --allow permits more. No task is stopped or restarted.

A subgroup can have its own quota and isolation, within those of its parents. The deployers of a group may
set these for its subgroups. With --project, a deployer that is limited to the subgroup can use the parent's
secrets and configs within their scopes, and push the parent's images.`
	c.Example = `  muster group set /shop --cpus 8 --mem 16384 --isolated
  muster group set /shop/production --isolated
  muster group set /shop/production --project
  muster group set /lab --weight 2
  muster group set /shop --egress internet:443,10.1.2.3:5432
  muster group set /tools --cpus unlimited --allow host-network`
	for n, unit := range []string{"CPUs", "memory in MiB", "disk space in MiB", "GPUs"} {
		c.Flags().StringVar(&flags.quota[n], tenant.Resources[n], "", "quota of "+unit+", or unlimited")
	}
	c.Flags().Float64Var(&flags.weight, "weight", 1, "size of the group's fair share, relative to other groups")
	c.Flags().StringSliceVar(&flags.pools, "pools", nil, "the node pools that the group's deployers may use, or all")
	c.Flags().StringVar(&flags.isolated, "isolated", "",
		"block connections from other groups: true, false, or default to isolate a group with a deployer")
	c.Flags().Lookup("isolated").NoOptDefVal = "true"
	c.Flags().BoolVar(&flags.project, "project", false, "share the parent's secrets, configs and image names")
	c.Flags().StringSliceVar(&flags.egress, "egress", nil,
		"the destinations outside the cluster that tasks may reach, as NETWORK[:PORTS[/udp]], or all or none")
	c.Flags().StringSliceVar(&flags.allow, "allow", nil,
		`any of host-network, cni-networks, no-image and outside-clients; "" for none`)
	return c
}

func listGroupsCommand() *cobra.Command {
	c := cli.Command("list", "List the groups with their usage, fair shares and waiting tasks", cobra.NoArgs,
		func(c *cobra.Command, nodes *client.Client, _ []string) error {
			return cli.Show(c, nodes, tenant.Path+withShares, printGroups)
		})
	c.Long = `A group's share is the largest fraction that it uses of any resource. Its fair share is what it
would get now with enough work.`
	c.Example = `  muster group list`
	return c
}

// existingGroupCommand returns a command whose argument is a group that has settings.
func existingGroupCommand(
	verb, short, query string, run func(*cobra.Command, *client.Client, tenant.Status) error,
) *cobra.Command {
	return cli.Command(verb+" GROUP", short, cli.ExactlyOneArg("GROUP"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			g, found, err := fetchGroup(c, nodes, args[0], query)
			if err != nil || !found {
				return cmp.Or(err, fmt.Errorf("group %q has no settings: see `muster group list`", g.ID))
			}
			return run(c, nodes, g)
		})
}

func showGroupCommand() *cobra.Command {
	c := existingGroupCommand("show", "Show the settings and usage of a group", withShares,
		func(c *cobra.Command, _ *client.Client, g tenant.Status) error {
			return output.Show(c, g, func(out *output.Printer) { printGroups(out, []tenant.Status{g}) })
		})
	c.Long = `Prints the group's row of "muster group list", and its waiting tasks.`
	c.Example = `  muster group show /shop`
	return c
}

func removeGroupCommand() *cobra.Command {
	c := existingGroupCommand("rm", "Remove the settings of a group, but not its services or jobs", "",
		func(c *cobra.Command, nodes *client.Client, g tenant.Status) error {
			if err := changeGroup(c, nodes, http.MethodDelete, g.ID, nil); err != nil {
				return err
			}
			return output.Result(c, g, "Removed the settings of group %s.", g.ID)
		})
	c.Long = `Removes the weight, quotas, pools and isolation that "muster group set" has stored.`
	c.Example = `  muster group rm /shop`
	return c
}
