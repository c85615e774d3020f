package marathon

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
)

// This file chooses the volumes that a manual backup holds in addition to the named ones.

// withWriters is like do, for a function that looks up the writers of volumes. It waits until a new leader knows all of
// them, because the request would otherwise cover too few volumes.
func (a *API) withWriters(r *http.Request, f func(*services.Scheduler, time.Time) error) error {
	deadline := time.Now().Add(confirmationTimeout)
	for {
		err := a.do(r, func(s *services.Scheduler, now time.Time) error {
			if err := s.IndexWriters(now); err != nil {
				return err
			}
			return f(s, now)
		})
		if !errors.Is(err, services.ErrLoadingJobs) || time.Now().After(deadline) {
			return err
		}

		select {
		case <-r.Context().Done():
			return context.Cause(r.Context())
		case <-time.After(confirmationPollInterval):
		}
	}
}

// selectIndex applies the field host of a request.
func selectIndex(s *services.Scheduler, id string, index *int, host string) (*int, error) {
	if host == "" {
		return index, nil
	}
	if index != nil {
		return nil, invalid("/host", "got both host and index: give only one")
	}
	return s.IndexOnHost(id, host)
}

// A node usually confirms a newly tracked volume within milliseconds.
const (
	confirmationTimeout      = 20 * time.Second
	confirmationPollInterval = 100 * time.Millisecond
)

// awaitBackupSources returns the volumes that a request names, and those with a common writer.
func (a *API) awaitBackupSources(r *http.Request, body BackupRequest) (services.BackupSources, error) {
	deadline := time.Now().Add(confirmationTimeout)
	for {
		var sources services.BackupSources
		if err := a.withWriters(r, func(s *services.Scheduler, _ time.Time) (err error) {
			sources, err = a.readBackupSources(r, s, body)
			return err
		}); err != nil {
			return services.BackupSources{}, err // the function may still be writing
		}
		if !sources.Pending || time.Now().After(deadline) {
			return sources, nil
		}
		select {
		case <-r.Context().Done():
			return sources, context.Cause(r.Context())
		case <-time.After(confirmationPollInterval):
		}
	}
}

func (a *API) readBackupSources(
	r *http.Request, s *services.Scheduler, body BackupRequest,
) (none services.BackupSources, _ error) {
	id := s.VolumeID(definition.Path(body.Service, "/"))
	if err := a.mayUseVolumes(r, s, "back up", id); err != nil {
		return none, err
	}
	if err := a.confineBackup(r, s.App(id), body.To, body.Secret); err != nil {
		return none, err
	}
	index, err := selectIndex(s, id, body.Index, body.Host)
	if err != nil {
		return none, err
	}

	sources, err := s.BackupSources(id, index)
	if err != nil || !body.singleVolume() {
		return sources, err
	}
	_, err = s.IndexOf(id, index) // rejects a service that only stands for group volumes
	return services.BackupSources{Volumes: sources.Volumes[:1]}, err
}

// backupPlan is an authorized manual backup.
type backupPlan struct {
	parts    []mover.Part            // of the archive
	separate []services.BackupStatus // replaces parts if each volume gets an archive in its own backup.to
	owner    *definition.App         // of the first part
	keyOwner *definition.App
	covered  []string // the names of the volumes
	omitted  []string // the names of the writers' other volumes, each with the reason
}

// planBackup chooses the parts of a backup. With fromCopy, the first source is unavailable, and has a standby copy.
func (a *API) planBackup(
	r *http.Request, s *services.Scheduler, sources services.BackupSources, body BackupRequest, fromCopy bool,
) (plan backupPlan, _ error) {
	first, err := a.readPart(r, s, sources.Volumes[0], fromCopy)
	if err != nil {
		return plan, err
	}
	if body.usesSchedule() && !body.singleVolume() && !fromCopy {
		if plan.separate, err = a.separateBackups(r, s, first.Volumes); err != nil {
			return plan, err
		}
	}

	plan.parts = []mover.Part{first}
	for _, v := range sources.Volumes[1:] {
		if slices.ContainsFunc(plan.separate, func(b services.BackupStatus) bool { return b.Instance == v.Instance }) {
			continue
		}
		part, why := a.furtherPart(r, s, first, v)
		if plan.separate != nil {
			why = "it is not on this backup schedule"
		}
		if why != "" {
			plan.omitted = append(plan.omitted, s.PlainNames(v.Service)+" ("+why+")")
			continue
		}
		plan.parts = append(plan.parts, part)
	}

	plan.setOwners(s)

	// A copy may be all that is left, and a schedule covers what its users have chosen.
	if len(plan.omitted) > 0 && !fromCopy && !body.usesSchedule() {
		return plan, invalid("/groupVolumes", "the backup would lack other volumes of the same writer: %s. To back up "+
			"only %s, add --single-volume", strings.Join(plan.omitted, ", "), plan.owner.ID)
	}
	return plan, nil
}

