package main

import (
	"context"
	"fmt"
	"muster/deploy/testbed"
	"time"
)

// disturb injects faults while the workload runs. Each fault either restarts a service or kills an instance, a daemon,
// the leader or a whole machine. A killed machine stays down for a while. Before each fault, disturb waits for all
// services to be healthy.
func (s *site) disturb(ctx context.Context, duration time.Duration) error {
	begin := time.Now()
	for time.Since(begin) < duration {
		if err := s.healthy(ctx); err != nil {
			return err
		}
		leader, err := s.WaitUntilStable(ctx)
		if err != nil {
			return err
		}
		if err := testbed.Pause(ctx, time.Duration(s.random.IntN(40))*time.Second); err != nil {
			return err
		}
		n := s.random.IntN(machines - 1)
		victim, away := s.Machines[n], time.Duration(1+s.random.IntN(20))*time.Second
		kind := []string{"instance", "daemon", "leader", "machine", "service"}[s.random.IntN(5)]
		what := victim.Name
		switch kind {
		case "service":
			what = s.services[s.random.IntN(len(s.services))]
			_, err = s.muster(ctx, "service", "restart", "--detach", what)
		case "instance":
			err = s.hosts[n].Kill("java")
		case "daemon":
			victim.Kill()
		case "leader":
			victim, what = leader, leader.Name
			victim.Kill()
		case "machine":
			err = s.hosts[n].Kill("")
			victim.Kill()
		}
		if err != nil {
			return err
		}
		s.faults[kind]++
		fmt.Printf("%4.0f s: %s, %s\n", time.Since(begin).Seconds(), kind, what)
		if kind == "instance" || kind == "service" {
			continue
		}
		if err := testbed.Pause(ctx, away); err != nil {
			return err
		}
		if err := victim.Start(); err != nil {
			return err
		}
	}
	return s.healthy(ctx)
}
