package restore

import (
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/node/volumes/backups"
)

// This file restores an archive that holds several volumes. Its manifest is read before anything changes.

// findWholeArchive returns the archive of the request if it has several parts, and otherwise nil. The worker chooses
// the latest backup in backup.to, so that is not inspected.
func (p planner) findWholeArchive() (*Manifest, error) {
	if p.SingleVolume || (p.From == "" && !p.HasHead) {
		return nil, nil
	}
	ids := p.catalog.WriterVolumeIDs(p.Service)
	owner := ArchiveOwner(p.catalog, p.Access.MayUse, p.Service, p.From)
	isLatest := owner.Backup != nil && path.Clean(p.From) == path.Clean(owner.Backup.To)
	if isLatest || (ids == nil && p.Upload == "") {
		return nil, nil
	}

	a := Archive{Location: p.From, Secret: p.Secret, Owner: owner, KeyOwner: owner}
	if p.KeySecret == "" {
		a.KeyOwner = keyOwnerOf(p.catalog, append([]string{owner.ID}, ids...))
	}
	if p.From != "" && !backups.IsArchive(p.From) {
		latest, err := p.findLatest(ids[0])
		if err != nil {
			return nil, err
		}
		a.Location = joinLocation(p.From, latest.File())
	}
	a.Foreign = p.isForeign(owner, a.Location, a.Secret)

	m, err := p.fetched.manifest(a)
	if err != nil || len(m.Parts) == 1 {
		return nil, err
	}
	return &m, nil
}

// findLatest returns a volume's latest backup in the directory of the request.
func (p planner) findLatest(id string) (backups.Backup, error) {
	all, err := p.fetched.directory(Directory{Service: id, Location: p.From, Secret: p.Secret})
	if err != nil {
		return backups.Backup{}, err
	}
	index, _ := p.catalog.IndexOf(id, p.Index) // the start of the restore reports the error
	latest, err := backups.Latest(all, backups.Query{Index: index, Node: p.catalog.BackupQuery(id, index).Node})
	if err != nil {
		return latest, invalid("/from", "%s: %v: give the full name of a backup", p.From, err)
	}
	return latest, nil
}

// isForeign reports whether a source may have the data of any other service.
func (p planner) isForeign(owner *definition.App, location, secret string) bool {
	return p.Upload != "" || !IsOwnBackup(owner, location, secret)
}

// planWholeArchive restores each volume that an archive has a part for. required has the volumes without which no
// writer may start.
func (p planner) planWholeArchive(m Manifest, required restoreSet) (Decision, error) {
	matched, unused, err := p.matchParts(m)
	if err != nil {
		return Decision{}, err
	}

	move := p.newMove()
	move.KeySecret = m.KeySecret
	for _, part := range matched {
		role := p.catalog.App(part.Service).Role
		if err := p.Access.CheckCredentials(m.Location, m.Secret, part.Service, role); err != nil {
			return Decision{}, invalid("/secret", "%v", err)
		}
		if err := p.Access.CheckKey(m.KeySecret, part.Service, role); err != nil {
			return Decision{}, invalid("/keySecret", "%v", err)
		}
		move.Parts = append(move.Parts, storage.RestorePart{
			Service: part.Service, Index: part.Index, Archive: m.Location, Secret: m.Secret,
		})
	}

	omitted, err := p.catalog.RestoreOmission(move)
	if err != nil {
		return Decision{}, err
	}
	isOmitted := func(v restoredVolume) bool {
		instance := storage.RestorePart{Service: v.Service, Index: v.Index}
		return slices.Contains(omitted.Volumes, v.name) || slices.Contains(omitted.Instances, instance)
	}
	if len(omitted.AtRisk) > 0 && slices.ContainsFunc(required, isOmitted) {
		return Decision{}, errIncompleteArchive(p.Service, omitted, false)
	}
	return Decision{Move: move, Warnings: []string{DescribeOmission(omitted.Volumes), describeUnusedParts(unused)}}, nil
}

// matchParts returns the volumes that an archive has data for, and its parts that no volume gets.
func (p planner) matchParts(m Manifest) (matched, unused []backups.Part, _ error) {
	for _, id := range p.catalog.WriterVolumeIDs(p.Service) {
		if err := p.mayRestore(id); err != nil {
			return nil, nil, err
		}
	}
	volumes, err := p.catalog.RestoreTargets(p.Service, p.Index)
	if err != nil {
		return nil, nil, err
	}

	var targets []backups.Part
	for _, v := range volumes {
		targets = append(targets, backups.Part{Service: v.Service, Index: v.Index})
	}
	matched, unused, err = backups.MatchParts(m.Parts, targets)
	if err != nil {
		return nil, nil, invalid("/from", "%v. Choose another backup, or restore each volume with --single-volume", err)
	}
	return matched, unused, nil
}
