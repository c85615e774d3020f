package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"syscall"
	"time"

	"muster/deploy/bench/sim"
	"muster/deploy/testbed"
)

const (
	heartbeatsFor = 20 * time.Second // measurement window; each agent sends one or two heartbeats in it
	leaderAt      = "BENCH_LEADER"   // environment variable that passes the leader's address to the agents' process
)

// heartbeats measures the CPU usage of a leader with the given number of idle agents, in percent of a core. The agents
// run in a separate process.
func heartbeats(agents int) (workloadResult, error) {
	ctx, cancel := context.WithTimeout(context.Background(), rowTimeout)
	defer cancel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return workloadResult{}, err
	}
	leading, led := make(chan struct{}), error(nil)
	go func() {
		defer close(leading)
		led = sim.Heartbeats{Agents: agents}.Lead(ctx, l)
	}()
	defer func() { cancel(); <-leading }()
	far, err := startAgents(ctx, agents, l.Addr().String())
	if err != nil {
		return workloadResult{}, err
	}
	used, err := far.measureIdleCPU(ctx, heartbeatsFor)
	if err != nil {
		return workloadResult{}, errors.Join(err, far.cmd.Wait())
	}
	resident, err := statusMB("/proc/self/status", "VmRSS")
	if err != nil {
		return workloadResult{}, err
	}
	report, err := far.end()
	if err != nil {
		return workloadResult{}, err
	}
	select {
	case <-leading:
		return workloadResult{}, fmt.Errorf("the leader stopped: %w", led)
	default:
	}
	return heartbeatsResult(agents, used, resident, report)
}

func heartbeatsResult(agents int, used time.Duration, resident float64, r sim.HeartbeatReport) (workloadResult, error) {
	if r.Broken > 0 || len(r.Answered) < agents {
		return workloadResult{}, fmt.Errorf("%d links broke; got %d heartbeat responses for %d agents within %v",
			r.Broken, len(r.Answered), agents, heartbeatsFor)
	}
	late := make([]float64, len(r.Answered))
	for i, d := range r.Answered {
		late[i] = d.Seconds() * 1e3
	}
	peak, err := peakMemory()
	return workloadResult{
		Samples: []float64{100 * used.Seconds() / heartbeatsFor.Seconds()}, Peak: peak,
		Also: []figure{
			{"heartbeat response latency: median", []float64{median(late)}}, {"99th percentile", []float64{quantile(late, 0.99)}},
			{"maximum", []float64{quantile(late, 1)}}, {"CPU time per second", []float64{used.Seconds() * 1e3 / heartbeatsFor.Seconds()}},
			{fmt.Sprintf("(RSS of %s kB per agent) measurement window", number(resident*1e3/float64(agents))), []float64{heartbeatsFor.Seconds() * 1e3}},
		},
	}, err
}

// attend is the main function of the child process that simulates the agents. It prints a line when all agents are
// registered, and prints a report when its standard input is closed.
func attend(agents int) error {
	ctx, cancel := context.WithTimeout(context.Background(), rowTimeout)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	report, err := sim.Heartbeats{Agents: agents}.RunAgents(ctx, os.Getenv(leaderAt), func() { fmt.Println("ready") })
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(report)
}

// farAgents is the child process that simulates the agents, as seen from the leader's process.
type farAgents struct {
	cmd    *exec.Cmd
	in     io.Closer
	out    *bufio.Reader
	stderr *bytes.Buffer
}

func startAgents(ctx context.Context, agents int, leader string) (*farAgents, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f := &farAgents{cmd: exec.CommandContext(ctx, self, "-attend", fmt.Sprint(agents)), stderr: new(bytes.Buffer)}
	f.cmd.Env, f.cmd.Stderr = append(os.Environ(), leaderAt+"="+leader), f.stderr
	if f.in, err = f.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := f.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	f.out = bufio.NewReader(out)
	return f, f.cmd.Start()
}

// measureIdleCPU waits until all agents are registered and idle, and returns the CPU time that this process uses over
// the next d.
func (f *farAgents) measureIdleCPU(ctx context.Context, d time.Duration) (time.Duration, error) {
	if _, err := f.out.ReadString('\n'); err != nil {
		return 0, fmt.Errorf("the agents' process: %w", err)
	}
	if err := testbed.Pause(ctx, 3*time.Second); err != nil {
		return 0, err
	}
	before, err := ownCPU()
	if err != nil {
		return 0, err
	}
	if err := testbed.Pause(ctx, d); err != nil {
		return 0, err
	}
	after, err := ownCPU()
	return after - before, err
}

func (f *farAgents) end() (report sim.HeartbeatReport, err error) {
	if err := f.in.Close(); err != nil {
		return report, err
	}
	err = json.NewDecoder(f.out).Decode(&report)
	if ended := f.cmd.Wait(); err != nil || ended != nil {
		return report, fmt.Errorf("the agents' process: %w: %s", errors.Join(err, ended), f.stderr)
	}
	return report, nil
}

// ownCPU returns this process's CPU time.
func ownCPU() (time.Duration, error) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0, err
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), nil
}
