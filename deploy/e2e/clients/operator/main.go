// Command operator is an operator tool that uses only mesos-go. It sets a role's quota:
//
//	operator -master HOST:PORT quota ROLE CPUS MEM
//
// or drains the cluster's first agent and exits when the drain is complete:
//
//	operator -master HOST:PORT drain
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"strconv"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli"
	"github.com/mesos/mesos-go/api/v1/lib/httpcli/httpmaster"
	"github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/mesos/mesos-go/api/v1/lib/master/calls"
	"github.com/mesos/mesos-go/api/v1/lib/quota"
	"github.com/mesos/mesos-go/api/v1/lib/resources"
)

func main() {
	address := flag.String("master", "127.0.0.1:5050", "address of the Mesos API, as HOST:PORT")
	flag.Parse()
	o := operator{httpmaster.NewSender(httpcli.New(httpcli.Endpoint("http://" + *address + "/api/v1")).Send)}
	if err := o.run(context.Background(), flag.Args()); err != nil {
		log.Fatal(err)
	}
}

type operator struct{ sender calls.Sender }

func (o operator) run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 4 && args[0] == "quota":
		return o.quota(ctx, args[1], args[2], args[3])
	case len(args) == 1 && args[0] == "drain":
		return o.drain(ctx)
	}
	return errors.New("usage: quota ROLE CPUS MEM, or drain")
}

func (o operator) quota(ctx context.Context, role, cpus, mem string) error {
	c, err := strconv.ParseFloat(cpus, 64)
	if err != nil {
		return fmt.Errorf("cpus: %w", err)
	}
	m, err := strconv.ParseFloat(mem, 64)
	if err != nil {
		return fmt.Errorf("mem: %w", err)
	}
	amounts := []mesos.Resource{resources.NewCPUs(c).Resource, resources.NewMemory(m).Resource}
	return calls.SendNoData(ctx, o.sender, calls.NonStreaming(calls.SetQuota(quota.QuotaRequest{Role: &role, Guarantee: amounts})))
}

func (o operator) drain(ctx context.Context) error {
	a, err := o.agent(ctx)
	if err != nil {
		return err
	}
	if err := calls.SendNoData(ctx, o.sender, calls.NonStreaming(calls.DrainAgent(*a.AgentInfo.GetID()))); err != nil {
		return fmt.Errorf("drain: %w", err)
	}
	for {
		if a, err = o.agent(ctx); err != nil {
			return err
		}
		if state := a.GetDrainInfo().GetState(); state == mesos.DrainState_DRAINED {
			fmt.Println(state)
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// agent returns the cluster's first agent.
func (o operator) agent(ctx context.Context) (*master.Response_GetAgents_Agent, error) {
	answer, err := o.sender.Send(ctx, calls.NonStreaming(calls.GetAgents()))
	if err != nil {
		return nil, fmt.Errorf("get agents: %w", err)
	}
	defer answer.Close()
	var r master.Response
	if err := answer.Decode(&r); err != nil {
		return nil, fmt.Errorf("get agents: %w", err)
	}
	if len(r.GetGetAgents().GetAgents()) == 0 {
		return nil, errors.New("the cluster has no agent")
	}
	return &r.GetAgents.Agents[0], nil
}
