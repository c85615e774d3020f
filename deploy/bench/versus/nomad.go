package versus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"muster/deploy/bench/fleet"
	"muster/deploy/testbed"
)

const nomadAddress = "127.0.0.1:4646"

// nomadConfig turns off the debug log of -dev, and garbage collection during a measurement.
const nomadConfig = `
log_level = "WARN"
client {
  gc_max_allocs = 10000
}
`

// nomadJob has these parameters: name, type, count, further settings of the group, command and arguments.
const nomadJob = `job %q {
  type = %q
  group "main" {
    count = %d
    %s
    ephemeral_disk {
      size = 10
    }
    task "main" {
      driver = "raw_exec"
      config {
        command = %q
        args    = %s
      }
      logs {
        max_files     = 1
        max_file_size = 1
      }
      resources {
        cpu    = 1
        memory = 64
      }
    }
  }
}
`

// nomadAgent is a Nomad server and client in one process.
type nomadAgent struct {
	*machine
	api
	binary, version string
	jobs            int // number of submitted jobs
}

func startNomad(ctx context.Context, undo *cleanups, binary string) (*nomadAgent, error) {
	m, err := newMachine(undo, "nomad")
	if err != nil {
		return nil, err
	}
	m.env = append(m.env, "NOMAD_ADDR=http://"+nomadAddress, "NOMAD_CLI_SHOW_HINTS=0", "TMPDIR="+m.dir)
	if err := errors.Join(m.write("offline.hcl", fleet.NomadOffline), m.write("agent.hcl", nomadConfig)); err != nil {
		return nil, err
	}
	err = m.startDaemon(undo, "nomad*", binary, "agent", "-dev", "-bind=127.0.0.1", "-config=offline.hcl", "-config=agent.hcl")
	if err != nil {
		return nil, err
	}
	n := &nomadAgent{machine: m, api: api{m.Host, "tcp", nomadAddress}, binary: binary}
	var nodes []struct{ Status, Version string }
	if err := testbed.Await(ctx, "Nomad to be ready", func() bool {
		return n.get(ctx, "/v1/nodes", &nodes) == nil && len(nodes) == 1 && nodes[0].Status == "ready"
	}); err != nil {
		return nil, m.withLog(err)
	}
	n.version = "Nomad " + nodes[0].Version
	return n, nil
}

func (n *nomadAgent) runTasks(ctx context.Context, count int, argv []string, running func()) error {
	n.jobs++
	name := fmt.Sprint("job", n.jobs)
	args, _ := json.Marshal(argv[1:]) // cannot fail for strings
	if err := n.write("job.nomad", fmt.Sprintf(nomadJob, name, "batch", count, "", argv[0], args)); err != nil {
		return err
	}
	if err := n.run(ctx, n.binary, "job", "run", "-detach", "job.nomad"); err != nil {
		return err
	}
	var job struct {
		ModifyIndex uint64
		Summary     map[string]struct{ Running, Complete, Failed int }
	}
	for job.Summary["main"].Complete < count {
		// The query blocks until the summary changes.
		switch err := n.get(ctx, fmt.Sprintf("/v1/job/%s/summary?index=%d", name, job.ModifyIndex), &job); {
		case err != nil:
			return err
		case job.Summary["main"].Failed > 0:
			return fmt.Errorf("a Nomad task failed: %+v", job.Summary["main"])
		case job.Summary["main"].Running > 0:
			running()
		}
	}
	return nil
}

// NomadDeployRate returns how many instances of a service Nomad starts per second, without health checks.
func NomadDeployRate(ctx context.Context, binary string) (rate float64, err error) {
	var undo cleanups
	defer undo.run(&err)
	n, err := startNomad(ctx, &undo, binary)
	if err != nil {
		return 0, err
	}
	update := fmt.Sprintf(`update {
      min_healthy_time = "0s"
      max_parallel     = %d
      health_check     = "task_states"
    }`, batchSize)
	job := fmt.Sprintf(nomadJob, "web", "service", batchSize, update, "/bin/sleep", `["100000"]`)
	if err := n.write("job.nomad", job); err != nil {
		return 0, err
	}
	began := time.Now()
	err = n.run(ctx, binary, "job", "run", "job.nomad")
	return batchSize / time.Since(began).Seconds(), n.withLog(err)
}
