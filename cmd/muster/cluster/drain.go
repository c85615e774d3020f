package cluster

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/config/setting"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// agentResult is the output of the commands that change an agent's state.
type agentResult struct {
	Agent    string `json:"agent_id"`
	Hostname string `json:"hostname,omitempty"`
	Node     string `json:"node,omitempty"`
	Address  string `json:"address,omitempty"` // an IP address of the agent's machine
	State    string `json:"state"`

	machine string
}

func newAgentResult(state string, t resolve.Target) agentResult {
	return agentResult{Agent: t.ID, Hostname: t.Hostname, Node: t.Node, Address: t.Address, State: state, machine: t.Machine()}
}

// showAgentResult prints the result of a command and the machine that the agent runs on. The machine lets the user
// notice if the argument matched the wrong node.
func showAgentResult(c *cobra.Command, s agentResult) error {
	return output.Result(c, s, "%s %s%s", s.Agent, s.State, withPrefix(": ", s.machine))
}

func withPrefix(mark, text string) string {
	if text == "" {
		return ""
	}
	return mark + text
}

// agentCommand returns a command that sends one operator call about one agent.
func agentCommand(use, short, state string, call func(*mesos.AgentID) *master.Call) *cobra.Command {
	return cli.Command(use+" NODE", short, cli.ExactlyOneArg("NODE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		t, err := resolve.Agent(c.Context(), nodes, args[0])
		if err != nil {
			return err
		}
		if err := changeAgent(c.Context(), nodes, call(t.AgentID())); err != nil {
			return err
		}
		return showAgentResult(c, newAgentResult(state, t))
	})
}

// changeAgent drains, deactivates or reactivates an agent. It repeats the call if its outcome is unknown, because
// draining the leader changes the leader, during the same command or the next one.
func changeAgent(ctx context.Context, nodes *client.Client, call *master.Call) error {
	mayHaveSucceeded := false
	return cli.Retry(ctx, 5*time.Second, func() (bool, error) {
		_, err := nodes.Master(ctx, call)
		if err == nil || mayHaveSucceeded && strings.Contains(err.Error(), "is not deactivated") {
			return false, nil
		}
		mayHaveSucceeded = mayHaveSucceeded || !client.Untaken(err)
		return cli.IsOutage(err), err
	})
}

func deactivateCommand() *cobra.Command {
	c := agentCommand("deactivate", "Stop offering a node's resources; its tasks keep running", "deactivated", func(id *mesos.AgentID) *master.Call {
		return &master.Call{Type: master.Call_DEACTIVATE_AGENT.Enum(), DeactivateAgent: &master.Call_DeactivateAgent{AgentId: id}}
	})
	c.Long = `No new task starts on the node until you run "muster node reactivate". To also move its tasks away,
use "muster node drain".`
	c.Example = `  muster node deactivate node2`
	return c
}

func reactivateCommand() *cobra.Command {
	c := agentCommand("reactivate", "Resume offering the resources of a deactivated or drained node", "active", func(id *mesos.AgentID) *master.Call {
		return &master.Call{Type: master.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &master.Call_ReactivateAgent{AgentId: id}}
	})
	c.Long = `Undoes "muster node deactivate" or "muster node drain", so that new tasks can start on the node.`
	c.Example = `  muster node reactivate node2`
	return c
}

func goneCommand() *cobra.Command {
	const short = "Permanently mark a node's agent and its tasks as gone"
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		t, err := agentToMarkGone(c.Context(), nodes, args[0])
		if err != nil {
			return err
		}
		warnAboutVolumes(c, nodes, t, true)
		err = cli.Approve(c, func() ([]string, error) {
			return []string{goneEffect(c, nodes, t)}, nil
		})
		if err != nil {
			return err
		}

		if err := markGone(c, nodes, t); err != nil {
			return err
		}
		return showAgentResult(c, newAgentResult("gone", t))
	}
	c := cli.Command("gone NODE", short, cli.ExactlyOneArg("NODE"), run)
	c.Long = `Declares that the node's tasks no longer run, so that the cluster stops waiting for them. Its
persistent volumes count as lost. The node remains a member until "muster node rm".

Switch the machine off first: a task that still runs there could write to the same data as its
replacement. If a new machine takes its place, run "muster node replace" first.`
	c.Example = `  muster node gone node2`
	return cli.MarkDestructive(c)
}

func markGone(c *cobra.Command, nodes *client.Client, t resolve.Target) error {
	_, err := nodes.Master(c.Context(), &master.Call{
		Type: master.Call_MARK_AGENT_GONE.Enum(), MarkAgentGone: &master.Call_MarkAgentGone{AgentId: t.AgentID()},
	})
	return err
}

