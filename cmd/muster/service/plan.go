package service

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// plan is the API's response to a dry run.
type plan struct {
	Steps   []marathon.Step
	Changes []marathon.DefinitionChange
}

const planPath = "/v2/apps?dryRun=true&force=true&partialUpdate=false&embed=changes"

// confirmStops calls preview.ConfirmChanges if there are global services among the definitions.
func confirmStops(c *cobra.Command, nodes *client.Client, definitions []any) error {
	if !serviceclient.HasGlobal(definitions) {
		return nil
	}
	var p plan
	if err := nodes.SendJSON(c.Context(), http.MethodPut, planPath, definitions, &p); err != nil {
		return err
	}
	return preview.ConfirmChanges(c, p.Changes)
}

// withRejection adds to the error of a file the reasons why the cluster would reject its definitions, if there are any.
func withRejection(c *cobra.Command, nodes *client.Client, definitions []any, fileErr error) error {
	err := nodes.SendJSON(c.Context(), http.MethodPut, planPath, definitions, nil)
	if !cli.HasStatus(err, http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusForbidden) {
		return fileErr
	}
	return fmt.Errorf("%w\n%v", fileErr, cli.DescribeError(cli.FormatAPIError(err), nodes))
}

// showPlan prints what deploying the definitions would change.
func showPlan(c *cobra.Command, nodes *client.Client, definitions []any) error {
	home, err := cli.Home(c.Context(), nodes)
	if err != nil {
		return err
	}
	assumed, err := assumeParameters(c, home)
	if err != nil {
		return err
	}

	var p plan
	if err := nodes.SendJSON(c.Context(), http.MethodPut, planPath+assumed, definitions, &p); err != nil {
		return err
	}
	if err := output.Show(c, p, func(out *output.Printer) { printPlan(out, p) }); err != nil {
		return err
	}
	return preview.CheckObstacles(c, p.Changes)
}

func printPlan(out *output.Printer, p plan) {
	if preview.PrintChanges(out, p.Changes); len(p.Changes) > 0 {
		out.Line("")
	}
	if len(p.Steps) == 0 {
		out.Line("no instances need to be started or stopped")
	}
	for n, step := range p.Steps {
		for _, a := range step.Actions {
			action := strings.TrimSuffix(strings.TrimSuffix(a.Action, "Application"), "Pod")
			suffix := ""
			if a.Canary {
				suffix = ", canaries first"
			}
			out.Line("%d. %s %s%s", n+1, strings.ToLower(action), a.App+a.Pod, suffix)
		}
	}
}
