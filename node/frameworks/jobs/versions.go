package jobs

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// maxVersions is how many definitions are kept for each job.
const maxVersions = 20

// Version is an entry in a job's version history.
type Version struct {
	Number    int        `json:"number"`        // counts from 1, and does not change when older versions are deleted
	Time      time.Time  `json:"time,omitzero"` // zero if it is unknown
	Job       *Job       `json:"job"`
	Schedules []Schedule `json:"schedules,omitempty"`
	Stable    bool       `json:"stable,omitempty"` // a run of this version has succeeded

	stored bool
}

// versionKey pads the number, so that the keys sort by version.
func versionKey(job string, number int) string {
	return fmt.Sprintf("%s%s/%09d", versionPrefix, job, number)
}

// Versions returns a job's versions, newest first. A job that exists has at least one.
func (s *Scheduler) Versions(id string) []Version {
	j := s.jobs[id]
	if j == nil {
		return nil
	}
	out := slices.Clone(j.versions)
	slices.Reverse(out)
	return out
}

// KeptImages returns the images of all versions and runs, in no particular order. It includes quarantined jobs.
func (s *Scheduler) KeptImages() (names []string) {
	add := func(j *Job) {
		if j != nil && j.Run.Docker != nil {
			names = append(names, j.Run.Docker.Image)
		}
		if j != nil && j.Run.UCR != nil {
			names = append(names, j.Run.UCR.Image.ID)
		}
	}
	for _, j := range s.jobs {
		for _, v := range j.versions {
			add(v.Job)
		}
	}
	for _, r := range s.runs {
		add(r.Definition)
	}
	return names
}

// addVersion appends the job's definition to its history, unless it equals the latest version.
func (j *job) addVersion(now time.Time) {
	v := Version{Number: 1, Time: now, Job: j.Job, Schedules: j.schedules}
	if len(j.versions) > 0 {
		last := j.versions[len(j.versions)-1]
		if sameDefinition(last.Job, v.Job) && slices.Equal(last.Schedules, v.Schedules) {
			return
		}
		v.Number = last.Number + 1
	}
	j.versions = append(j.versions, v)
}

// sameDefinition compares jobs by their JSON, because an empty list and a missing one are stored in the same way.
func sameDefinition(a, b *Job) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// storeVersions stores the versions that have changed, and deletes the oldest ones if there are too many.
func (s *Scheduler) storeVersions(j *job) {
	for i := range j.versions {
		if v := &j.versions[i]; !v.stored {
			v.stored = true
			s.driver.Write(versionKey(j.ID, v.Number), *v)
		}
	}
	for len(j.versions) > maxVersions {
		s.driver.Write(versionKey(j.ID, j.versions[0].Number), nil)
		j.versions = j.versions[1:]
	}
}

// markStable marks the latest version as stable after a successful run, unless the run has an earlier definition.
func (s *Scheduler) markStable(r *run) {
	v := &r.job.versions[len(r.job.versions)-1]
	if !v.Stable && (r.Definition == nil || sameDefinition(r.Definition, v.Job)) {
		v.Stable, v.stored = true, false
		s.storeVersions(r.job)
	}
}

func (s *Scheduler) loadVersion(path string, value []byte) error {
	id, _, _ := strings.Cut(path, "/")
	j, v := s.jobs[id], Version{stored: true}
	if j == nil {
		return errNoJob
	}
	if err := json.Unmarshal(value, &v); err != nil {
		return err
	}
	if v.Job == nil {
		return errors.New("the version has no definition")
	}
	j.versions = append(j.versions, v)
	return nil
}
