package restore

import (
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
)

// This file chooses the volumes that a manual backup holds in addition to the named ones.

// Sources finds the data that a backup can read.
type Sources interface {
	VolumesAt(service string, index *int) (storage.VolumeSet, error)
	FallbackCopy(service string, index *int) (current, newest storage.VolumeSet)
	CopiesOfInstant(named storage.VolumeSet) (copies []storage.VolumeSet, lacking []string)
}

// BackupCatalog knows which volumes can be in one archive.
type BackupCatalog interface {
	Definitions
	Sources
	BackupSet(service string, index int) []storage.BackupStatus
	SharesArchive(set []storage.BackupStatus) bool
	CanReference(part, first storage.VolumeSet) bool
}

// BackupRequest is a user's request for a manual backup.
type BackupRequest struct {
	SingleVolume bool // the user accepts that the archive lacks the writer's other volumes
	UsesSchedule bool // the backup has all settings of the scheduled ones
	FromCopy     bool // the named volumes are unavailable, and have a standby copy
	Authorize    Authorizer
}

func (r BackupRequest) mayBackUp(id string) error { return r.Authorize("back up", id) }

// BackupPart is one of the sets of volumes in an archive.
type BackupPart struct {
	Volumes storage.VolumeSet
	Copy    storage.VolumeSet // read in place of Volumes, either for all parts or for none
	// Unlisted keeps the archive out of the part's own backups, as when the part's key would not open it.
	Unlisted bool
}

// Backup is an authorized manual backup.
type Backup struct {
	Parts    []BackupPart           // of the archive
	Separate []storage.BackupStatus // replaces Parts if each volume gets an archive in its own backup.to
	Owner    *definition.App        // of the first part
	KeyOwner *definition.App
	Covered  []string // the names of the volumes
	Omitted  []string // the names of the writers' other volumes, each with the reason
}

// PlanBackup chooses the parts of a backup among some volumes with a common writer. The first are the named ones.
func PlanBackup(r BackupRequest, c BackupCatalog, volumes []storage.VolumeSet) (plan Backup, _ error) {
	first, err := r.readPart(c, volumes[0])
	if err != nil {
		return plan, err
	}
	if r.UsesSchedule && !r.SingleVolume && !r.FromCopy {
		plan.Separate, err = r.separateBackups(c, first.Volumes)
		if err != nil {
			return plan, err
		}
	}

	plan.Parts = []BackupPart{first}
	for _, v := range volumes[1:] {
		if slices.ContainsFunc(plan.Separate, func(b storage.BackupStatus) bool { return b.Instance == v.Instance }) {
			continue
		}
		part, why := r.furtherPart(c, first, v)
		if plan.Separate != nil {
			why = "it is not on this backup schedule"
		}
		if why != "" {
			plan.Omitted = append(plan.Omitted, c.PlainNames(v.Service)+" ("+why+")")
			continue
		}
		plan.Parts = append(plan.Parts, part)
	}
	plan.setOwners(c)

	// A copy may be all that is left, and a schedule covers what its users have chosen.
	if len(plan.Omitted) > 0 && !r.FromCopy && !r.UsesSchedule {
		return plan, invalid("/groupVolumes", "the backup would lack other volumes of the same writer: %s. To back up "+
			"only %s, add --single-volume", strings.Join(plan.Omitted, ", "), plan.Owner.ID)
	}
	return plan, nil
}

// PlanBackupOfCopy adds the copies of the same instant to a named one, which the user may read.
func PlanBackupOfCopy(r BackupRequest, c BackupCatalog, named storage.VolumeSet) (plan Backup) {
	copies := []storage.VolumeSet{named}
	if !r.SingleVolume {
		copies, plan.Omitted = c.CopiesOfInstant(named)
	}
	for n, v := range copies {
		if n > 0 && r.mayBackUp(v.Service) != nil {
			plan.Omitted = append(plan.Omitted, c.PlainNames(v.Service))
			continue
		}
		// A restore must not mistake a retained copy for the latest data.
		part := BackupPart{Volumes: v, Copy: v, Unlisted: v.State != storage.Standby}
		part.Volumes.Index = max(v.CopyOf, 0)
		plan.Parts = append(plan.Parts, part)
	}
	plan.setOwners(c)
	return plan
}

// setOwners completes a plan that has its parts.
func (plan *Backup) setOwners(c BackupCatalog) {
	var ids []string
	for _, p := range plan.Parts {
		ids = append(ids, p.Volumes.Service)
		plan.Covered = append(plan.Covered, c.PlainNames(p.Volumes.Service))
	}
	plan.Owner = definitionOf(c, ids[0])
	plan.KeyOwner = keyOwnerOf(c, ids)

	for n, p := range plan.Parts {
		own := c.App(p.Volumes.Service)
		hasOtherKey := own != nil && own.Backup != nil && own.Backup.KeySecret != KeySecretOf(plan.KeyOwner)
		if hasOtherKey || !c.CanReference(p.Volumes, plan.Parts[0].Volumes) {
			plan.Parts[n].Unlisted = true
		}
	}
}

func (r BackupRequest) readPart(c Sources, v storage.VolumeSet) (part BackupPart, err error) {
	if err := r.mayBackUp(v.Service); err != nil {
		return part, err
	}
	if r.FromCopy {
		part.Volumes, part.Copy = c.FallbackCopy(v.Service, &v.Index)
		if part.Copy.Instance == "" {
			return part, invalid("/service", "%s has no standby copy", v.Service)
		}
		return part, nil
	}
	part.Volumes, err = c.VolumesAt(v.Service, &v.Index)
	return part, err
}

// furtherPart returns the part for some volumes, or why they cannot be in one archive with the first.
func (r BackupRequest) furtherPart(c Sources, first BackupPart, v storage.VolumeSet) (_ BackupPart, why string) {
	part, err := r.readPart(c, v)
	switch {
	case r.mayBackUp(v.Service) != nil:
		return part, "you may not read it"
	case r.FromCopy && !part.Copy.SharesInstantWith(first.Copy):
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
func (r BackupRequest) separateBackups(
	c BackupCatalog, requested storage.VolumeSet,
) (set []storage.BackupStatus, _ error) {
	for _, b := range c.BackupSet(requested.Service, requested.Index) {
		if err := r.mayBackUp(b.Service); err != nil {
			return nil, err
		}
		if b.Instance == requested.Instance {
			set = append([]storage.BackupStatus{b}, set...)
		} else if b.State != storage.Lost {
			set = append(set, b)
		}
	}
	if len(set) < 2 || c.SharesArchive(set) {
		return nil, nil
	}
	return set, nil
}
