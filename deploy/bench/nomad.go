package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"muster/deploy/bench/fleet"
	"muster/deploy/e2e/cluster"
)

// nomadJob is the template of a Nomad service job; its parameter is the instance count.
const nomadJob = `job "web" {
  datacenters = ["dc1"]
  group "web" {
    count = %d
    update {
      min_healthy_time = "0s"
      max_parallel     = %[1]d
      health_check     = "task_states"
    }
    task "web" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["100000"]
      }
      resources {
        cpu    = 1
        memory = 10
      }
    }
  }
}
`

// nomadDeploys returns how many instances per second Nomad starts with raw_exec, without isolation or health checks. It
// returns 0 if Nomad is not installed. It starts only 100 instances, because Nomad's helper processes would need 27 GB
// of memory for 1,000.
func nomadDeploys(ctx context.Context) (rate float64, err error) {
	const count = 100
	if _, err := exec.LookPath("nomad"); err != nil {
		return 0, nil
	}
	dir, err := os.MkdirTemp("", "muster-bench-nomad-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	job := filepath.Join(dir, "web.nomad")
	err = errors.Join(os.WriteFile(job, fmt.Appendf(nil, nomadJob, count), 0o600), os.WriteFile(filepath.Join(dir, "agent.hcl"), []byte(fleet.NomadOffline), 0o600))
	if err != nil {
		return 0, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return 0, err
	}
	defer log.Close()
	agent := exec.CommandContext(ctx, "nomad", "agent", "-dev", "-bind", "127.0.0.1", "-config", dir+"/agent.hcl")
	agent.Stdout, agent.Stderr = log, log
	agent.Cancel = func() error { return agent.Process.Signal(syscall.SIGINT) }
	if err := agent.Start(); err != nil {
		return 0, err
	}
	defer func() {
		_, stopped := timed(context.WithoutCancel(ctx), "nomad", "job", "stop", "-purge", "web") // Nomad leaves tasks running when it exits
		_ = agent.Cancel()                                                                       // the agent may have exited already
		_ = agent.Wait()                                                                         // the error only reports the signal
		err = errors.Join(err, stopped)
	}()
	if err := cluster.Await(ctx, "a Nomad node to be ready", func() bool {
		out, err := exec.CommandContext(ctx, "nomad", "node", "status").Output()
		return err == nil && strings.Contains(string(out), "ready")
	}); err != nil {
		return 0, err
	}
	took, err := timed(ctx, "nomad", "job", "run", job)
	if err != nil {
		text, _ := os.ReadFile(log.Name()) // only used in the error message
		return 0, fmt.Errorf("nomad: %w:\n%s", err, text[max(0, len(text)-2000):])
	}
	return count / took.Seconds(), nil
}
