package mesos

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// Told returns a copy of c without the values of secrets, for use in API responses. Only the agent needs these values.
// If c contains no secret values, Told returns c itself.
func (c *ContainerInfo) Told() *ContainerInfo {
	secret := c.GetMesos().GetImage().GetDocker().GetConfig().GetValue() != nil
	for _, v := range c.GetVolumes() {
		secret = secret || v.GetImage().GetDocker().GetConfig().GetValue() != nil || v.GetSource().GetSecret().GetValue() != nil
	}
	if !secret {
		return c
	}
	c = proto.CloneOf(c)
	c.GetMesos().GetImage().GetDocker().GetConfig().clearValue()
	for _, v := range c.GetVolumes() {
		v.GetImage().GetDocker().GetConfig().clearValue()
		v.GetSource().GetSecret().clearValue()
	}
	return c
}

// Told returns c without the values of secret environment variables, for use in API responses.
func (c *CommandInfo) Told() *CommandInfo {
	secret := func(v *Environment_Variable) bool { return v.GetSecret().GetValue() != nil }
	if !slices.ContainsFunc(c.GetEnvironment().GetVariables(), secret) {
		return c
	}
	c = proto.CloneOf(c)
	for _, v := range c.GetEnvironment().GetVariables() {
		v.GetSecret().clearValue()
	}
	return c
}

// Told returns h without the secret values in its command, for use in API responses. It also removes muster's extension
// fields, because some clients reject fields that Mesos does not define.
func (h *HealthCheck) Told() *HealthCheck {
	command := h.GetCommand().Told()
	if command == h.GetCommand() && len(h.GetFurther()) == 0 && !h.GetLeaveRunning() {
		return h
	}
	told := &HealthCheck{ // a shallow copy, because each launch needs several
		DelaySeconds: h.DelaySeconds, IntervalSeconds: h.IntervalSeconds, TimeoutSeconds: h.TimeoutSeconds,
		ConsecutiveFailures: h.ConsecutiveFailures, GracePeriodSeconds: h.GracePeriodSeconds,
		StartIntervalSeconds: h.StartIntervalSeconds, Type: h.Type, Command: command, Http: h.Http, Tcp: h.Tcp,
		unknownFields: h.unknownFields,
	}
	if c := h.Http; c != nil && (c.SameOrigin != nil || c.PublicHost != nil) {
		told.Http = &HealthCheck_HTTPCheckInfo{
			Protocol: c.Protocol, Scheme: c.Scheme, Port: c.Port, Path: c.Path, Statuses: c.Statuses,
			unknownFields: c.unknownFields,
		}
	}
	return told
}

// Told returns e without the secret values in its command and container, for use in API responses.
func (e *ExecutorInfo) Told() *ExecutorInfo {
	command, container := e.GetCommand().Told(), e.GetContainer().Told()
	if command == e.GetCommand() && container == e.GetContainer() {
		return e
	}
	e = proto.CloneOf(e)
	e.Command, e.Container = command, container
	return e
}

func (s *Secret) clearValue() {
	if s != nil {
		s.Value = nil
	}
}
