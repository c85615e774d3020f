package mesos

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// Told is c as those may read it who ask what runs: without the values of secrets,
// which are for the agent alone. It is c itself if there are none.
func (c *ContainerInfo) Told() *ContainerInfo {
	secret := c.GetMesos().GetImage().GetDocker().GetConfig().GetValue() != nil
	for _, v := range c.GetVolumes() {
		secret = secret || v.GetImage().GetDocker().GetConfig().GetValue() != nil || v.GetSource().GetSecret().GetValue() != nil
	}
	if !secret {
		return c
	}
	c = proto.CloneOf(c)
	c.GetMesos().GetImage().GetDocker().GetConfig().forget()
	for _, v := range c.GetVolumes() {
		v.GetImage().GetDocker().GetConfig().forget()
		v.GetSource().GetSecret().forget()
	}
	return c
}

// Told is the same of a command's variables.
func (c *CommandInfo) Told() *CommandInfo {
	secret := func(v *Environment_Variable) bool { return v.GetSecret().GetValue() != nil }
	if !slices.ContainsFunc(c.GetEnvironment().GetVariables(), secret) {
		return c
	}
	c = proto.CloneOf(c)
	for _, v := range c.GetEnvironment().GetVariables() {
		v.GetSecret().forget()
	}
	return c
}

// Told is the same of a health check's command. What Mesos does not know is left out: there are clients that
// refuse it.
func (h *HealthCheck) Told() *HealthCheck {
	command := h.GetCommand().Told()
	if command == h.GetCommand() && len(h.GetFurther()) == 0 && !h.GetLeaveRunning() {
		return h
	}
	h = proto.CloneOf(h)
	h.Command, h.Further, h.LeaveRunning = command, nil, nil
	return h
}

// Told is the same of an executor's command and container.
func (e *ExecutorInfo) Told() *ExecutorInfo {
	command, container := e.GetCommand().Told(), e.GetContainer().Told()
	if command == e.GetCommand() && container == e.GetContainer() {
		return e
	}
	e = proto.CloneOf(e)
	e.Command, e.Container = command, container
	return e
}

func (s *Secret) forget() {
	if s != nil {
		s.Value = nil
	}
}
