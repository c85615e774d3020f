package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/recovery"
)

// A node does not report the result of a task once a leader has acknowledged it. A one-time instance that no node
// reports after a recovery may therefore have completed, and starts again only if the operator confirms that.

// runsOnce reports whether a second run of a definition's command could do harm. Servers often have the restart policy
// on-failure, and must not wait for the operator.
func runsOnce(a *definition.App) bool {
	serves := len(a.Publish)+len(a.Expose) > 0 || HasHealthChecks(a)
	return !a.RestartsAfterExit(true) || !a.RestartsAfterExit(false) && !serves
}

// unfinishedIndexes returns the sorted indexes at which a one-time service has yet to run to its end.
func (sv *Service) unfinishedIndexes() []int {
	if sv == nil || sv.App == nil || !runsOnce(sv.App) {
		return nil
	}
	exited := map[int]bool{}
	for _, i := range sv.Instances {
		if !i.Spare {
			exited[i.Index] = exited[i.Index] || sv.exited(i) && i.Exit.Config == sv.App.VersionInfo.LastConfigChange
		}
	}
	for index := 0; len(exited) < sv.App.Instances; index++ {
		if !exited[index] {
			exited[index] = false
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(exited)), func(index int) bool { return exited[index] })
}

// mayHaveCompleted reports whether an index waits for the operator. An update or a restart requests a new run.
func (rec *recoverer) mayHaveCompleted(sv *Service, index int) bool {
	r := rec.current
	return r != nil && slices.Contains(r.Unfinished[sv.id], index) &&
		sv.App != nil && runsOnce(sv.App) && sv.App.VersionInfo.LastConfigChange <= r.Version
}

// expectResult records that the scheduler will receive the result of a reported task.
func (rec *recoverer) expectResult(i *Instance) {
	r := rec.current
	if at := slices.Index(r.Unfinished[i.Service], i.Index); at >= 0 {
		r.Unfinished[i.Service] = slices.Delete(r.Unfinished[i.Service], at, at+1)
		rec.write(recoveryKey, r)
	}
}

func (rec *recoverer) describeCompletion(sv *Service) []recovery.Difference {
	indexes := slices.DeleteFunc(sv.unfinishedIndexes(), func(index int) bool { return !rec.mayHaveCompleted(sv, index) })
	if len(indexes) == 0 {
		return nil
	}
	d := recovery.NewDifference(recovery.Completion, sv.id,
		"%s waits for confirmation to start: its restartPolicy is %s, and %d of its "+
			"instances may have completed since the recovered state was saved", sv.id, sv.App.RestartPolicy, len(indexes))
	if rec.current.Incomplete() {
		d.Remedy = "wait until all nodes have reported"
		return []recovery.Difference{d}
	}
	release := func() {
		delete(rec.current.Unfinished, sv.id)
		rec.write(recoveryKey, rec.current)
	}
	d.Remedy = fmt.Sprintf("confirm this if %s is a server; otherwise check whether it has done its work", sv.id)
	d.Confirm, d.OnConfirm = "run these instances again", func(time.Time) error {
		release()
		return nil
	}
	if sv.Active == nil || !sameConfig(sv.target(), sv.App) {
		d.Remedy += "; if so, discard this when its dependencies are ready"
		return []recovery.Difference{d}
	}
	d.Discard, d.OnDiscard = "record them as completed", func(now time.Time) {
		for _, index := range indexes {
			rec.markCompleted(now, sv, index)
		}
		release()
	}
	return []recovery.Difference{d}
}

func (rec *recoverer) markCompleted(now time.Time, sv *Service, index int) {
	config := sv.definitionFor(index).VersionInfo.LastConfigChange
	instances := slices.DeleteFunc(sv.instancesAt(index), func(i *Instance) bool { return i.Spare })
	if len(instances) == 0 {
		sv.keepIndex(&Instance{Index: index, Exit: &Exit{Config: config}}, false)
	}
	for _, i := range instances {
		i.Exit = &Exit{Task: i.Task, Agent: i.Agent, Host: i.Host, Config: config}
		rec.storeInstance(i)
		if !i.Dormant { // its node is lost
			rec.kill(now, i)
		}
	}
}
