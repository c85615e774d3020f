package service

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
)

func runCommand() *cobra.Command {
	var inTurn bool
	c := withWaitFlag(cli.ServiceCommand("run FILE…", "Create or update services from files and wait until they are ready", cli.AtLeastOneArg("FILE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		home, err := cli.Home(c.Context(), nodes)
		if err != nil {
			return err
		}
		list, err := readDefinitions(c, args, home)
		if deffile.HasUnknownFields(err) {
			cli.OmitUnknownFieldWarnings(c.Context())
			return withRejection(c, nodes, list, err)
		}
		if err != nil {
			return err
		}
		limit, err := c.Flags().GetDuration("undo-after")
		if err != nil {
			return err
		}
		if err := deffile.Check(c.Context(), nodes, list...); err != nil {
			return err
		}
		if err := checkDeletions(c, nodes, home, list); err != nil {
			return err
		}
		if cli.IsDryRun(c) {
			return showPlan(c, nodes, list)
		}
		if err := confirmStops(c, nodes, list); err != nil {
			return err
		}
		serviceclient.NoteEmptyStarts(c, nodes, list)
		undo := url.Values{"undoAfterSeconds": {fmt.Sprint(limit.Seconds())}}
		if !inTurn {
			return runRequest(list).Run(c, nodes, undo)
		}
		for _, one := range list {
			// A group may omit a service that an earlier turn has created.
			if err := checkDeletions(c, nodes, home, []any{one}); err != nil {
				return err
			}
			if err := runRequest([]any{one}).Run(c, nodes, undo); err != nil {
				return err
			}
		}
		return nil
	}))
	deffile.AddFlags(c)
	cli.AddYesFlag(c)
	cli.AddDryRunFlag(c)
	addAssumeFlags(c)
	c.Flags().BoolVar(&inTurn, "in-turn", false, "deploy the services one at a time in file order, waiting for each to become ready")
	cli.RequireWait(c, "in-turn")
	c.Flags().Bool("prune", false, "delete the members of a group that its file does not list")
	c.Flags().Duration("undo-after", 0, "roll back if the deployment has not finished within this time, such as 5m (default: never)")
	c.Long = `Creates or updates the services that the files define. A service is deployed only if its definition has
changed, or if another image was pushed under its tag.

A file contains one service, pod or group, or a list of them, in JSON or YAML. Use - to read standard input.
Unknown fields are rejected unless --allow-unknown-fields is given.
To publish a service on the ingress nodes, with TLS, add: expose: [{host: shop.example.org, port: 8080}]`
	c.Example = `  muster service run web.yaml
  muster service run --in-turn brokers.yaml
  muster service run - <<< '{"id": "web", "cmd": "python3 -m http.server $PORT", "instances": 3}'`
	return cli.MarkDestructive(c)
}

// runRequest returns the request that deploys definitions. For a single service, it waits for no other.
func runRequest(definitions []any) serviceclient.Change {
	r := serviceclient.Change{Method: http.MethodPut, Path: "/v2/apps", Body: definitions}
	if len(definitions) == 1 {
		fields, _ := definitions[0].(map[string]any)
		if id, ok := fields["id"].(string); ok && fields["apps"] == nil && fields["groups"] == nil && fields["pods"] == nil {
			r.Only = definition.Path(id, "/")
		}
	}
	return r
}

var schema = document.SchemaOf(definition.ExpectsString, definition.UnknownFields)

// readDefinitions returns the apps, pods and groups in files.
func readDefinitions(c *cobra.Command, files []string, home definition.Home) ([]any, error) {
	defs, err := deffile.Read(c, files, schema)
	var list []any
	for _, def := range defs {
		home.ExpandService(def.Fields)
		list = append(list, def.Fields)
	}
	return list, err
}
