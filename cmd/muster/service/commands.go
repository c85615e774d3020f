package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services/marathon"
)

// Commands returns the "service" command with its subcommands.
func Commands() []*cobra.Command {
	c := &cobra.Command{
		Use: "service", Short: "Run and manage long-running services",
		Example: `  muster service run web.yaml
  muster service scale web 5
  muster service logs --follow web`,
		Long: `A service is a command or container image that the cluster keeps running with a given number of
instances. The cluster places the instances on nodes, checks their health, replaces failed ones, and
rolls out changes.

A service is defined in a JSON or YAML file that has the fields of a Marathon app.`,
	}
	c.AddCommand(runCommand(), planCommand(), listCommand(), showCommand(), scaleCommand(), restartCommand(), rollbackCommand(), versionsCommand(), stopCommand(),
		resizeCommand(), promoteCommand(), pauseCommand(), resumeCommand(),
		rebalanceCommand(), volumesCommand(), attachCommand(), moveCommand(), wipeCommand())
	return []*cobra.Command{c}
}

// formatAPIError replaces the JSON body of an API error with its message and the invalid fields.
func formatAPIError(err error) error {
	status, ok := errors.AsType[*client.StatusError](err)
	if !ok {
		return err
	}
	var printed struct {
		Message string
		Details json.RawMessage
	}
	if json.Unmarshal([]byte(status.Text), &printed) != nil || printed.Message == "" {
		return err
	}
	text := printed.Message
	var fields app.Errors
	if json.Unmarshal(printed.Details, &fields) == nil {
		for _, f := range fields {
			text += fmt.Sprintf("\n  %s: %s", f.Path, strings.Join(f.Errors, "; "))
		}
	} else if len(printed.Details) > 0 {
		text += ": " + strings.Trim(string(printed.Details), `"`)
	}
	return &client.StatusError{Code: status.Code, Text: text}
}

// command is cli.Command with errors formatted by formatAPIError.
func command(use, short string, args cobra.PositionalArgs, do func(c *cobra.Command, nodes *client.Client, args []string) error) *cobra.Command {
	return cli.Command(use, short, args, func(c *cobra.Command, nodes *client.Client, args []string) error {
		return formatAPIError(do(c, nodes, args))
	})
}

// appPath returns the API path of a service. "shop/web" and "/shop/web" are equivalent.
func appPath(id string) string {
	return (&url.URL{Path: "/v2/apps" + app.Path(id, "/")}).String()
}

// withPods is a query string that makes the API list pods as if they were apps, each with its pod definition attached.
const withPods = "?pods=true"

func getApp(c *cobra.Command, nodes *client.Client, id string) (*marathon.App, error) {
	var answer struct{ App *marathon.App }
	err := nodes.GetJSON(c.Context(), appPath(id)+withPods+"&embed=assessment", &answer)
	return answer.App, err
}

func scaleCommand() *cobra.Command {
	return withWaitFlag(command("scale SERVICE N", "Change the number of instances of a service", cli.ExactArgs("SERVICE", "N"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		n, err := strconv.Atoi(args[1])
		if err != nil || n < 0 {
			return fmt.Errorf("invalid number of instances %q: must be an integer of 0 or more", args[1])
		}
		if _, err := getApp(c, nodes, args[0]); err != nil {
			return err
		}
		return updateService(c, nodes, args[0], map[string]int{"instances": n})
	}))
}

// withWaitFlag adds --wait to a command that changes services.
func withWaitFlag(c *cobra.Command) *cobra.Command { return cli.AddWaitFlag(c, true) }

// deployed is the API's response to a change.
type deployed struct {
	DeploymentID string `json:"deploymentId"`
	Version      string `json:"version"`

	deleted []string // if set, wait only until these services are deleted
	ignored []string // do not wait for these services
	only    string   // if set, the command has changed only this service
}

func (d deployed) printDetached(out *output.Printer) {
	out.Line("deployment %s started: see `muster service list` for its progress", d.DeploymentID)
}

// change submits a change to a service, overriding any deployment in progress. It waits for the new deployment to
// finish, unless --wait is false.
func change(c *cobra.Command, nodes *client.Client, method, path string, body any, more ...url.Values) error {
	return changeRequest{method: method, path: path, body: body}.run(c, nodes, more...)
}

// updateService is like change for some fields of one service.
func updateService(c *cobra.Command, nodes *client.Client, id string, fields any) error {
	return changeRequest{method: http.MethodPut, path: appPath(id), body: fields, only: app.Path(id, "/")}.run(c, nodes)
}

// changeRequest is a request that starts or continues a deployment.
type changeRequest struct {
	method, path string
	body         any
	only         string // as in deployed
}

func (r changeRequest) run(c *cobra.Command, nodes *client.Client, more ...url.Values) error {
	return r.submit(c, nodes, !cli.Waits(c), more...)
}

func (r changeRequest) submit(c *cobra.Command, nodes *client.Client, detach bool, more ...url.Values) error {
	query := url.Values{"force": {"true"}, "pods": {"true"}, "partialUpdate": {strconv.FormatBool(!isFullDefinition(r.body))}}
	for _, q := range more {
		maps.Copy(query, q)
	}
	d := deployed{only: r.only}
	if err := nodes.SendJSON(c.Context(), r.method, r.path+"?"+query.Encode(), r.body, &d); err != nil {
		return err
	}
	if !detach {
		if err := follow(c, nodes, d); err != nil {
			return err
		}
		if list, ok := r.body.([]any); ok {
			warnAboutUnmatched(c, nodes, list)
		}
	}
	return output.Show(c, d, func(out *output.Printer) {
		if detach {
			d.printDetached(out)
		}
	})
}

// isFullDefinition reports whether body holds complete definitions rather than a partial update.
func isFullDefinition(body any) bool { _, list := body.([]any); return list }