// planBackupOfCopy adds the copies of the same instant to a named one.
func (a *API) planBackupOfCopy(
	r *http.Request, s *services.Scheduler, named services.VolumeSet, body BackupRequest,
) (plan backupPlan) {
	copies := []services.VolumeSet{named}
	if !body.singleVolume() {
		copies, plan.omitted = s.CopiesOfInstant(named)
	}
	for n, c := range copies {
		if n > 0 && a.mayUseVolumes(r, s, "back up", c.Service) != nil {
			plan.omitted = append(plan.omitted, s.PlainNames(c.Service))
			continue
		}
		// A restore must not mistake a retained copy for the latest data.
		part := mover.Part{Volumes: c, Copy: c, Unlisted: c.State != services.Standby}
		part.Volumes.Index = max(c.CopyOf, 0)
		plan.parts = append(plan.parts, part)
	}
	plan.setOwners(s)
	return plan
}

// setOwners completes a plan that has its parts.
func (plan *backupPlan) setOwners(s *services.Scheduler) {
	var ids []string
	for _, p := range plan.parts {
		ids = append(ids, p.Volumes.Service)
		plan.covered = append(plan.covered, s.PlainNames(p.Volumes.Service))
	}
	plan.owner = cmp.Or(s.App(ids[0]), &definition.App{ID: ids[0]})
	plan.keyOwner = keyOwnerOf(s, ids)

	for n, p := range plan.parts {
		own := s.App(p.Volumes.Service)
		hasOtherKey := own != nil && own.Backup != nil && own.Backup.KeySecret != keySecretOf(plan.keyOwner)
		if hasOtherKey || !s.CanReference(p.Volumes, plan.parts[0].Volumes) {
			plan.parts[n].Unlisted = true
		}
	}
}

func (a *API) readPart(
	r *http.Request, s *services.Scheduler, v services.VolumeSet, fromCopy bool,
) (part mover.Part, err error) {
	if err := a.mayUseVolumes(r, s, "back up", v.Service); err != nil {
		return part, err
	}
	if fromCopy {
		part.Volumes, part.Copy = s.FallbackCopy(v.Service, &v.Index)
		if part.Copy.Instance == "" {
			return part, invalid("/service", "%s has no standby copy", v.Service)
		}
		return part, nil
	}
	part.Volumes, err = s.VolumesAt(v.Service, &v.Index)
	return part, err
}

// furtherPart returns the part for some volumes, or why they cannot be in one archive with the first.
func (a *API) furtherPart(
	r *http.Request, s *services.Scheduler, first mover.Part, v services.VolumeSet,
) (_ mover.Part, why string) {
	fromCopy := first.Copy.Instance != ""
	part, err := a.readPart(r, s, v, fromCopy)
	switch {
	case a.mayUseVolumes(r, s, "back up", v.Service) != nil:
		return part, "you may not read it"
	case fromCopy && !part.Copy.SharesInstantWith(first.Copy):
		return part, "it has no copy of that instant"
	case err != nil:
		return part, "it is unavailable"
	case part.Volumes.Agent != first.Volumes.Agent:
		return part, "it is on " + v.Host
	}
	return part, ""
}

// separateBackups returns the volumes on the schedule of the requested ones, beginning with those, unless one archive
// holds them all.
func (a *API) separateBackups(
	r *http.Request, s *services.Scheduler, requested services.VolumeSet,
) (set []services.BackupStatus, _ error) {
	for _, b := range s.BackupSet(requested.Service, requested.Index) {
		if err := a.mayUseVolumes(r, s, "back up", b.Service); err != nil {
			return nil, err
		}
		if b.Instance == requested.Instance {
			set = append([]services.BackupStatus{b}, set...)
		} else if b.State != services.Lost {
			set = append(set, b)
		}
	}
	if len(set) < 2 || s.SharesArchive(set) {
		return nil, nil
	}
	return set, nil
}

func keySecretOf(a *definition.App) string { return cmp.Or(a.Backup, &definition.Backup{}).KeySecret }

// keyOwnerOf returns the definition whose key applies to an archive of some volumes. It is the first that has one, so
// that naming another volume does not expose its data.
func keyOwnerOf(s *services.Scheduler, ids []string) *definition.App {
	for _, id := range ids {
		if a := s.App(id); a != nil && keySecretOf(a) != "" {
			return a
		}
	}
	return cmp.Or(s.App(ids[0]), &definition.App{ID: ids[0]})
}

// describeOmittedParts returns the warning for a backup that lacks some volumes of a writer, or "".
func describeOmittedParts(volumes []string) string {
	if len(volumes) == 0 {
		return ""
	}
	return "the application may not start from this backup, which omits " + strings.Join(volumes, ", ")
}
