package cluster

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/monitoring/webhook"
)

// webhookCommand returns the command "cluster webhook".
func webhookCommand() *cobra.Command {
	c := &cobra.Command{Use: "webhook", Short: "Send the cluster's problems to a URL"}
	byName := func(use, short, method, suffix, done string) *cobra.Command {
		return cli.Command(use, short, cli.ExactlyOneArg("NAME"), func(c *cobra.Command, nodes *client.Client, args []string) error {
			if err := nodes.SendJSON(c.Context(), method, webhookPath(args[0])+suffix, nil, nil); err != nil {
				return err
			}
			return output.Result(c, struct{}{}, done, args[0])
		})
	}

	list := cli.QueryCommand("list", "List the webhooks and their errors", listWebhooks)
	list.Long = `If alerts do not arrive, look here for the error of a delivery, and then try
"muster cluster webhook test".`
	list.Example = `  muster cluster webhook list`

	remove := byName("rm NAME", "Remove a webhook", http.MethodDelete, "", "Removed webhook %s.")
	remove.Long = `To stop only some alerts, or only for a while, use "muster cluster silence add" instead.`
	remove.Example = `  muster cluster webhook rm ops`

	test := byName("test NAME", "Send a test message from the leader", http.MethodPost, "/test",
		"Webhook %s accepted a test message.")
	test.Long = `The command fails if the webhook does not accept the message.`
	test.Example = `  muster cluster webhook test ops`

	c.AddCommand(setWebhookCommand(), list, remove, test)
	return c
}

func webhookPath(name string) string { return webhook.Path + "/" + url.PathEscape(name) }

func setWebhookCommand() *cobra.Command {
	var h webhook.Hook
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if h.Name, h.URL = args[0], args[1]; h.URL == "-" {
			if _, err := fmt.Fscan(c.InOrStdin(), &h.URL); err != nil {
				return fmt.Errorf("read the URL from standard input: %w", err)
			}
		}
		return cli.Send(c, nodes, http.MethodPut, webhookPath(h.Name), h, func(out *output.Printer, saved webhook.Status) {
			out.Line("Saved webhook %s.", h.Name)
			out.Line("Its format is %s, and its delay is %s.", saved.Format, saved.Delay)
		})
	}
	c := cli.Command("set NAME URL", "Add or change a webhook", cli.ExactArgs("NAME", "URL"), run)
	c.Long = `The leader posts each problem of "muster status" to URL when it begins and when it is resolved, and
retries until the receiver accepts it. If URL is -, it is read from standard input. An existing webhook keeps
its delay, and its format unless the host changes.`
	c.Example = `  muster cluster webhook set ops https://hooks.slack.com/services/KEY
  muster cluster webhook set pager https://alerts.example.org/hook --severity critical --delay 5m`
	c.Flags().StringVar((*string)(&h.Severity), "severity", "warning", "least severity to send: critical, warning or info")
	c.Flags().StringVar((*string)(&h.Format), "format", "", webhook.FormatNames+" (default: inferred from URL)")
	c.Flags().StringVar(&h.Delay, "delay", "",
		"send only problems that last for this `DURATION` (default: 2m, unless the format is generic)")
	return c
}

func listWebhooks(c *cobra.Command, nodes *client.Client) error {
	return cli.Show(c, nodes, webhook.Path, func(out *output.Printer, list []webhook.Status) {
		var rows [][]string
		for _, s := range list {
			rows = append(rows, []string{s.Name, s.Host, string(s.Severity), string(s.Format), s.Delay, s.Error})
		}
		out.Table([]string{"NAME", "HOST", "SEVERITY", "FORMAT", "DELAY", "ERROR"}, rows)
	})
}
