package example

import (
	"errors"
	"fmt"
	"os"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/desired"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/users"
)

// Command returns the command `muster example`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "example", Short: "Start Kafka, Hadoop or Spark from the included definitions",
		Example: "  muster example apply kafka\n  muster example save kafka kafka && muster apply kafka",
	}
	c.AddCommand(listCommand(), showCommand(), saveCommand(), applyCommand())
	return c
}

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the examples and their images", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return output.Show(c, catalog, func(out *output.Printer) {
				var rows [][]string
				for _, e := range catalog {
					rows = append(rows, []string{e.Name, e.Image, e.Summary})
				}
				out.Table([]string{"NAME", "IMAGE", "DESCRIPTION"}, rows)
			})
		},
	}
	output.AddFlag(c)
	return c
}

// action is the body of a command whose first argument names an example.
type action func(c *cobra.Command, nodes *client.Client, v variant, args []string) error

// variantCommand returns a command with the flags --group and --image. It asks the cluster only for the default group.
func variantCommand(use, short string, args cobra.PositionalArgs, run action) *cobra.Command {
	var group, image string
	c := cli.Command(use, short, args, func(c *cobra.Command, nodes *client.Client, args []string) error {
		e, err := find(args[0])
		if err != nil {
			return err
		}
		if group == "" {
			var who users.Identity
			if err := nodes.GetJSON(c.Context(), users.WhoamiPath, &who); err != nil {
				return fmt.Errorf("find your group, or pass --group: %w", err)
			}
			group = who.Group
		}
		v, err := newVariant(e, group, image)
		if err != nil {
			return err
		}
		return run(c, nodes, v, args[1:])
	})
	c.ValidArgs = names()
	c.Flags().StringVar(&group, "group", "", "group of the services and jobs (default: your group, or "+sampleGroup+")")
	c.Flags().StringVar(&image, "image", "", "another version of the official image, or a copy of it")
	return c
}

func showCommand() *cobra.Command {
	show := func(c *cobra.Command, _ *client.Client, v variant, _ []string) error {
		files, err := v.files()
		if err != nil {
			return err
		}
		texts := map[string]string{}
		for _, f := range files {
			if texts[f.path] = string(f.data); !utf8.Valid(f.data) {
				texts[f.path] = fmt.Sprintf("(%d bytes of binary data)\n", len(f.data))
			}
		}
		return output.Show(c, texts, func(out *output.Printer) {
			for _, f := range files {
				if out.Err == nil {
					_, out.Err = fmt.Fprintf(out.W, "==> %s <==\n%s\n", f.path, texts[f.path])
				}
			}
		})
	}
	return variantCommand("show NAME", "Print the files of an example", cli.ExactlyOneArg("NAME"), show)
}

func saveCommand() *cobra.Command {
	save := func(c *cobra.Command, _ *client.Client, v variant, args []string) error {
		if err := v.save(args[0]); err != nil {
			return err
		}
		output.Notef(c, "Saved %s for the group %s. Edit the files, and deploy them with `muster apply`.", v.Name, v.group)
		return nil
	}
	return variantCommand("save NAME DIR", "Write an example to a new directory, for muster apply",
		cli.ExactArgs("NAME", "DIR"), save)
}

func applyCommand() *cobra.Command {
	apply := func(c *cobra.Command, nodes *client.Client, v variant, _ []string) (err error) {
		dir, err := os.MkdirTemp("", "muster-"+v.Name+"-")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		if err := v.save(dir); err != nil {
			return err
		}
		if err := desired.Create(c, nodes, dir); errors.Is(err, desired.ErrDiffers) {
			return fmt.Errorf("%w; to update it, use `muster example save` and `muster apply`", err)
		} else if err != nil {
			return err
		}
		output.Notef(c, "For a first result, run:")
		for _, command := range v.next {
			output.Notef(c, "  %s", v.adapt(command))
		}
		return nil
	}
	c := variantCommand("apply NAME", "Deploy an example, and wait until it is ready", cli.ExactlyOneArg("NAME"), apply)
	c.Long = "Creates the services, jobs and configs of an example. It changes nothing if one of them already exists\n" +
		"with another definition."
	return c
}
