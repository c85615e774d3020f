package resolve

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/node/client"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

// API returns a client of the API of the agent that has an ID, by way of the node that is
// asked. An agent whose version cannot be asked so is asked at its address.
func API(c *cobra.Command, nodes *client.Client, id string) (*client.Client, error) {
	for deadline := time.Now().Add(spreading); ; {
		agent, err := reach(c, nodes, id)
		if err != nil || agent != nil {
			return agent, err
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("cannot reach agent %s: it is not registered, and no known node runs it", id)
		}
		select {
		case <-time.After(lookAgain):
		case <-c.Context().Done():
			return nil, context.Cause(c.Context())
		}
	}
}

// reach is one attempt; nil: nobody is known yet that has the ID.
func reach(c *cobra.Command, nodes *client.Client, id string) (*client.Client, error) {
	view, err := Nodes(c.Context(), nodes)
	if err != nil {
		return nil, err
	}
	for _, n := range view.Nodes {
		if n.AgentID != id {
			continue
		}
		through := nodes.AgentOf(string(n.Peer))
		if err := Answers(c.Context(), through); err == nil || !lacks(err) {
			return through, err
		}
	}
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	for _, a := range r.GetGetAgents().GetAgents() {
		if a.GetAgentInfo().GetId().GetValue() != id {
			continue
		}
		itself, err := nodes.At(ask.AgentAddress(a.GetPid()))
		if err != nil {
			return nil, err
		}
		// Its address may be another's, seen from here: 127.0.0.1 is everybody's.
		if r, err := itself.Agent(c.Context(), &agent.Call{Type: agent.Call_GET_AGENT.Enum()}); err == nil && r.GetGetAgent().GetAgentInfo().GetId().GetValue() == id {
			return itself, nil
		}
	}
	return nil, nil
}

// Answers returns why an agent does not answer.
func Answers(ctx context.Context, agent *client.Client) error {
	ctx, cancel := context.WithTimeoutCause(ctx, spreading, errors.New("timed out waiting for the agent to respond"))
	defer cancel()
	body, err := agent.Download(ctx, "/health")
	if err != nil {
		return err
	}
	return body.Close()
}

// lacks reports whether an error says that the node asked, or the agent's, is of a version that
// does not carry what is for agents.
func lacks(err error) bool {
	status, ok := errors.AsType[*client.StatusError](err)
	return ok && (status.Code == http.StatusNotFound || status.Code == http.StatusNotImplemented)
}
