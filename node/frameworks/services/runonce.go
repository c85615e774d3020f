package services

import (
	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// Offer is one on which tasks are placed that run once, as jobs are.
type Offer struct {
	s *Scheduler
	o *offer
}

// NewOffer returns what can be used of an offer.
func NewOffer(o *mesos.Offer) *Offer {
	free, _ := separate(o.GetResources())
	left, err := resource.FromProto(free)
	if err != nil {
		left = resource.Set{} // declined as if it were empty
	}
	return &Offer{&Scheduler{}, &offer{Offer: o, node: nodeOf(o), left: left.NonRevocable()}}
}

// Start has the offer's agent run a task of an App with further variables, or says why it cannot.
func (f *Offer) Start(a *app.App, task string, env map[string]string) (why string) {
	if r := f.s.refuse(&Service{Active: a}, f.o); r.Reason != "" {
		return r.Text
	}
	var uses resource.Set
	for _, n := range needs(a, false) {
		part, _ := take(f.o.left, a, n.name, n.milli)
		uses, f.o.left = uses.Add(part), f.o.left.Sub(part)
	}
	i := &Instance{Service: a.ID, Task: task, Agent: f.o.GetAgentId().GetValue(), Host: f.o.node.host, Role: a.Role}
	info := taskInfo(a, i, uses)
	for name, value := range env {
		info.Command.Environment.Variables = append(info.Command.Environment.Variables, &mesos.Environment_Variable{Name: &name, Value: &value})
	}
	f.o.tasks = append(f.o.tasks, info)
	return ""
}

// Agent and Host are where the offer's tasks run.
func (f *Offer) Agent() string { return f.o.GetAgentId().GetValue() }
func (f *Offer) Host() string  { return f.o.node.host }

// Answer is the call that starts the tasks, or declines the offer.
func (f *Offer) Answer() []*scheduler.Call {
	f.s.answer(f.o)
	return f.s.calls
}
