package user

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
	"muster/offers/acl"
)

// Commands returns the package's top-level commands.
func Commands() []*cobra.Command {
	c := &cobra.Command{Use: "user", Short: "Manage users and their API tokens"}
	c.AddCommand(addCommand(), listCommand(), setCommand(), removeCommand(), tokenCommand(), credentialsCommand(),
		ssoCommand(), whoamiCommand())
	return []*cobra.Command{c, groupCommand(), loginCommand(), contextCommand()}
}

var errEmptyGroup = errors.New("--group is empty: name a group such as /shop, or omit the flag")

func userPath(name string) string { return users.Path + "/" + url.PathEscape(name) }

func addGrantFlags(c *cobra.Command, g *acl.Grant) {
	c.Flags().StringVar((*string)(&g.Role), "role", "", "admin, deployer or viewer")
	cli.AddSingleFlag(c, &g.Group, "group", "limit a deployer or viewer to this service group, such as /shop")
	roles := cobra.FixedCompletions([]string{"admin", "deployer", "viewer"}, cobra.ShellCompDirectiveNoFileComp)
	_ = c.RegisterFlagCompletionFunc("role", roles) // cannot fail: the flag is defined above
}

// canonicalGroup converts "shop" and "/shop/" to "/shop", and the root group to no limit.
func canonicalGroup(group string) string {
	return strings.TrimSuffix("/"+strings.Trim(group, "/"), "/")
}

func addCommand() *cobra.Command {
	var r users.AddRequest
	c := cli.Command("add NAME --role ROLE", "Add a user and print its first token", cli.ExactlyOneArg("NAME"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			switch {
			case r.Role == "":
				return errors.New("--role is required: admin, deployer or viewer")
			case c.Flags().Changed("group") && r.Group == "":
				return errEmptyGroup
			}
			r.Name, r.Group = args[0], canonicalGroup(r.Group)
			if err := approveIsolation(c, nodes, r.Grant); err != nil {
				return err
			}
			var issued users.IssuedToken
			if err := nodes.SendJSON(c.Context(), http.MethodPost, users.Path, r, &issued); err != nil {
				return err
			}
			if issued.First {
				output.Notef(c, "All nodes now require credentials. On a node, root can still use muster without a token.")
			}
			return showIssued(c, nodes, issued, fmt.Sprintf("Added user %s (%s).", r.Name, r.Grant))
		})
	c.Long = `Adds a user and prints its first API token.

An admin may do everything. A deployer may run services, jobs and frameworks. A viewer may only read.
With --group, a deployer or viewer sees only the services and jobs in that group, and a deployer
cannot give them access to the nodes. A group's first deployer isolates it from other groups. The
command first lists the services that this closes.

The first user makes all nodes require credentials, without a restart. Root on a node keeps its access.`
	c.Example = `  muster user add alice --role admin
  muster user add shop-ci --role deployer --group /shop --ttl 90d`
	addGrantFlags(c, &r.Grant)
	addTokenFlags(c, &r.TokenRequest)
	c.Flags().BoolVar(&r.Force, "force", false, "add the first user even if that locks out running frameworks")
	return cli.MarkDestructive(c)
}

func listUsers(c *cobra.Command, nodes *client.Client) (list []users.User, err error) {
	err = nodes.GetJSON(c.Context(), users.Path, &list)
	return list, err
}

func findUser(list []users.User, name string) (users.User, error) {
	at := slices.IndexFunc(list, func(u users.User) bool { return u.Name == name })
	if at < 0 {
		return users.User{}, unknownUser(name)
	}
	return list[at], nil
}

func unknownUser(name string) error {
	return fmt.Errorf("user %q does not exist: see `muster user list`", name)
}

