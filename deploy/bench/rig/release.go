package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
)

const (
	projectName = "shop"
	projectPath = projectapi.Path + "/" + projectName

	releasedService = "checkout"
	releasedConfig  = group + "/prices"

	firstWavePercent = 10
)

// fleetRelease is the state of the phase release.
type fleetRelease struct {
	rig       *rig
	offline   []string
	operation int // the ID of the project's last deployment
}

// releaseProject updates a project in waves, and then rolls it back. Each time, another tenth of the workers is offline
// until the release has succeeded.
func (r *rig) releaseProject(ctx context.Context) error {
	if r.opts.nodes < 20 {
		return fmt.Errorf("-nodes: %d is less than the 20 that this phase needs", r.opts.nodes)
	}
	f := &fleetRelease{rig: r}
	r.tasks += r.opts.nodes
	for _, step := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"deploy", f.deploy},
		{"first-wave", f.startUpdate},
		{"other-waves", f.finishUpdate},
		{"catch-up", func(ctx context.Context) error { return f.catchUp(ctx, 2) }},
		{"rollback", f.rollBack},
		{"rollback-catch-up", func(ctx context.Context) error { return f.catchUp(ctx, 1) }},
	} {
		began := time.Now()
		if err := step.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		r.record(step.name, time.Since(began).Seconds(), "s")
	}
	return r.clearFaults(ctx)
}

func (f *fleetRelease) deploy(ctx context.Context) error {
	if err := f.submit(ctx, 1); err != nil {
		return err
	}
	return f.awaitSuccess(ctx, 1, 1)
}

// startUpdate checks that the first wave waits for its promotion, and that the other workers keep both their command
// and their config until then.
func (f *fleetRelease) startUpdate(ctx context.Context) error {
	if err := f.setOffline(ctx, f.rig.everyNthWorker(10, 0)); err != nil {
		return err
	}
	if err := f.submit(ctx, 2); err != nil {
		return err
	}
	if err := f.awaitOperation(ctx, func(op *projects.OperationStatus) bool { return op.Held }); err != nil {
		return err
	}

	status, err := f.queryWorkers()
	if err != nil {
		return err
	}
	updated, old := 0, 0
	for name := range status.Commands {
		if runsVersion(status, name, 2) {
			updated++
		} else if runsVersion(status, name, 1) {
			old++
		}
	}
	f.rig.record("first-wave-workers", float64(updated), "")

	// A wave is a share of all nodes, which include the voters.
	limit := ((f.rig.opts.nodes+voterCount)*firstWavePercent + 99) / 100
	if updated == 0 || updated > limit || updated+old != f.rig.opts.nodes {
		return fmt.Errorf("%d workers have version 2 and %d have version 1, expected 1 to %d and all others",
			updated, old, limit)
	}
	return nil
}

func (f *fleetRelease) finishUpdate(ctx context.Context) error {
	path := "/v2/apps" + group + "/" + releasedService + "/promote"
	if err := f.rig.send(ctx, http.MethodPost, path, nil, new(any)); err != nil {
		return err
	}
	return f.awaitSuccess(ctx, 2, 1)
}

// rollBack promotes nothing, because a rollback skips the waves.
func (f *fleetRelease) rollBack(ctx context.Context) error {
	if err := f.setOffline(ctx, f.rig.everyNthWorker(10, 5)); err != nil {
		return err
	}
	if err := f.start(ctx, http.MethodPost, projectPath+":rollback", projects.RollbackRequest{}); err != nil {
		return err
	}
	return f.awaitSuccess(ctx, 1, 2)
}

func (f *fleetRelease) catchUp(ctx context.Context, version int) error {
	if err := f.setOffline(ctx, nil); err != nil {
		return err
	}
	return f.awaitSuccess(ctx, version, version)
}

func releasedCommand(version int) string { return fmt.Sprint(releasedService, " ", version) }
func releasedPrices(version int) string  { return fmt.Sprint("prices ", version) }

