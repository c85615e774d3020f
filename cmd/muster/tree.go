package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/proxy"
)

// helpGroups lists the top-level commands that `muster --help` shows. Prefer a new subcommand to a new entry.
var helpGroups = []struct{ title, commands string }{
	{"Run workloads:", "compose framework job kubernetes run service task"},
	{"Store data:", "config image secret volume"},
	{"Operate a cluster:", "cluster doctor network node role status"},
	{"Keep definitions in Git:", "apply diff export"},
	{"Manage access:", "context group login user"},
	{"Set up nodes:", "daemon dev init join token upgrade"},
}

// spellings maps the path under which a package defines a command to its recommended path. Both run the same code,
// but help and completion show only the recommended one. Subcommands follow their parent, unless they have an entry.
var spellings = []struct{ older, recommended string }{
	{"agents", "node agents"},
	{"attach", "task attach"},
	{"audit", "cluster audit"},
	{"ca", "cluster ca"},
	{"deactivate", "node deactivate"},
	{"drain", "node drain"},
	{"events", "cluster events"},
	{"exec", "task exec"},
	{"explain", "framework explain"},
	{"frameworks", "framework list"},
	{"frameworks show", "framework show"},
	{"frameworks teardown", "framework rm"},
	{"gone", "node gone"},
	{"images", "image cached"},
	{"images prune", "image prune"},
	{"job remove", "job rm"},
	{"kubernetes delete", "kubernetes rm"},
	{"kubernetes status", "kubernetes show"},
	{"leave", "node leave"},
	{"logs", "task logs"},
	{"maintenance", "node maintenance"},
	{"migrate", "node migrate"},
	{"node remove", "node rm"},
	{"nodes", "node status"},
	{"offers", "framework offers"},
	{"oversubscription", "node oversubscription"},
	{"port-forward", "task port-forward"},
	{"purge", "node purge"},
	{"quorum", "cluster quorum"},
	{"quota", "role quota"},
	{"quota remove", "role quota rm"},
	{"reactivate", "node reactivate"},
	{"recover", "cluster recover"},
	{"recovery", "cluster recovery"},
	{"replay", "cluster replay"},
	{"reserve", "role reserve"},
	{"resources", "node resources"},
	{"roles", "role list"},
	{"secure", "cluster secure"},
	{"service stop", "service rm"},
	{"simulate", "cluster simulate"},
	{"snapshot", "cluster snapshot"},
	{"stop", "task stop"},
	{"tasks", "task list"},
	{"token revoke", "token rm"},
	{"top", "cluster top"},
	{"unreserve", "role unreserve"},
	{"usage", "task usage"},
	{"user token revoke", "user token rm"},
	{"volume csi delete", "volume csi rm"},
	{"weight", "role weight"},
	{"whoami", "user whoami"},
}

// arrangeCommands adds the recommended spellings to root, hides the older ones, and groups the top-level commands.
func arrangeCommands(root *cobra.Command) {
	root.AddCommand(
		&cobra.Command{Use: "cluster", Short: "Inspect, back up and recover the cluster"},
		&cobra.Command{Use: "framework", Short: "Connect, inspect and remove Mesos frameworks"},
		&cobra.Command{Use: "role", Short: "Share resources with quotas, weights and reservations"},
		&cobra.Command{Use: "task", Short: "List and stop tasks, read their logs and run commands in them"},
	)
	findCommand(root, []string{"framework"}).AddCommand(proxy.Command())
	for _, s := range spellings {
		findCommand(root, strings.Fields(s.older)).Hidden = true
	}
	for _, s := range spellings {
		older, path := findCommand(root, strings.Fields(s.older)), strings.Fields(s.recommended)
		last := len(path) - 1
		findCommand(root, path[:last]).AddCommand(copyCommand(older, path[last]))
	}
	for _, group := range helpGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range root.Commands() {
			if slices.Contains(strings.Fields(group.commands), c.Name()) {
				c.GroupID = group.title
			}
		}
	}
}

// findCommand returns the command at a path of names or aliases below c, or nil.
func findCommand(c *cobra.Command, path []string) *cobra.Command {
	if len(path) == 0 {
		return c
	}
	for _, sub := range c.Commands() {
		if sub.Name() == path[0] || sub.HasAlias(path[0]) {
			return findCommand(sub, path[1:])
		}
	}
	return nil
}

// copyCommand returns a visible copy of c and its visible subcommands, because a command can have only one parent.
// The copy shares the flags and functions of c.
func copyCommand(c *cobra.Command, name string) *cobra.Command {
	clone := *c
	clone.ResetCommands()
	clone.Use, clone.Hidden, clone.Aliases = name+strings.TrimPrefix(c.Use, c.Name()), false, nil
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			clone.AddCommand(copyCommand(sub, sub.Name()))
		}
	}
	return &clone
}
