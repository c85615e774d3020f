package dns

import (
	"cmp"
	"slices"

	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// sortedRun is a run of the view's tasks, sorted by bucket. It is immutable, and valid while a view has the run.
type sortedRun struct {
	parts     []bucketPart
	onVolumes []*mesos.Task // the tasks that can supersede others, or be superseded
}

// bucketPart holds the tasks of one run that belong in one bucket.
type bucketPart struct {
	key   string
	tasks []*mesos.Task
}

func sortRun(run []*mesos.Task) *sortedRun {
	r := &sortedRun{}
	var name string
	var keys []string
	for _, t := range run {
		// Tasks are ordered by ID, so neighbors usually have the same name.
		if next := cmp.Or(t.GetDiscovery().GetName(), t.GetName()); keys == nil || next != name {
			name = next
			keys = bucketKeys(name)
		}
		for _, key := range keys {
			r.add(key, t)
		}
		if slices.ContainsFunc(t.GetLabels().GetLabels(), isGeneration) {
			r.onVolumes = append(r.onVolumes, t)
		}
	}
	return r
}

func isGeneration(l *mesos.Label) bool { return l.GetKey() == generation.Label }

func (r *sortedRun) add(key string, t *mesos.Task) {
	at := slices.IndexFunc(r.parts, func(p bucketPart) bool { return p.key == key })
	if at < 0 {
		at = len(r.parts)
		r.parts = append(r.parts, bucketPart{key: key})
	}
	r.parts[at].tasks = append(r.parts[at].tasks, t)
}