// submit does what `muster compose up` does. That command needs images, which the workers cannot run.
func (f *fleetRelease) submit(ctx context.Context, version int) error {
	var staged catalog.SetResult
	request := catalog.SetRequest{Files: catalog.Value([]byte(releasedPrices(version))), Stage: true}
	if err := f.rig.send(ctx, http.MethodPut, catalog.Config.Path()+releasedConfig, request, &staged); err != nil {
		return err
	}
	item := projects.Item{Kind: catalog.Config, Name: releasedConfig, Version: staged.Current}

	s := newGlobalService(releasedService, 0, false)
	s["cmd"] = releasedCommand(version)
	s["configs"] = map[string]any{"prices": map[string]string{"source": releasedConfig}}
	s["container"] = map[string]any{"volumes": []any{map[string]string{"containerPath": "prices", "config": "prices"}}}
	s["labels"] = map[string]string{
		composelabel.Project: projectName, composelabel.Service: releasedService, composelabel.Items: item.Key(),
	}
	waves := []any{map[string]any{"percent": firstWavePercent, "manual": true}, map[string]any{"percent": 50}}
	s["upgradeStrategy"] = map[string]any{
		"minimumHealthCapacity": 0.5, "maximumOverCapacity": 0,
		"rollout": map[string]any{"waves": waves, "pauseSeconds": 1},
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return f.start(ctx, http.MethodPut, projectPath, projects.Submission{
		Units: []projects.Unit{{Kind: projects.ServiceKind, Definition: text}}, Items: []projects.Item{item},
	})
}

func (f *fleetRelease) start(ctx context.Context, method, path string, body any) error {
	var started projectapi.Started
	err := f.rig.send(ctx, method, path, body, &started)
	f.operation = started.Operation
	return err
}

// setOffline returns when the leader has noticed that exactly these workers are offline.
func (f *fleetRelease) setOffline(ctx context.Context, names []string) error {
	f.offline = names
	if _, err := f.queryWorkers(); err != nil {
		return err
	}
	return f.rig.awaitMetric(ctx, "master/slaves_active", f.rig.opts.nodes+voterCount-len(names))
}

func (f *fleetRelease) queryWorkers() (hostStatus, error) {
	faults := map[string]fault{}
	for _, name := range f.offline {
		faults[name] = offline
	}
	return f.rig.queryHosts(hostQuery{Faults: faults})
}

// awaitOperation waits for a state of the last deployment. It fails as soon as that has failed, or the project has a
// problem.
func (f *fleetRelease) awaitOperation(ctx context.Context, isReached func(*projects.OperationStatus) bool) error {
	var failure error
	err := f.rig.await(ctx, func() error {
		var status projects.Status
		if err := f.rig.voters.Machines[0].GetJSON(ctx, projectPath, &status); err != nil {
			return err
		}
		switch op := status.Operation(f.operation); {
		case op == nil:
			failure = errors.New("another operation has replaced the release")
		case op.Failure != nil:
			failure = fmt.Errorf("release %d: %v", op.Release, op.Failure)
		case status.Problem != "":
			failure = errors.New(status.Problem)
		case !isReached(op):
			return fmt.Errorf("release %d is %s: %v", op.Release, op.State, op.Steps)
		}
		return nil
	})
	return errors.Join(err, failure)
}

// awaitSuccess waits until the release has succeeded, and the containers of the online and the offline workers have the
// given versions. That does not depend on what the leader reports.
func (f *fleetRelease) awaitSuccess(ctx context.Context, onlineVersion, offlineVersion int) error {
	hasSucceeded := func(op *projects.OperationStatus) bool { return op.State == projects.Succeeded }
	if err := f.awaitOperation(ctx, hasSucceeded); err != nil {
		return err
	}
	return f.rig.await(ctx, func() error {
		status, err := f.queryWorkers()
		if err != nil {
			return err
		}

		var wrong []string
		for _, name := range f.rig.everyNthWorker(1, 0) {
			version := onlineVersion
			if slices.Contains(f.offline, name) {
				version = offlineVersion
			}
			if !runsVersion(status, name, version) {
				wrong = append(wrong, fmt.Sprint(name, status.Commands[name], status.Files[name]))
			}
		}
		if len(wrong) > 0 {
			return fmt.Errorf("%d workers have the wrong version: %v", len(wrong), wrong)
		}
		return nil
	})
}

// runsVersion reports whether a worker has one container of the project, with the command and the config of a version.
func runsVersion(status hostStatus, worker string, version int) bool {
	return slices.Contains(status.Commands[worker], releasedCommand(version)) &&
		slices.Equal(status.Files[worker], []string{releasedPrices(version)})
}
