package tasks

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func explainCommand() *cobra.Command {
	var role, agent string
	c := cli.Command("explain FRAMEWORK", "Explain why a framework is not offered more resources", cli.ExactlyOneArg("FRAMEWORK"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			f, err := getFramework(c, nodes, args[0], false)
			if err != nil {
				return err
			}
			query := url.Values{"framework": {f.GetFrameworkInfo().GetId().GetValue()}}
			if c.Flags().Changed("role") {
				query.Set("role", role)
			}
			if agent != "" {
				t, err := resolve.Agent(c.Context(), nodes, agent)
				if err != nil {
					return err
				}
				query.Set("agent", t.ID)
			}
			return showExplanation(c, nodes, query)
		})
	c.Example = `  muster framework explain spark
  muster framework explain spark --role batch --node node2`
	c.Long = `Explains why a framework is not being offered more resources. For each of the framework's roles, it
shows the allocator's current decision about each agent.

FRAMEWORK is a framework ID, a unique ID prefix or suffix, or a unique name.`
	c.Flags().StringVar(&role, "role", "", "show only this role of the framework (default: all)")
	cli.AddConditionFlag(c, &agent, "node", "show only this node (default: all)")
	return c
}

// fetchExplanation returns an explanation and its JSON encoding.
func fetchExplanation(
	ctx context.Context, nodes *client.Client, query url.Values,
) (*protocol.Explanation, json.RawMessage, error) {
	var text json.RawMessage
	if err := nodes.GetJSON(ctx, "/muster/v1/explain?"+query.Encode(), &text); err != nil {
		return nil, nil, err
	}
	var e protocol.Explanation
	if err := mesos.UnmarshalJSON(text, &e); err != nil {
		return nil, nil, fmt.Errorf("failed to decode the explanation: %w", err)
	}
	return &e, text, nil
}

func showExplanation(c *cobra.Command, nodes *client.Client, query url.Values) error {
	e, text, err := fetchExplanation(c.Context(), nodes, query)
	if err != nil {
		return err
	}
	return output.Show(c, text, func(out *output.Printer) {
		f := e.GetFrameworks()[0]
		out.Line("%s (%s) is %s.", f.GetId(), f.GetName(), f.GetState())
		for _, r := range f.GetRequests() {
			out.Line("It requested %s.", requested(r))
		}
		for _, r := range e.GetRoles() {
			out.Line("")
			printRole(out, r)
		}
		if n := e.GetAwaitedAgents(); n > 0 {
			out.Line("\nAgents that have not re-registered since the leader changed: %d.", n)
		}
	})
}

func requested(r *mesos.Request) string {
	text := output.FormatResources(r.GetResources())
	if text == "-" {
		text = "anything"
	}
	if id := r.GetAgentId().GetValue(); id != "" {
		text += " on agent " + id
	}
	return text
}

// printRole prints the explanation for one role: the verdict, the reasons, and the frameworks that hold the other
// resources.
func printRole(p *output.Printer, r *protocol.Explanation_Role) {
	p.Line("Role %s: %s", r.GetRole(), r.GetVerdict())
	var rows [][]string
	for _, f := range r.GetFindings() {
		agents, ends := "all", ""
		if f.Agents != nil {
			agents = strconv.FormatUint(uint64(f.GetAgents()), 10)
		}
		if f.EndsSeconds != nil {
			ends = "in " + (time.Duration(f.GetEndsSeconds() * float64(time.Second))).Round(time.Second).String()
		}
		var examples []string
		for _, e := range f.GetExamples() {
			text := e.GetHostname()
			if left := output.FormatResources(e.GetAvailable()); left != "-" {
				text += " (" + left + ")"
			}
			examples = append(examples, text)
		}
		rows = append(rows, []string{agents, f.GetReason(), ends, f.GetDetail(), strings.Join(examples, ", ")})
	}
	if len(rows) > 0 {
		p.Line("")
		p.Table([]string{"AGENTS", "REASON", "EXPIRES", "DETAIL", "EXAMPLE"}, rows)
	}
	rows = nil
	for _, h := range r.GetHolders() {
		rows = append(rows, []string{h.GetName(), h.GetRole(), strconv.FormatUint(uint64(h.GetAgents()), 10), output.FormatResources(h.GetResources()), h.GetFrameworkId()})
	}
	if len(rows) > 0 {
		p.Line("")
		p.Table([]string{"HELD BY", "ROLE", "AGENTS", "RESOURCES", "FRAMEWORK"}, rows)
	}
}
