package workload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"muster/deploy/faults/history"
	"muster/node/client"
	"muster/offers/mesos/master"
)

// Builtin is a workload for the built-in service and job schedulers. It scales, updates, rolls back and kills two
// services, of which one has persistent volumes. It also runs jobs. It never wipes a volume. The tasks record their
// actions in a Journal.
type Builtin struct {
	Journal Journal
	Log     *history.Log
	Seed    uint64
	Nodes   []*client.Client

	random *rand.Rand
}

const requestInterval = 1500 * time.Millisecond

// These are the commands of the tasks. The database writes a random marker into an empty volume, and exits if the disk
// is full. On releases that do not provide an instance index, it reports the index as "-". It locks a file
// outside the nodes' disks, which detects a second process with the same data. It crashes after 15 seconds, so
// that some crashes happen while its node has no leader. See Journal.EndCrashes.
const (
	databaseCommand = `sleep $DELAY; test -s data/mark || cat /proc/sys/kernel/random/uuid >data/mark
		test -s data/mark || exit 1
		echo "` + history.Mounted + ` /db ${MUSTER_INSTANCE:--} $(cat data/mark)" >>` + journalInTask + `
		exec 9>>` + journalDirInTask + `/lock-$(cat data/mark)
		flock -n -E 42 9; test $? = 42 &&
			echo "` + history.Duplicate + ` /db ${MUSTER_INSTANCE:--} $(cat data/mark)" >>` + journalInTask + `
		sleep 15; test -e ` + journalDirInTask + `/` + noCrashesName + ` && exec sleep 9999
		exit 1`
	jobCommand = `echo "` + history.Started + ` $METRONOME_JOB_ID $METRONOME_RUN_ID" >>` + journalInTask + `
		sleep 2
		echo "` + history.Finished + ` $METRONOME_JOB_ID $METRONOME_RUN_ID" >>` + journalInTask
)

type object = map[string]any

var (
	serviceIDs = []string{"/db", "/web"}
	jobIDs     = []string{history.ParentJob, history.ChildJob, history.ScheduledJob}
)

// Run sends requests until ctx is cancelled. Requests fail while the cluster has faults, and are not repeated.
func (b *Builtin) Run(ctx context.Context) {
	b.random = rand.New(rand.NewPCG(b.Seed, 4))
	requests := []func(context.Context) error{
		b.deploy, b.deploy, b.rollBack, b.restart, b.kill, b.startJob, b.startJob, b.defineMissing,
	}
	tick := time.NewTicker(requestInterval)
	defer tick.Stop()
	for next := b.defineMissing; ; next = requests[b.random.IntN(len(requests))] {
		request := &history.Request{}
		if err := next(ctx); err != nil {
			request.Err = err.Error()
		}
		b.Log.Add(history.Record{Request: request})
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (b *Builtin) send(ctx context.Context, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return b.Nodes[b.random.IntN(len(b.Nodes))].SendJSON(ctx, method, path, body, into)
}

func hasStatus(err error, code int) bool {
	status, ok := errors.AsType[*client.StatusError](err)
	return ok && status.Code == code
}

func (b *Builtin) anyService() string { return serviceIDs[b.random.IntN(len(serviceIDs))] }

func (b *Builtin) journalVolume() object {
	return object{"containerPath": journalDirInTask, "hostPath": b.Journal.Dir, "mode": "RW"}
}

// service returns a random service definition. Its variable DELAY varies, so that applying a new definition restarts
// the instances.
func (b *Builtin) service(id string) object {
	definition := object{
		"id": id, "cmd": "exec sleep 9999", "cpus": cpus, "mem": 32, "instances": 1 + b.random.IntN(3),
		"env": object{"DELAY": fmt.Sprint(b.random.IntN(2))}, "maxLaunchDelaySeconds": 5,
	}
	if id == "/db" {
		definition["cmd"] = databaseCommand
		definition["container"] = object{"volumes": []object{
			{"containerPath": "data", "mode": "RW", "persistent": object{"size": 2}}, b.journalVolume(),
		}}
	} else {
		definition["networks"] = []object{{"mode": "container", "name": "muster"}}
		definition["container"] = object{"type": "MESOS"}
	}
	return definition
}

// defineMissing creates the services and jobs that do not exist, for example after a restore from an early snapshot.
func (b *Builtin) defineMissing(ctx context.Context) error {
	var errs []error
	create := func(path string, definition object) {
		if err := b.send(ctx, http.MethodPost, path, definition, nil); !hasStatus(err, http.StatusConflict) {
			errs = append(errs, err)
		}
	}
	for _, id := range serviceIDs {
		create("/v2/apps", b.service(id))
	}
	for _, id := range jobIDs {
		job := object{"id": id, "run": object{
			"cmd": jobCommand, "cpus": cpus, "mem": 32, "volumes": []object{b.journalVolume()},
		}}
		switch id {
		case history.ChildJob:
			job["dependencies"] = []object{{"id": history.ParentJob}}
		case history.ScheduledJob:
			job["schedules"] = []object{{"id": "minutely", "cron": "* * * * *"}}
		}
		create("/v0/scheduled-jobs", job)
	}
	return errors.Join(errs...)
}

func (b *Builtin) deploy(ctx context.Context) error {
	id := b.anyService()
	return b.send(ctx, http.MethodPut, "/v2/apps"+id+"?force=true", b.service(id), nil)
}

// rollBack starts a restart of a service, and rolls it back while the instances are still stopping or starting.
func (b *Builtin) rollBack(ctx context.Context) error {
	var started struct{ DeploymentID string }
	if err := b.send(ctx, http.MethodPost, "/v2/apps"+b.anyService()+"/restart?force=true", nil, &started); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Duration(b.random.IntN(300)) * time.Millisecond):
	}
	err := b.send(ctx, http.MethodDelete, "/v2/deployments/"+started.DeploymentID, nil, nil)
	if hasStatus(err, http.StatusNotFound) { // the deployment or run has already completed
		return nil
	}
	return err
}

