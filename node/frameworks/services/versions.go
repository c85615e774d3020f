package services

import (
	"encoding/json"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

// maxVersions is how many definitions are kept for each service.
const maxVersions = 50

// probation is how long after a deployment a failing instance removes the stable mark of its version. Without a health
// check, an instance is ready as soon as it runs, even if it crashes a moment later.
const probation = 30 * time.Second

// Version is an entry in a service's version history.
type Version struct {
	App    *definition.App
	Number int  // counts from 1, and does not change when older versions are deleted
	Stable bool // all instances of this version became ready
	Images tasklabel.ImagePins
}

// mark holds what is stored about a version in addition to its definition.
type mark struct {
	Number      int       `json:"versionNumber,omitempty"`
	StableSince time.Time `json:"stableSince,omitzero"`
	imageChoice
	// PulledUntil holds the definition.Timestamp at which the last pull of each tag expires; see RecordPull.
	PulledUntil map[string]string `json:"pulledUntil,omitempty"`
	// Abandoned means that another configuration replaced this version before it had passed all of its waves.
	Abandoned bool `json:"abandoned,omitempty"`
	// OwnLimits means that the definition has limits, and that its author has chosen them; see derivedlimits.go.
	OwnLimits bool `json:"ownLimits,omitempty" since:"8,optional"`
}

// versionRecord is a stored version.
type versionRecord struct {
	*definition.App
	mark
	definition.DefaultsMark
}

func versionKey(a *definition.App) string { return versionKeys + a.Version + a.ID }

// History returns a service's stored versions, newest first.
func (s *Scheduler) History(id string) (out []Version) {
	if sv := s.services[id]; sv != nil && sv.App != nil {
		for n, m := range slices.Backward(sv.marks) {
			out = append(out, Version{sv.versions[n], m.Number, !m.StableSince.IsZero(), m.Images})
		}
	}
	return out
}

// versionsWithImages is how many of a service's newest versions keep their pushed tags from expiring. With maxVersions,
// 20 services could use a group's whole share of image names.
const versionsWithImages = 10

// KeptDefinitions returns the definitions whose images must not expire: those in use, and each service's newest ones.
func (s *Scheduler) KeptDefinitions() []*definition.App {
	all := s.Definitions(true)
	for _, sv := range s.services {
		all = append(all, sv.versions[max(0, len(sv.versions)-versionsWithImages):]...)
	}
	return all
}

// VersionNumber returns the number of a service's latest version, or 0 if it has none.
func (s *Scheduler) VersionNumber(id string) int { return s.services[id].versionNumber() }

func (sv *Service) versionNumber() int {
	if sv == nil || len(sv.marks) == 0 {
		return 0
	}
	return sv.marks[len(sv.marks)-1].Number
}

// isFailureOf reports whether a task of a configuration had a failure, which may be nil. A rollback reuses the timestamp
// of a configuration that still runs, so a later version need not belong to it.
func (sv *Service) isFailureOf(config string, f *Failure) bool {
	if f == nil {
		return false
	}
	for _, a := range slices.Backward(sv.versions) {
		if a.Version == f.Version {
			return a.VersionInfo.LastConfigChange == config
		}
	}
	return f.Version >= config
}

// loadVersion restores a version. Versions must be loaded oldest first.
func (s *Scheduler) loadVersion(value []byte) error {
	r := versionRecord{App: &definition.App{}}
	if err := json.Unmarshal(value, &r); err != nil {
		return err
	}
	if sv := s.services[r.ID]; sv != nil {
		sv.versions, sv.marks = append(sv.versions, r.App), append(sv.marks, r.mark)
	}
	return nil
}

// storeVersion adds a service's definition to its version history, for rollbacks. images applies only to a new
// configuration.
func (sv *Service) storeVersion(images imageChoice) {
	if sv.App == nil {
		return
	}
	if n := sv.firstVersionOf(sv.App); n >= 0 {
		images = sv.marks[n].imageChoice
	}
	ownLimits := hasLimits(sv.App) && !sv.mayHaveDerivedLimits(sv.App)
	sv.versions = append(sv.versions, sv.App)
	sv.marks = append(sv.marks, mark{Number: sv.versionNumber() + 1, imageChoice: images, OwnLimits: ownLimits})
	sv.writeVersion(len(sv.versions) - 1)
	for len(sv.versions) > maxVersions {
		sv.write(versionKey(sv.versions[0]), nil)
		sv.versions, sv.marks = sv.versions[1:], sv.marks[1:]
	}
}

func (sv *Service) writeVersion(n int) {
	sv.write(versionKey(sv.versions[n]), versionRecord{App: sv.versions[n], mark: sv.marks[n]})
}

// markAbandoned marks the latest version if next replaces it before its final wave has finished. next may be nil.
func (sv *Service) markAbandoned(next *definition.App) {
	n := len(sv.marks) - 1
	if n >= 0 && sv.App.UpdatesInWaves() && sv.Active != nil && !sameConfig(sv.App, sv.Active) &&
		(next == nil || !sameConfig(sv.App, next)) {
		sv.marks[n].Abandoned = true
		sv.writeVersion(n)
	}
}

// wasAbandoned reports whether the last rollout of a definition's configuration was abandoned.
func (sv *Service) wasAbandoned(a *definition.App) bool {
	for n, v := range slices.Backward(sv.versions) {
		if sameConfig(v, a) {
			return sv.marks[n].Abandoned
		}
	}
	return false
}

// markStable marks the version that is being deployed as stable once all of its instances are ready. It does not wait
// for the other services of the deployment.
func (u updater) markStable() {
	n, a := len(u.marks)-1, u.App
	onTrial := u.openTrial() != nil
	if (u.deployment == nil && !onTrial) || a == nil || a != u.Active || a.Instances == 0 || n < 0 {
		return
	}
	crashed := u.LastFailure != nil && u.LastFailure.Version == a.Version && len(a.HealthChecks) == 0 &&
		!u.wasBroken(u.LastFailure.Agent)
	if onTrial { // it settles only when the replacements of failed instances are stable
		crashed = u.failedExit() != nil
	}
	if u.marks[n].StableSince.IsZero() && !crashed && !u.neverHealthy && u.settled(u.now) {
		u.marks[n].StableSince = u.now
		u.writeVersion(n)
	}
}

// revokeStable removes the stable mark of the latest version if one of its instances has failed during probation.
func (u updater) revokeStable(i *Instance) {
	n := len(u.marks) - 1
	if n < 0 || i.Config != u.versions[n].VersionInfo.LastConfigChange || u.wasBroken(i.Agent) {
		return
	}
	if since := u.marks[n].StableSince; !since.IsZero() && u.now.Sub(since) < probation {
		u.marks[n].StableSince = time.Time{}
		u.writeVersion(n)
	}
}

// optionsOf returns the Compose options of a definition, which may be nil.
func optionsOf(a *definition.App) (none composelabel.Options) {
	if a == nil {
		return none
	}
	return composelabel.Parse(a.Labels)
}
