package jobs

import (
	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

// defaultsToBatch reports whether the job's tasks are in the batch class although it names none. The jobs of a Compose
// project run like the project's other containers.
func (j *Job) defaultsToBatch() bool {
	return j.Run.CPUClass == "" && !j.Run.Revocable && j.Labels[composelabel.Service] == ""
}

// EffectiveTemplates is like Templates(false), but a job that is batch by default has that class in its definition.
func (s *Scheduler) EffectiveTemplates() map[string]*definition.App {
	all := map[string]*definition.App{}
	for id, templates := range s.Templates(false) {
		a := templates[0]
		if s.jobs[id].template.def.defaultsToBatch() {
			a = new(*a)
			a.CPUClass = tasklabel.BatchClass
		}
		all[id] = a
	}
	return all
}
