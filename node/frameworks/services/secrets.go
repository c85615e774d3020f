package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/secrets/catalog"
)

func consumerOf(a *definition.App) catalog.Consumer {
	return catalog.Consumer{Service: a.ID, Role: a.Role}
}

// resolveSecrets selects the versions of the secrets and configs in c. It modifies c in place. A change that does not
// restart the instances, such as scaling, keeps their versions.
func (s *Scheduler) resolveSecrets(c Change) error {
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(c)) {
		before, next := s.App(id), c[id]
		if next == nil || len(next.Secrets)+len(next.Configs) == 0 ||
			before != nil && next.VersionInfo.LastConfigChange != restartNow && hasSameTasks(before, next) {
			continue
		}
		var err error
		c[id], err = s.policy.ResolveSecrets(next, before, consumerOf(next))
		errs = append(errs, err)
	}
	return definition.Join(errs...)
}

// checkRouteSecrets returns an error if a route of a requested definition cannot use its secret. sv is the existing
// service, or nil. The routes of a rollback count as accepted, so that a failed update can always be undone.
func (s *Scheduler) checkRouteSecrets(sv *Service, next *definition.App, u Update) error {
	if next == nil {
		return nil
	}
	var accepted []*definition.App
	if sv != nil {
		accepted = append(accepted, sv.App, sv.Active, sv.rollbackTarget())
	}
	if u.rollsBack(s.App(next.ID)) {
		accepted = append(accepted, next)
	}
	return s.policy.CheckRouteSecrets(next, consumerOf(next), accepted...)
}

// hasSameTasks is like SameRunSpec, but ignores the mode, which changes when a global service is stopped or resumed.
func hasSameTasks(before, next *definition.App) bool {
	inEarlierMode := *next
	inEarlierMode.Replication = before.Replication
	return before.SameRunSpec(&inEarlierMode)
}

// AssumeSecrets makes the Scheduler plan as if the items were stored, until the returned function is called. The caller
// must not deploy anything in the meantime.
func (s *Scheduler) AssumeSecrets(items ...catalog.Reference) (restore func()) {
	actual := s.policy
	for _, r := range items {
		s.policy = s.policy.WithNextVersion(r)
	}
	return func() { s.policy = actual }
}

// possibleUsers returns the sorted IDs of the services that may use an item, or of all services if it is nil.
func (s *Scheduler) possibleUsers(item *catalog.Item) (ids []string) {
	for id, sv := range s.services {
		if item == nil || sv.mayUse(item) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (sv *Service) mayUse(item *catalog.Item) bool {
	definitions := []*definition.App{sv.App, sv.Active, sv.rollbackTarget()}
	if slices.ContainsFunc(definitions, func(a *definition.App) bool { return placement.MayUse(a, item) }) {
		return true
	}
	// Instances can have definitions and items of their own; see earlierDefinitions and nodeValues.
	return sv.isService() && (sv.App.UpdatesInWaves() || len(sv.App.NodeLabels)+len(sv.nodeValues()) > 0)
}

// SecretUses returns the uses of secrets and configs by the services that may use an item, or by all services if it is
// nil. If change is not nil, they include its effect.
func (s *Scheduler) SecretUses(item, change *catalog.Item) (uses []catalog.Use) {
	for _, id := range s.possibleUsers(item) {
		if sv := s.services[id]; sv.isService() {
			shared := s.policy.SecretUses(consumerOf(sv.App), change, sv.App, sv.earlierDefinitions()...)
			shared = s.policy.AddRouteUses(shared, consumerOf(sv.App), change, sv.App, sv.Active, sv.rollbackTarget())
			uses = append(uses, placement.AddNodeUses(shared, consumerOf(sv.App), change, sv.nodeValues())...)
			uses = placement.AddBackupUses(uses, consumerOf(sv.App), change, sv.App.Backup)
		}
		if change != nil {
			uses = append(uses, s.services[id].earlierUses(change)...)
		}
	}
	return uses
}

// earlierUses returns the uses by definitions that a rollback or a cancellation would restore. They only limit who may
// make the change, because a restored definition gets the latest versions.
func (sv *Service) earlierUses(change *catalog.Item) (uses []catalog.Use) {
	for _, a := range []*definition.App{sv.Active, sv.rollbackTarget()} {
		if a == nil || a == sv.App {
			continue
		}
		for _, u := range sv.policy.SecretUses(consumerOf(a), change, a) {
			uses = append(uses, catalog.Use{Consumer: u.Consumer, Kind: u.Kind, Name: u.Name, Confined: u.Confined})
		}
	}
	return uses
}

// RollSecrets starts a deployment for the services that use outdated versions of secrets or configs. It returns a
// warning for each service that cannot be updated.
func (s *Scheduler) RollSecrets(now time.Time) (warnings []string) {
	s.secretsRolled = true
	return s.RollUsersOf(now, nil)
}

// RollUsersOf is RollSecrets for the services that may use an item, or for all services if it is nil.
func (s *Scheduler) RollUsersOf(now time.Time, item *catalog.Item) (warnings []string) {
	c := Change{}
	for _, id := range s.possibleUsers(item) {
		a := s.App(id)
		if a == nil {
			continue
		}
		if len(a.NodeLabels)+len(s.services[id].nodeValues()) > 0 {
			s.changed[id], s.services[id].scope = true, scope{} // see compareNodeValues
		}
		if next, err := s.policy.ResolveSecrets(a, a, consumerOf(a)); err != nil {
			warnings = append(warnings, fmt.Sprintf("service %s was not restarted: %v", id, err))
		} else if s.policy.MustRoll(a, next) {
			c[id] = next
		}
	}
	if len(c) == 0 || s.roll(now, c) == nil {
		return warnings
	}
	for _, id := range slices.Sorted(maps.Keys(c)) { // one invalid service must not hold back the others
		if err := s.roll(now, Change{id: c[id]}); err != nil {
			warnings = append(warnings, fmt.Sprintf("service %s was not restarted: %v", id, err))
		}
	}
	return warnings
}

// roll deploys definitions with new versions of secrets. It overrides running deployments, because they may be waiting
// for exactly this change, such as a corrected password. The new deployment inherits their locks and deadlines, and a
// rollback of it also reverts them.
func (s *Scheduler) roll(now time.Time, c Change) error {
	p, err := s.propose(now, Update{Services: c, Force: true, automatic: true})
	if err != nil {
		return err
	}
	d := s.startDeployment(now, p, "")
	d.Previous, d.Automatic = maps.Clone(d.Previous), true // the history shares the original map
	for _, old := range p.overridden {
		for id, before := range old.Previous {
			if _, continued := d.Previous[id]; continued {
				d.Previous[id] = before
			}
		}
		d.Automatic, d.Undo = d.Automatic && old.Automatic, cmp.Or(d.Undo, old.Undo)
	}
	s.write(deploymentKeys+d.ID, d)
	s.enableUndo(now, d)
	return nil
}
