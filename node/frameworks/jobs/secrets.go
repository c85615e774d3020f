package jobs

import (
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/secrets/catalog"
)

func (j *Job) consumer() catalog.Consumer { return catalog.Consumer{Job: j.ID, Role: j.Run.role()} }

// withSecrets returns a template's definition with the current versions of its secrets and configs. If they cannot be
// resolved, it returns the definition unchanged. Its tasks then fail to start, with the reason.
func (s *Scheduler) withSecrets(t *template) *definition.App {
	if t == nil {
		return nil
	}
	declared := t.potentialApp()
	if declared == nil {
		return nil
	}
	a, err := s.policy.ResolveSecrets(declared, declared, t.def.consumer())
	if err != nil {
		return declared
	}
	return a
}

// checkSecrets returns an error if a new template uses a secret or config that is missing or outside its scope.
func (s *Scheduler) checkSecrets(t *template) error {
	var previous *template
	if j := s.jobs[t.def.ID]; j != nil {
		previous = j.template
	}
	_, err := s.policy.ResolveSecrets(t.app, s.withSecrets(previous), t.def.consumer())
	if err != nil {
		return jobPaths(err, t.def.Run)
	}
	return nil
}

// AssumeSecret makes Check work as if an item were stored, until the returned function is called. The caller must not
// change anything in the meantime.
func (s *Scheduler) AssumeSecret(r catalog.Reference) (restore func()) {
	actual := s.policy
	s.policy = actual.WithNextVersion(r)
	return func() { s.policy = actual }
}

// SecretUses returns the uses of secrets and configs by the jobs that may use an item, or by all jobs if it is nil. If
// change is not nil, they include its effect.
func (s *Scheduler) SecretUses(item, change *catalog.Item) (uses []catalog.Use) {
	var ids []string
	for id, j := range s.jobs {
		if item == nil || j.mayUse(item) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)

	for _, id := range ids {
		j := s.jobs[id]
		var earlier []*definition.App
		for _, r := range sortedRuns(j.active) {
			if r.template != j.template {
				earlier = append(earlier, s.withSecrets(r.template))
			}
		}
		if a := s.withSecrets(j.template); a != nil {
			uses = append(uses, s.policy.SecretUses(j.consumer(), change, a, earlier...)...)
		}
		uses = placement.AddBackupUses(uses, j.consumer(), change, j.Run.Backup)
	}
	return uses
}

func (j *job) mayUse(item *catalog.Item) bool {
	uses := func(t *template) bool { return t != nil && placement.MayUse(t.potentialApp(), item) }
	for _, r := range j.active {
		if r.template != j.template && uses(r.template) {
			return true
		}
	}
	return uses(j.template) || placement.BackupUses(j.Run.Backup, item)
}