func drainCommand() *cobra.Command {
	var grace, deadline time.Duration
	var gone, moveVolumes bool
	c := cli.Command("drain NODE", "Move services off a node, stop its other tasks, and stop scheduling on it", cli.ExactlyOneArg("NODE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		t, err := resolve.Agent(c.Context(), nodes, args[0])
		if err != nil {
			return err
		}
		call := &master.Call_DrainAgent{AgentId: &mesos.AgentID{Value: new(t.ID)}, MarkGone: new(gone)}
		if c.Flags().Changed("max-grace") {
			call.MaxGracePeriod = durationpb.New(grace)
		}
		if c.Flags().Changed("deadline") {
			call.Deadline = durationpb.New(deadline)
		}
		if err := approveDrain(c, nodes, t, moveVolumes, gone); err != nil {
			return err
		}
		if moveVolumes {
			if err := moveVolumesOff(c, nodes, t); err != nil {
				return err
			}
			warnAboutVolumes(c, nodes, t, gone) // about those that remain
		}
		if err := requestDrain(c, nodes, call); err != nil {
			return err
		}
		if !cli.Waits(c) {
			return showAgentResult(c, newAgentResult("draining", t))
		}
		s, err := waitDrained(c, nodes, t, gone)
		if err != nil {
			return err
		}
		return showAgentResult(c, s)
	})
	c.Flags().Var((*setting.DurationFlag)(&grace), "max-grace", "maximum kill grace period (default: each task's own grace period)")
	c.Example = `  muster node drain node2 --wait
  muster node drain node2 --deadline 30m`
	c.Long = `Drains a node. Services first start replacements on other nodes, and maintain their minimumHealthCapacity.
Job runs are allowed to finish. Tasks of other frameworks are killed immediately. Any remaining tasks are killed at the deadline.
An instance with persistent volumes is down until the node is reactivated, unless --move-volumes moves it first.`
	c.Flags().Var((*setting.DurationFlag)(&deadline), "deadline",
		"how long services and jobs may keep running on the node (default: 10m, or --max-grace if shorter)")
	c.Flags().BoolVar(&gone, "mark-gone", false, "permanently mark the agent as gone once it is drained")
	c.Flags().BoolVar(&moveVolumes, "move-volumes", false,
		"first move volumes to other nodes, with their services and jobs")
	return cli.MarkDestructive(cli.AddWaitFlag(c, false))
}

func approveDrain(c *cobra.Command, nodes *client.Client, t resolve.Target, moveVolumes, gone bool) error {
	if !moveVolumes {
		warnAboutVolumes(c, nodes, t, gone)
	}
	warnAboutStranded(c, nodes, t)
	return cli.Approve(c, func() (effects []string, _ error) {
		if moveVolumes {
			effects = append(effects, "move the volumes of "+nodeLabel(t)+" to other nodes")
		}
		effects = append(effects, drainEffects(c, nodes, t)...)
		if gone {
			effects = append(effects, "then permanently mark its agent as gone")
		}
		return effects, nil
	})
}

func requestDrain(c *cobra.Command, nodes *client.Client, call *master.Call_DrainAgent) error {
	return changeAgent(c.Context(), nodes, &master.Call{Type: master.Call_DRAIN_AGENT.Enum(), DrainAgent: call})
}

// waitDrained prints progress until the agent is drained or gone.
func waitDrained(c *cobra.Command, nodes *client.Client, t resolve.Target, gone bool) (s agentResult, err error) {
	last := ""
	hints := drainHints{node: t, next: time.Now().Add(drainHintAfter)}
	err = cli.Await(c.Context(), func() (done bool, err error) {
		if s, err = drainState(c.Context(), nodes, t, gone); err != nil || s.State == "drained" || s.State == "gone" {
			return true, err
		}
		var tasks struct{ Matched int }
		err = nodes.GetJSON(c.Context(), "/muster/v1/browse/tasks?limit=1&agent="+url.QueryEscape(t.ID), &tasks)
		if text := fmt.Sprintf("%s, %s left", s.State, output.Count(tasks.Matched, "task")); text != last && err == nil {
			output.Notef(c, "%s %s%s", t.ID, text, withPrefix(": ", t.Machine()))
			last = text
		}
		hints.print(c, nodes)
		return false, err
	})
	return s, err
}

// drainState reads the drain state of one agent.
func drainState(ctx context.Context, nodes *client.Client, t resolve.Target, gone bool) (agentResult, error) {
	var found struct {
		Registered []struct {
			Drain *struct{ State string } `json:"drain_info"`
		} `json:"slaves"`
		Recovered []struct{} `json:"recovered_slaves"`
	}
	s := newAgentResult(resolve.Unreachable, t)
	switch err := nodes.GetJSON(ctx, "/slaves?slave_id="+url.QueryEscape(t.ID), &found); {
	case err != nil:
		return s, err
	case len(found.Registered) > 0 && found.Registered[0].Drain == nil:
		return s, fmt.Errorf("agent %s is no longer draining: it was reactivated", t.ID)
	case len(found.Registered) > 0:
		s.State = strings.ToLower(found.Registered[0].Drain.State)
	case len(found.Recovered) > 0:
		s.State = resolve.Awaited
	case gone && t.Hostname != "": // the agent was registered earlier and has since been removed
		s.State = "gone"
	}
	return s, nil
}
