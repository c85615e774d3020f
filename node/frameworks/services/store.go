package services

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/offers/registry"
)

// What is stored, by the beginnings of keys: each service, instance and deployment is an entry of its
// own, so that a change writes little. Fields are only ever added.
const (
	serviceKeys    = "service"   // then the ID, which begins with a slash
	instanceKeys   = "instance/" // then the task's ID
	vacancyKeys    = "vacant/"   // then the last task's ID
	deploymentKeys = "deployment/"
	versionKeys    = "version/" // then the version, and the service's ID
	groupKeys      = "group"    // then the ID, which begins with a slash
	pastKeys       = "past/"    // then the version of a deployment
)

// serviceRecord is a Service without what has entries of its own.
type serviceRecord struct {
	App         *app.App  `json:"app,omitempty"`
	Active      *app.App  `json:"active,omitempty"` // if it is another
	Same        bool      `json:"same,omitempty"`   // Active is App
	Delay       float64   `json:"delay,omitempty"`  // in seconds
	Until       time.Time `json:"until,omitzero"`
	LastFailure *Failure  `json:"lastFailure,omitempty"`
}

// Newer reports whether an entry is a service that the first version with services would run as something else: a pod, one
// with a custom executor, or with an external volume. What follows from it is stored with it or later.
func Newer(e *registry.Entry) bool {
	return strings.HasPrefix(e.GetKey(), serviceKeys+"/") && slices.ContainsFunc([]string{`"pod":{`, `"executorResources":{`, `"external":{`}, func(field string) bool {
		return bytes.Contains(e.GetValue(), []byte(field)) // no text: there the quotes are escaped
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
	r := serviceRecord{App: sv.App, Active: sv.Active, Delay: sv.Delay.Seconds(), Until: sv.Until, LastFailure: sv.LastFailure}
	if r.Same = sv.Active != nil && sv.Active == sv.App; r.Same {
		r.Active = nil
	}
	s.write(serviceKeys+sv.id, r)
}

// load reads what an earlier Scheduler stored.
func (s *Scheduler) load(entries map[string][]byte) error {
	for key, b := range entries {
		if id, ok := strings.CutPrefix(key, serviceKeys); ok && strings.HasPrefix(id, "/") {
			var r serviceRecord
			if err := json.Unmarshal(b, &r); err != nil {
				return fmt.Errorf("stored %s: %w", key, err)
			}
			if r.Same {
				r.Active = r.App
			}
			sv := &Service{
				id: id, Active: r.Active, Delay: seconds(r.Delay), Until: r.Until, LastFailure: r.LastFailure, Instances: map[string]*Instance{},
			}
			s.services[id] = sv
			s.define(sv, r.App)
			if r.App != nil {
				s.noteVersion(r.App.Version)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(entries)) { // versions by their time
		b := entries[key]
		switch {
		case strings.HasPrefix(key, versionKeys):
			a := &app.App{}
			if err := json.Unmarshal(b, a); err != nil {
				return fmt.Errorf("stored %s: %w", key, err)
			}
			if sv := s.services[a.ID]; sv != nil {
				sv.versions = append(sv.versions, a)
			}
		case strings.HasPrefix(key, instanceKeys), strings.HasPrefix(key, vacancyKeys):
			i := Instance{Index: noIndex}
			if err := json.Unmarshal(b, &i); err != nil {
				return fmt.Errorf("stored %s: %w", key, err)
			}
			if i.Dormant && i.Wipe {
				s.addRelease(&i)
			} else if sv := s.services[i.Service]; sv != nil {
				s.index(sv, &i)
			} else if i.vacant() {
				s.write(key, nil)
			}
		case strings.HasPrefix(key, groupKeys+"/"):
			var g Group
			if err := json.Unmarshal(b, &g); err != nil {
				return fmt.Errorf("stored %s: %w", key, err)
			}
			s.indexGroup(key[len(groupKeys):], &g)
		case strings.HasPrefix(key, pastKeys):
			var p past
			if err := json.Unmarshal(b, &p); err != nil {
				return fmt.Errorf("stored %s: %w", key, err)
			}
			s.past = append(s.past, p)
			s.noteVersion(p.Version)
		case strings.HasPrefix(key, deploymentKeys):
			d := &Deployment{}
			if err := json.Unmarshal(b, d); err != nil {
				return fmt.Errorf("stored %s: %w", key, err)
			}
			if err := s.adopt(d, entries[progressKeys+d.ID]); err != nil {
				return fmt.Errorf("stored progress of %s: %w", key, err)
			}
		}
	}
	return nil
}

// noteVersion keeps later versions apart from one that exists.
func (s *Scheduler) noteVersion(version string) {
	if t, err := time.Parse(time.RFC3339Nano, version); err == nil && t.After(s.last) {
		s.last = t
	}
}

// maxVersions are kept of each service.
const maxVersions = 50

func versionKey(a *app.App) string { return versionKeys + a.Version + a.ID }

// storeVersion keeps a definition, so that one can go back to it.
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
