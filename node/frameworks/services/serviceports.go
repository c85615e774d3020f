package services

import (
	"slices"

	"muster/node/frameworks/app"
)

// Service ports are numbers for load balancers, and bind nothing.
const (
	firstServicePort = 10000
	lastServicePort  = 20000
)

// servicePorts points to those of an App.
func servicePorts(a *app.App) (out []*int) {
	if a == nil {
		return nil
	}
	for i := range a.PortDefinitions {
		out = append(out, &a.PortDefinitions[i].Port)
	}
	if a.Container != nil {
		for i := range a.Container.PortMappings {
			out = append(out, &a.Container.PortMappings[i].ServicePort)
		}
	}
	return out
}

// define gives a service another definition.
func (s *Scheduler) define(sv *Service, a *app.App) {
	for _, p := range servicePorts(sv.App) {
		if s.servicePorts[*p]--; s.servicePorts[*p] == 0 {
			delete(s.servicePorts, *p)
		}
	}
	sv.App = a
	for _, p := range servicePorts(a) {
		s.servicePorts[*p]++
	}
}

// ServicePorts are the numbers that load balancers know an App's ports by.
func ServicePorts(a *app.App) (out []int) {
	for _, p := range servicePorts(a) {
		out = append(out, *p)
	}
	return out
}

// withServicePorts returns a definition with numbers for those service ports that may be any: the ones that
// it had before, or free ones.
func (s *Scheduler) withServicePorts(before, next *app.App) *app.App {
	if next == nil || next.RequirePorts || !slices.ContainsFunc(servicePorts(next), func(p *int) bool { return *p == 0 }) {
		return next
	}
	a := *next
	a.PortDefinitions = slices.Clone(a.PortDefinitions)
	if a.Container != nil {
		c := *a.Container
		c.PortMappings = slices.Clone(c.PortMappings)
		a.Container = &c
	}
	taken := map[int]bool{} // by this definition
	old, free := servicePorts(before), firstServicePort
	for i, p := range servicePorts(&a) {
		if *p != 0 {
			continue
		}
		if i < len(old) && *old[i] >= firstServicePort && *old[i] <= lastServicePort {
			*p = *old[i]
			continue
		}
		for (taken[free] || s.servicePorts[free] > 0) && free <= lastServicePort {
			free++
		}
		if free <= lastServicePort {
			*p, taken[free] = free, true
		}
	}
	return &a
}
