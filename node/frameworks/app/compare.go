package app

import (
	"bytes"
	"encoding/json"
)

// Same tells whether instances of one App are as good for another: only that differs which is
// not in their tasks. Marathon starts them all anew for more.
func (a *App) Same(b *App) bool {
	return bytes.Equal(a.task(), b.task())
}

// Equal tells whether nothing differs but when the Apps were made.
func (a *App) Equal(b *App) bool {
	x, y := *a, *b
	x.Version, x.VersionInfo, y.Version, y.VersionInfo = "", VersionInfo{}, "", VersionInfo{}
	return bytes.Equal(encoded(&x), encoded(&y))
}

// task is all that instances are made of.
func (a *App) task() []byte {
	t := *a
	t.Instances, t.Constraints, t.AcceptedResourceRoles, t.Dependencies = 0, nil, nil, nil
	t.BackoffSeconds, t.BackoffFactor, t.MaxLaunchDelaySeconds, t.KillSelection = 0, 0, 0, ""
	t.UpgradeStrategy, t.UnreachableStrategy, t.ReadinessChecks = UpgradeStrategy{}, Unreachable{}, nil
	t.Version, t.VersionInfo = "", VersionInfo{}
	t.ExecutorResources = nil
	if t.Pod != nil { // what they need is in their containers
		pod := *t.Pod
		pod.Executor, t.Pod = Amounts{}, &pod
		t.CPUs, t.Mem, t.Disk, t.GPUs = 0, 0, 0, 0
	}
	t.Labels = nil // the tasks keep those that they were started with
	return encoded(&t)
}

// encoded: maps are written in order.
func encoded(a *App) []byte {
	b, err := json.Marshal(a)
	if err != nil {
		panic(err) // an App was read from JSON
	}
	return b
}