func (b *Builtin) restart(ctx context.Context) error {
	return b.send(ctx, http.MethodPost, "/v2/apps"+b.anyService()+"/restart?force=true", nil, nil)
}

func (b *Builtin) kill(ctx context.Context) error {
	return b.send(ctx, http.MethodDelete, "/v2/apps"+b.anyService()+"/tasks", nil, nil)
}

func (b *Builtin) startJob(ctx context.Context) error {
	return b.send(ctx, http.MethodPost, "/v1/jobs/"+history.ParentJob+"/runs", nil, nil)
}

// Converged returns an error unless all deployments and job runs have ended and all instances are running. It also
// returns the job runs that the scheduler lists as successful. Call it only after Run has returned.
func (b *Builtin) Converged(ctx context.Context) (succeeded []history.WorkloadEvent, err error) {
	var services struct {
		Apps []struct {
			ID                      string
			Instances, TasksRunning int
			Deployments             []json.RawMessage
		}
	}
	if err := b.send(ctx, http.MethodGet, "/v2/apps", nil, &services); err != nil {
		return nil, err
	}
	for _, a := range services.Apps {
		if a.TasksRunning != a.Instances || len(a.Deployments) > 0 {
			return nil, fmt.Errorf("%s runs %d of %d instances, with %d deployments",
				a.ID, a.TasksRunning, a.Instances, len(a.Deployments))
		}
	}
	var jobs []struct {
		ID         string
		ActiveRuns []struct{ ID, Status string }
		History    struct{ SuccessfulFinishedRuns []struct{ ID string } }
	}
	if err := b.send(ctx, http.MethodGet, "/v1/jobs?embed=activeRuns&embed=history", nil, &jobs); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		if len(j.ActiveRuns) > 0 {
			return nil, fmt.Errorf("job %s has active runs: %v", j.ID, j.ActiveRuns)
		}
		for _, r := range j.History.SuccessfulFinishedRuns {
			succeeded = append(succeeded, history.WorkloadEvent{Event: history.Succeeded, Owner: j.ID, Key: r.ID})
		}
	}
	return succeeded, nil
}

// Delete deletes the services and jobs. It returns an error while any of them still exists or resources are still
// reserved, so the caller should retry.
func (b *Builtin) Delete(ctx context.Context) error {
	for _, path := range []string{
		"/v2/apps/db?force=true", "/v2/apps/web?force=true",
		"/v1/jobs/" + history.ChildJob + "?stopCurrentJobRuns=true",
		"/v1/jobs/" + history.ParentJob + "?stopCurrentJobRuns=true",
		"/v1/jobs/" + history.ScheduledJob + "?stopCurrentJobRuns=true",
	} {
		if err := b.send(ctx, http.MethodDelete, path, nil, nil); err != nil && !hasStatus(err, http.StatusNotFound) {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := b.Nodes[0].Get(ctx, master.Call_GET_AGENTS)
	for _, a := range answer.GetGetAgents().GetAgents() {
		for _, r := range a.GetTotalResources() {
			if len(r.GetReservations()) > 0 {
				return fmt.Errorf("%s still has %s reserved", a.GetAgentInfo().GetHostname(), r.GetName())
			}
		}
	}
	return err
}
