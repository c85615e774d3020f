package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"syscall"
	"time"

	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// devAPI is the fixed address of the first node of `muster dev`.
const devAPI = "127.0.0.1:5050"

// startToFirstTask measures the time from starting a new single-node cluster to its first task.
func startToFirstTask(ctx context.Context, m *machine) (o outcome, err error) {
	const runs = 5
	for _, address := range []string{devAPI, "127.0.0.1:5051", "127.0.0.1:5055"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			return o, cannot("muster dev needs %s: %v", address, err)
		}
		l.Close()
	}
	for range runs {
		d, err := firstTask(ctx, m)
		if err != nil {
			return o, err
		}
		o.samples = append(o.samples, d.Seconds())
	}
	return o, nil
}

// firstTask performs one run: it starts the cluster, subscribes as soon as the API responds, and launches a task.
func firstTask(ctx context.Context, m *machine) (took time.Duration, err error) {
	var out bytes.Buffer
	cmd := exec.Command(m.muster, "dev", "--nodes", "1")
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	begin := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ctx, ended := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		err := cmd.Wait()
		ended(fmt.Errorf("muster dev exited: %w", err))
		close(done)
	}()
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGINT) // the process may have exited already
		<-done
		if err != nil {
			err = fmt.Errorf("%w:\n%s", err, out.Bytes())
		}
	}()
	f, err := subscribeSoon(ctx, devAPI)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	ids, _, err := f.launch(ctx, sleeping("first", 1))
	if err != nil {
		return 0, err
	}
	at, err := f.reach(ctx, mesos.TaskState_TASK_RUNNING, ids...)
	return at.Sub(begin), err
}

// subscribeSoon retries subscribe until the node responds.
func subscribeSoon(ctx context.Context, address string) (*framework, error) {
	for {
		f, err := subscribe(ctx, address)
		if err == nil || !client.Temporary(err) {
			return f, err
		}
		if err := testbed.Pause(ctx, 2*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
