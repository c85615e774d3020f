package services

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/registry"
)

// Key prefixes of the stored entries. Each service, instance and deployment has its own entry, so that a change
// writes little. Fields are only ever added.
const (
	serviceKeys    = "service"   // then the ID, which begins with a slash
	instanceKeys   = "instance/" // then the task's ID
	vacancyKeys    = "vacant/"   // then the last task's ID
	deploymentKeys = "deployment/"
	versionKeys    = "version/" // then the version, and the service's ID
	groupKeys      = "group"    // then the ID, which begins with a slash
	pastKeys       = "past/"    // then the version of a deployment
)

// serviceRecord is a stored Service, without its instances and versions.
type serviceRecord struct {
	App         *app.App  `json:"app,omitempty"`
	Active      *app.App  `json:"active,omitempty"` // set only if it differs from App
	Same        bool      `json:"same,omitempty"`   // Active is App
	Delay       float64   `json:"delay,omitempty"`  // in seconds
	Until       time.Time `json:"until,omitzero"`
	LastFailure *Failure  `json:"lastFailure,omitempty"`
}

// Newer reports whether an entry is a service that the first release with services would misread: a pod, or one with
// a custom executor or an external volume. The entries that depend on it are stored with it or later.
func Newer(e *registry.Entry) bool {
	fields := []string{`"pod":{`, `"executorResources":{`, `"external":{`}
	return strings.HasPrefix(e.GetKey(), serviceKeys+"/") && slices.ContainsFunc(fields, func(field string) bool {
		return bytes.Contains(e.GetValue(), []byte(field)) // cannot match inside a string, where quotes are escaped
	})
}

// instanceKey returns where an instance is stored. Vacant instances have their own prefix, because an earlier release
// that leads during an upgrade would wait for their volumes.
func instanceKey(i *Instance) string {
	if i.vacant() {
		return vacancyKeys + i.Task
	}
	return instanceKeys + i.Task
}

func (s *Scheduler) write(key string, v any) { s.driver.Write(key, v) }

func (s *Scheduler) storeInstance(i *Instance) { s.write(instanceKey(i), i) }

func (s *Scheduler) storeService(sv *Service) {
	if sv.placeholder != nil && sv.App == sv.placeholder {
		return // keep the unreadable entry until a user replaces or deletes the service
	}
	r := serviceRecord{App: sv.App, Active: sv.Active, Delay: sv.Delay.Seconds(), Until: sv.Until, LastFailure: sv.LastFailure}
	if r.Same = sv.Active != nil && sv.Active == sv.App; r.Same {
		r.Active = nil
	}
	s.write(serviceKeys+sv.id, r)
}

// noteVersion makes all future versions later than the given one.
func (s *Scheduler) noteVersion(version string) {
	if t, err := time.Parse(time.RFC3339Nano, version); err == nil && t.After(s.last) {
		s.last = t
	}
}

// maxVersions is how many definitions are kept for each service.
const maxVersions = 50

func versionKey(a *app.App) string { return versionKeys + a.Version + a.ID }

// storeVersion adds a service's definition to those that it can be rolled back to.
func (s *Scheduler) storeVersion(sv *Service) {
	if sv.App == nil {
		return
	}
	s.write(versionKey(sv.App), sv.App)
	sv.versions = append(sv.versions, sv.App)
	for len(sv.versions) > maxVersions {
		s.write(versionKey(sv.versions[0]), nil)
		sv.versions = sv.versions[1:]
	}
}
