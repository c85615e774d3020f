package runc

import (
	"context"
	"fmt"
	"time"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// Wait blocks until the container exits. If the shim has died, Wait kills the remaining processes and reports the exit
// as lost.
func (d *Driver) Wait(ctx context.Context, id isolate.ID) (isolate.Exit, error) {
	if err := checkID(id); err != nil {
		return isolate.Exit{}, err
	}
	for {
		ended, shim, err := d.exitOrShim(ctx, id)
		if err != nil {
			return isolate.Exit{}, fmt.Errorf("wait for container %s: %w", id, err)
		}
		if ended != nil {
			return exit(ended), nil
		}
		err = waitForShim(ctx, shim, 0)
		shim.File.Close()
		if err != nil {
			return isolate.Exit{}, err
		}
	}
}

// exitOrShim returns the container's exit record if there is one, and otherwise its running shim. It takes the
// container's lock, so it never sees a container that this process is still starting.
func (d *Driver) exitOrShim(ctx context.Context, id isolate.ID) (*state.ExitRecord, *state.Shim, error) {
	defer d.locks.lock(id)()
	dir := d.dir(id)
	if !dir.Exists() {
		return nil, nil, isolate.ErrUnknownContainer
	}
	shim, err := dir.Shim() // check the shim first, because it writes exit.json before it exits
	if err != nil {
		return nil, nil, err
	}
	ended, err := dir.ReadExit()
	if err != nil || ended != nil {
		closeShim(shim)
		return ended, nil, err
	}
	if shim != nil {
		return nil, shim, nil
	}
	ended, err = d.recordLost(ctx, id)
	return ended, nil, err
}

// recordLost kills a container whose shim has died, and records the exit as lost.
func (d *Driver) recordLost(ctx context.Context, id isolate.ID) (*state.ExitRecord, error) {
	dir := d.dir(id)
	started, err := dir.ReadStart()
	if err != nil {
		return nil, err
	}
	ended := &state.ExitRecord{Lost: "the container's shim died", At: time.Now()}
	if started == nil {
		ended.Lost = "the container's shim died before the command started"
	} else {
		kills, peak := state.ReadOOMStats(started.Cgroups)
		ended.OOM, ended.PeakMem = kills > 0, peak
	}
	task, _ := dir.ReadTask()
	if err := d.kill(ctx, id, task); err != nil {
		return nil, err
	}
	return ended, dir.WriteExit(ended)
}

func exit(e *state.ExitRecord) isolate.Exit {
	out := isolate.Exit{
		Code: e.Code, Signal: e.Signal, OOM: e.OOM, PeakMem: e.PeakMem,
		Lost: e.Lost != "", Message: e.Failed, At: e.At,
	}
	if out.Lost {
		out.Message = e.Lost
	}
	return out
}
