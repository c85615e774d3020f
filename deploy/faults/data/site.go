package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	machines = 4 // the last machine runs the clients, so only its daemon is ever killed
	client   = "node4"
	timeout  = 10 * time.Minute // long enough for a JVM to restart on a busy machine
)

// site is a cluster whose machines each have their own network namespace.
type site struct {
	*testbed.Cluster
	dir    string
	hosts  []*hosts.Host
	random *rand.Rand
	faults map[string]int // number of injected faults, by kind

	services []string // IDs of the running services
}

func newSite(ctx context.Context, dir string, seed uint64) (*site, error) {
	s := &site{dir: dir, random: rand.New(rand.NewPCG(seed, 0)), faults: map[string]int{}}
	muster, err := filepath.Abs("bin/muster")
	if err == nil {
		err = hosts.Bridge("wan", "")
	}
	var on []*hosts.Host
	for i := 0; i < machines && err == nil; i++ {
		var h *hosts.Host
		if h, err = hosts.New(dir, fmt.Sprintf("node%d", i+1)); err == nil {
			s.hosts, on = append(s.hosts, h), append(on, h)
			err = h.ConnectToBridge("eth0", fmt.Sprintf("198.18.0.%d/24", i+1), "", nil, "wan")
		}
	}
	if err == nil {
		s.Cluster, err = testbed.Start(ctx, testbed.Config{Muster: muster, Dir: dir, Hosts: on, Resources: "cpus:4;mem:8192;disk:16384", Args: []string{"--agent-ping-timeout", "2s"}})
	}
	if err != nil {
		return nil, errors.Join(err, s.release())
	}
	return s, nil
}

func (s *site) release() (err error) {
	for _, h := range s.hosts {
		err = errors.Join(err, h.Release())
	}
	return err
}

func (s *site) close() error { return errors.Join(s.Stop(), s.release()) }

// muster runs a muster command on the client machine. A returned error includes its standard error.
func (s *site) muster(ctx context.Context, args ...string) (out []byte, err error) {
	last := len(s.hosts) - 1
	err = s.hosts[last].Do(func() error {
		out, err = testbed.Run(ctx, s.Machines[last].Muster, args...)
		return err
	})
	return out, err
}

// start runs the services of an example, scaled down for small machines, and waits until they are healthy.
func (s *site) start(ctx context.Context, file string, changes ...string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	changes = append(changes, "requirePorts: true", "requirePorts: true\n  constraints: [[hostname, UNLIKE, "+client+"]]")
	file = filepath.Join(s.dir, filepath.Base(file))
	if err := os.WriteFile(file, []byte(strings.NewReplacer(changes...).Replace(string(text))), 0o644); err != nil {
		return err
	}
	if _, err := s.muster(ctx, "service", "run", "--detach", file); err != nil {
		return err
	}
	return s.healthy(ctx)
}

// healthy waits until all instances of all services are healthy.
func (s *site) healthy(ctx context.Context) error {
	return s.await(ctx, "all instances to be healthy", func() bool {
		var all struct {
			Apps []struct {
				ID        string
				Instances int
				Healthy   int `json:"tasksHealthy"`
			}
		}
		if s.json(ctx, "/v2/apps", &all) != nil {
			return false
		}
		s.services = nil
		for _, a := range all.Apps {
			s.services = append(s.services, a.ID)
			if a.Healthy != a.Instances {
				return false
			}
		}
		return len(all.Apps) > 0
	})
}

// json fetches path from the client machine's API.
func (s *site) json(ctx context.Context, path string, into any) error {
	return s.Machines[len(s.Machines)-1].GetJSON(ctx, path, into)
}

func (s *site) await(ctx context.Context, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v waiting for %s",
		timeout, what))
	defer cancel()
	for !ok() {
		if err := testbed.Pause(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// begin starts a shell command as a job on the client machine.
func (s *site) begin(ctx context.Context, name, line string) error {
	job := map[string]any{"id": name, "run": map[string]any{
		"cmd": line, "cpus": 0.5, "mem": 1024, "disk": 0,
		"placement": map[string]any{"constraints": []any{map[string]string{"attribute": "hostname", "operator": "IS", "value": client}}},
	}}
	text, err := json.Marshal(job)
	if err != nil {
		return err
	}
	file := filepath.Join(s.dir, name+".json")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return err
	}
	if _, err := s.muster(ctx, "job", "run", file); err != nil {
		return err
	}
	_, err = s.muster(ctx, "job", "start", name)
	return err
}

// end waits for a job to finish and returns its output. It returns an error if the job failed.
func (s *site) end(ctx context.Context, name string) (string, error) {
	var failed int
	err := s.await(ctx, "the job "+name, func() bool {
		var job struct {
			History struct{ SuccessCount, FailureCount int } `json:"historySummary"`
		}
		if s.json(ctx, "/v1/jobs/"+name+"?embed=historySummary", &job) != nil {
			return false
		}
		failed = job.History.FailureCount
		return job.History.SuccessCount+failed > 0
	})
	if err != nil {
		return "", err
	}
	out, err := s.muster(ctx, "job", "logs", name)
	if failed > 0 {
		err = errors.Join(err, fmt.Errorf("the job %s has failed: %s", name, out))
	}
	return string(out), err
}

// work runs a shell command as a job and returns its output.
func (s *site) work(ctx context.Context, name, line string) (string, error) {
	if err := s.begin(ctx, name, line); err != nil {
		return "", err
	}
	return s.end(ctx, name)
}