func listCommand() *cobra.Command {
	c := cli.Command("list", "List the users", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		list, err := listUsers(c, nodes)
		if err != nil {
			return err
		}
		return output.Show(c, list, func(out *output.Printer) {
			var rows [][]string
			for _, u := range list {
				rows = append(rows, []string{
					u.Name, string(u.Role), cmp.Or(u.Group, "-"), strconv.Itoa(len(u.Tokens)), output.Since(u.Created) + " ago",
				})
			}
			out.Table([]string{"USER", "ROLE", "GROUP", "TOKENS", "CREATED"}, rows)
			if len(rows) == 0 {
				out.Line("\nThe cluster has no users. To add one, run:  muster user add NAME --role admin")
			}
		})
	})
	c.Long = `Shows the role and group of each user, and the number of its tokens.`
	c.Example = `  muster user list`
	return c
}

func setCommand() *cobra.Command {
	var want acl.Grant
	c := cli.Command("set NAME", "Change a user's role or group", cli.ExactlyOneArg("NAME"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if want == (acl.Grant{}) {
				return errors.New("nothing to change: pass --role or --group (--group / removes the limit)")
			}
			list, err := listUsers(c, nodes)
			if err != nil {
				return err
			}
			u, err := findUser(list, args[0])
			if err != nil {
				return err
			}
			g := acl.Grant{Role: cmp.Or(want.Role, u.Role), Group: canonicalGroup(cmp.Or(want.Group, u.Group))}
			if want.Role == acl.Admin && want.Group == "" {
				g.Group = ""
			}
			if err := approveIsolation(c, nodes, g); err != nil {
				return err
			}
			var result struct {
				acl.Grant
				users.Review
			}
			if err := nodes.SendJSON(c.Context(), http.MethodPut, userPath(u.Name), g, &result); err != nil {
				return err
			}
			return output.Show(c, result, func(out *output.Printer) {
				out.Line("User %s is now %s.", u.Name, g)
				printReview(c, out, result.Review)
			})
		})
	c.Long = `The change applies to the user's existing tokens. A user who becomes an admin is no longer limited
to a group.`
	c.Example = `  muster user set bob --role viewer
  muster user set bob --group /      # no longer limited to a group`
	addGrantFlags(c, &want)
	return cli.MarkDestructive(c)
}

// removal is the result of removing a user, a rule or a provider.
type removal struct {
	Removed string `json:"removed"`
	users.Review
}

func removeCommand() *cobra.Command {
	var force bool
	c := cli.Command("rm NAME", "Remove a user and revoke its tokens", cli.ExactlyOneArg("NAME"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			path := userPath(args[0])
			if force {
				path += "?force=true"
			}
			result := removal{Removed: args[0]}
			if err := nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, &result.Review); err != nil {
				return err
			}
			return output.Show(c, result, func(out *output.Printer) {
				out.Line("Removed user %s and its tokens. Its services, jobs and tasks keep running.",
					users.PersonOf(args[0]))
				printReview(c, out, result.Review)
			})
		})
	c.Aliases = []string{"remove"}
	c.Long = `The user's services, jobs and tasks keep running. The command lists the credentials that the user
has issued and that are still valid, so that you can review them.`
	c.Example = `  muster user rm bob`
	c.Flags().BoolVar(&force, "force", false, "remove the last user, after which nodes no longer require credentials")
	return c
}

func whoamiCommand() *cobra.Command {
	c := cli.QueryCommand("whoami", "Show your user name and role", func(c *cobra.Command, nodes *client.Client) error {
		var who users.Identity
		if err := nodes.GetJSON(c.Context(), users.WhoamiPath, &who); err != nil {
			return err
		}
		return output.Result(c, who, "%s at %s", describe(who), nodes.Address())
	})
	c.Long = `Also prints the address of the node. Use it to check which context and token your commands use.`
	c.Example = `  muster user whoami
  muster user whoami --context prod`
	return c
}

func describe(who users.Identity) string {
	switch {
	case !who.Authenticated:
		return "anonymous (the node requires no credentials)"
	case who.Role == "":
		return who.Name + " (no role; the ACLs apply)"
	}
	return fmt.Sprintf("%s (%s)", who.Name, who.Grant)
}
