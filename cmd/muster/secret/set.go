package secret

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/secretclient"
	"muster/node/client"
	"muster/node/secrets/catalog"
)

// changeFlags holds the flags of the commands that change an item.
type changeFlags struct {
	scope     catalog.Scope
	noRestart bool
}

func (f *changeFlags) addNoRestart(c *cobra.Command) {
	c.Flags().BoolVar(&f.noRestart, "no-restart", false, "let services keep their version until they are updated or restarted")
}

func (f *changeFlags) addScope(c *cobra.Command) {
	cli.AddSingleFlag(c, &f.scope.Group, "group",
		"allow the services and jobs in this group; / allows the whole cluster")
	c.Flags().StringVar(&f.scope.Role, "role", "", "allow the tasks of any framework in this resource role")
}

// send completes a request from the flags, sends it and prints the result.
func (f *changeFlags) send(c *cobra.Command, nodes *client.Client, kind catalog.Kind, name string, r catalog.SetRequest) error {
	home, err := cli.Home(c.Context(), nodes)
	if err != nil {
		return err
	}
	f.scope.Group = home.Absolute(f.scope.Group)

	r.NoRestart = f.noRestart
	if c.Flags().Changed("group") || c.Flags().Changed("role") {
		r.Scope = &f.scope
	}
	result, err := secretclient.Set(c.Context(), nodes, kind, name, r, cli.IsDryRun(c))
	if err != nil {
		return err
	}
	for _, warning := range result.Warnings {
		output.Notef(c, "muster: warning: %s", warning)
	}
	return output.Show(c, result, func(out *output.Printer) { printResult(out, result, cli.IsDryRun(c)) })
}

func printResult(out *output.Printer, r catalog.SetResult, dryRun bool) {
	switch {
	case r.Previous == 0:
		out.Line("%v: version %d (scope: %v)", r.Item, r.Current, r.Scope)
	case r.Changed():
		out.Line("%v: version %d => %d (scope: %v)", r.Item, r.Previous, r.Current, r.Scope)
	default:
		out.Line("%v: value unchanged at version %d (scope: %v)", r.Item, r.Current, r.Scope)
	}
	switch services := strings.Join(r.Restarts, ", "); {
	case services == "" && r.Previous != 0:
		out.Line("no service restarts")
	case services == "":
	case r.Deferred:
		out.Line("updated at their next deployment or restart: %s", services)
	case dryRun:
		out.Line("would restart: %s", services)
	default:
		out.Line("restarting: %s", services)
	}
	if len(r.Jobs) > 0 {
		out.Line("jobs that get it with their next task: %s", strings.Join(r.Jobs, ", "))
	}
	if dryRun {
		out.Line("dry run: nothing was changed")
	}
}

func setCommand(kind catalog.Kind) *cobra.Command {
	var flags changeFlags
	var file string
	args := func(c *cobra.Command, args []string) error {
		if len(args) > 1 { // do not quote the argument
			return errors.New("the value cannot be an argument, which other users and the shell's history would see: " +
				"use standard input or --from-file")
		}
		return cli.ExactlyOneArg("NAME")(c, args)
	}
	short := fmt.Sprintf("Create or change a %s, and restart the services that use it", kind)
	c := cli.Command("set NAME", short, args, func(c *cobra.Command, nodes *client.Client, args []string) error {
		if _, err := catalog.CleanName(args[0]); err != nil {
			return err
		}
		if c.Flags().Changed("from-file") && file == "" { // can come from an unset shell variable
			return errors.New("--from-file is empty")
		}
		content, err := secretclient.ReadInput(c, kind, file)
		if err != nil {
			return err
		}
		return flags.send(c, nodes, kind, args[0], catalog.SetRequest{Files: content})
	})
	from := "read the value from this file"
	if kind == catalog.Config {
		from += " or directory"
	}
	c.Long = fmt.Sprintf(`Stores a new version of a %s. The value comes from --from-file, or else from standard input. The
services that use it restart according to their upgrade strategy. Setting the same value again changes
nothing.

Without --group and --role, the %[1]s keeps its scope. A new one is for the group that NAME begins with.`, kind)
	c.Example = fmt.Sprintf(`  muster %s set /shop/app --from-file app.conf
  muster %[1]s set /shop/app --from-file app.conf --dry-run`, kind)
	c.Flags().StringVarP(&file, "from-file", "f", "", from)
	_ = c.MarkFlagFilename("from-file") // cannot fail: the flag is defined above
	cli.AddDryRunFlag(c)
	flags.addNoRestart(c)
	flags.addScope(c)
	return c
}

func scopeCommand(kind catalog.Kind) *cobra.Command {
	var flags changeFlags
	short := fmt.Sprintf("Change who may use a %s", kind)
	c := cli.Command("scope NAME", short, cli.ExactlyOneArg("NAME"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		return flags.send(c, nodes, kind, args[0], catalog.SetRequest{})
	})
	c.Long = "Changes the scope, and keeps the value. --group and --role can be combined."
	c.Example = fmt.Sprintf("  muster %s scope /shop/app --group /", kind)
	cli.AddDryRunFlag(c)
	flags.addScope(c)
	c.MarkFlagsOneRequired("group", "role")
	return c
}

func rollbackCommand(kind catalog.Kind) *cobra.Command {
	var flags changeFlags
	run := func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
		var version int
		if len(args) == 1 {
			version, err = previousVersion(c.Context(), nodes, kind, args[0])
		} else if version, err = strconv.Atoi(args[1]); err != nil || version < 1 {
			err = fmt.Errorf("VERSION: %q is not a positive number", args[1])
		}
		if err != nil {
			return err
		}
		return flags.send(c, nodes, kind, args[0], catalog.SetRequest{Version: version})
	}
	short := fmt.Sprintf("Make an earlier version of a %s current again", kind)
	c := cli.Command("rollback NAME [VERSION]", short, cobra.RangeArgs(1, 2), run)
	c.Long = `Without VERSION, it selects the previous one. The services that use it restart. The cluster keeps the
last five versions, and any others that a service or job uses.`
	c.Example = fmt.Sprintf(`  muster %s rollback /shop/app
  muster %[1]s rollback /shop/app 3 --no-restart`, kind)
	cli.AddDryRunFlag(c)
	flags.addNoRestart(c)
	return c
}

func previousVersion(ctx context.Context, nodes *client.Client, kind catalog.Kind, name string) (int, error) {
	path, err := secretclient.PathOf(kind, name)
	if err != nil {
		return 0, err
	}
	var status catalog.Status
	if err := nodes.GetJSON(ctx, path, &status); err != nil {
		return 0, err
	}
	for _, v := range slices.Backward(status.Versions) {
		if v.Number < status.Current {
			return v.Number, nil
		}
	}
	return 0, fmt.Errorf("%v has no earlier version to roll back to", status.Item)
}
