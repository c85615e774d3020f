package services

import (
	"cmp"
	"maps"
	"slices"

	"muster/node/frameworks/app"
)

// Plan returns the steps that a change would take now. What is new in it has no version.
func (s *Scheduler) Plan(c Change) ([]Step, error) {
	c = maps.Clone(c)
	if err := s.resolve(c); err != nil {
		return nil, err
	}
	if err := s.assignServicePorts(c); err != nil {
		return nil, err
	}
	return s.plan(s.stamped(c, ""), nil), nil
}

// stamped returns a change with all that definitions get here.
func (s *Scheduler) stamped(c Change, version string) Change {
	out := Change{}
	for id, next := range c {
		if out[id] = stamped(s.App(id), next, version); next == nil || out[id].VersionInfo.LastConfigChange != version {
			continue
		}
		if had := s.running(id, next); had != "" && next.VersionInfo.LastConfigChange != restartNow {
			out[id].VersionInfo.LastConfigChange = had
		}
	}
	return out
}

// running is the configuration of instances that do for a definition though the present one is another: who goes
// back to it keeps them.
func (s *Scheduler) running(id string, next *app.App) string {
	sv := s.services[id]
	if sv == nil {
		return ""
	}
	configs := map[string]bool{}
	for _, i := range sv.Instances {
		configs[i.Config] = i.Killed.IsZero() || configs[i.Config]
	}
	for _, a := range slices.Backward(sv.versions) {
		if config := a.VersionInfo.LastConfigChange; configs[config] && a.Same(next) {
			return config
		}
	}
	return ""
}

// stamped returns a definition with its version. Instances of the one before stay where their tasks would be the same.
func stamped(before, next *app.App, version string) *app.App {
	if next == nil || before == next {
		return next
	}
	a := *next
	forced := a.VersionInfo.LastConfigChange == restartNow
	if before != nil && !forced && before.Equal(next) {
		return before
	}
	a.Version, a.VersionInfo = version, app.VersionInfo{LastScaling: version, LastConfigChange: version}
	if before != nil && !forced && before.Same(&a) {
		a.VersionInfo.LastConfigChange = before.VersionInfo.LastConfigChange
		if before.Instances == a.Instances {
			a.VersionInfo.LastScaling = before.VersionInfo.LastScaling
		}
	}
	return &a
}

// restartNow marks a definition of which all instances are to be started anew.
const restartNow = "restart"

// Restarted returns a definition that starts all instances anew.
func Restarted(a *app.App) *app.App {
	next := *a
	next.Version, next.VersionInfo.LastConfigChange = "", restartNow
	return &next
}

// plan lists what is to be done: what goes, what is new, and the rest by what it depends on.
func (s *Scheduler) plan(c Change, unfinished []string) []Step {
	depths := s.depths(c)
	levels := make([]Step, len(c)+2)
	add := func(level int, action, id string) {
		of := cmp.Or(c[id], s.App(id))
		levels[level].Actions = append(levels[level].Actions, Action{action, id, of != nil && of.Pod != nil})
	}
	for _, id := range slices.Sorted(maps.Keys(c)) {
		next, active := c[id], (*app.App)(nil)
		if sv := s.services[id]; sv != nil {
			active = sv.Active
		}
		switch {
		case next == nil:
			add(0, stop, id)
		case active == nil:
			add(1, start, id)
			add(2+depths[id], scale, id)
		case next.VersionInfo.LastConfigChange != active.VersionInfo.LastConfigChange && next.Instances > 0:
			add(2+depths[id], restart, id)
		case next.Instances != active.Instances || slices.Contains(unfinished, id):
			add(2+depths[id], scale, id)
		}
	}
	return slices.DeleteFunc(levels, func(st Step) bool { return len(st.Actions) == 0 })
}

// depths says how many of the services stand one upon the other below each.
func (s *Scheduler) depths(c Change) map[string]int {
	out := map[string]int{}
	var of func(id string, above []string) int
	of = func(id string, above []string) int {
		if d, known := out[id]; known || c[id] == nil || slices.Contains(above, id) {
			return d
		}
		deepest, needs := 0, s.dependencies(c[id])
		if len(needs) == 0 {
			out[id] = 0
			return 0
		}
		for other := range c {
			if other != id && slices.ContainsFunc(needs, func(d string) bool { return Within(other, d) }) {
				deepest = max(deepest, 1+of(other, append(above, id)))
			}
		}
		out[id] = deepest
		return deepest
	}
	for id := range c {
		of(id, nil)
	}
	return out
}
