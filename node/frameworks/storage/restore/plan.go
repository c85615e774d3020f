package restore

import (
	"errors"
	"slices"

	"muster/node/frameworks/storage"
)

// Request is a user's request for a restore.
type Request struct {
	Service string // or the path of a group volume
	Index   *int
	Host    string // selects the volumes by their node, in place of Index
	Agent   string // the target; "" lets the scheduler choose

	From      string // a directory, an archive, or the name of a backup in backup.to; by default, backup.to
	Secret    string
	KeySecret string
	Upload    string // identifies a file that replaces From
	HasHead   bool   // the client has sent the beginning of that file, which has its manifest

	SingleVolume bool // the user accepts that the writer's other volumes keep their data
	WithinQuota  bool // see storage.MoveRequest
	Access       Access
}

// Decision is the result of Plan. It has either a Need, or a Move.
type Decision struct {
	Need     *Need
	Move     storage.MoveRequest
	Warnings []string
}

// Plan chooses the volumes of a restore and their archives. Unless the request asks for a single volume, all volumes of
// a writer are restored from one instant. The caller repeats the call until the decision has no Need, and then starts
// the move before the catalog changes.
func Plan(r Request, c Catalog, fetched Listings) (Decision, error) {
	p := planner{Request: r, catalog: c, fetched: fetched}
	d, err := p.decide()
	if missing, ok := errors.AsType[*notFetchedError](err); ok {
		return Decision{Need: &missing.Need}, nil
	}
	d.Warnings = slices.DeleteFunc(d.Warnings, func(text string) bool { return text == "" })
	return d, err
}

// planner holds the inputs of one call of Plan.
type planner struct {
	Request
	catalog Catalog
	fetched Listings
}

func (p planner) decide() (_ Decision, err error) {
	p.Service = p.catalog.VolumeID(p.Service)
	if err := p.mayRestore(p.Service); err != nil {
		return Decision{}, err
	}
	p.Index, err = SelectIndex(p.catalog, p.Service, p.Index, p.Host)
	if err != nil {
		return Decision{}, err
	}

	// The error does not apply to an archive that has all volumes.
	set, setErr := readSet(p.catalog, p.Service, p.Index)
	p.From = set.locate(p.catalog.App(p.Service), p.From)

	whole, err := p.findWholeArchive()
	switch {
	case err != nil:
		return Decision{}, err
	case whole != nil:
		return p.planWholeArchive(*whole, set)
	case p.Upload != "" || p.SingleVolume:
		return p.planSeparateArchives(nil)
	case setErr != nil:
		return Decision{}, setErr
	}
	return p.planSeparateArchives(set)
}

func (p planner) mayRestore(id string) error { return p.Access.MayUse(storage.Restore, id) }

// newMove returns the move without its sources.
func (p planner) newMove() storage.MoveRequest {
	return storage.MoveRequest{
		Kind: storage.Restore, Service: p.Service, Index: p.Index, Agent: p.Agent, Upload: p.Upload,
		KeySecret: p.KeySecret, WithinQuota: p.WithinQuota, Authorize: p.mayRestore,
	}
}

// planSeparateArchives restores each volume of a set from its own backups. Without a set, it restores the named volume.
func (p planner) planSeparateArchives(set restoreSet) (_ Decision, err error) {
	move := p.newMove()
	move.Parts, err = set.chooseBackups(p.Request, p.fetched)
	if err != nil {
		return Decision{}, err
	}
	if err := p.resolveSources(&move); err != nil {
		return Decision{}, err
	}

	omitted, err := p.catalog.RestoreOmission(move)
	if err != nil {
		return Decision{}, err
	}
	if move.Parts == nil && !p.SingleVolume && len(omitted.AtRisk) > 0 {
		unread := p.Upload != "" && !p.HasHead
		return Decision{}, errIncompleteArchive(p.Service, omitted, unread)
	}
	return Decision{Move: move, Warnings: []string{DescribeOmission(omitted.Volumes)}}, nil
}

// resolveSources authorizes the sources of a move, and applies the defaults to them.
func (p planner) resolveSources(move *storage.MoveRequest) (err error) {
	if move.Parts == nil {
		move.Archive, move.Secret, err = p.resolveSource(*move, p.From, p.Secret)
		return err
	}
	for n := range move.Parts {
		part := &move.Parts[n]
		if err := p.mayRestore(part.Service); err != nil {
			return err
		}
		one := storage.MoveRequest{Kind: storage.Restore, Service: part.Service, Index: &part.Index}
		part.Archive, part.Secret, err = p.resolveSource(one, part.Archive, part.Secret)
		if err != nil {
			return err
		}
	}
	return nil
}

// resolveSource returns the location from which one volume is restored, and its secret. Both are empty for an upload.
func (p planner) resolveSource(
	move storage.MoveRequest, from, namedSecret string,
) (location, secret string, err error) {
	owner := ArchiveOwner(p.catalog, p.Access.MayUse, move.Service, from)
	if err := p.Access.MayRead(owner, from, namedSecret); err != nil {
		return "", "", err
	}
	if _, err := p.catalog.AffectedVolumes(move); err != nil {
		return "", "", err
	}

	if p.Upload == "" {
		location, secret, err = ResolveLocation(owner, "/from", from, namedSecret)
		if err != nil {
			return "", "", err
		}
	}
	if secret != "" {
		if err := p.Access.CheckCredentials(location, secret, move.Service, owner.Role); err != nil {
			return "", "", invalid("/secret", "%v", err)
		}
	}

	// An unusable key must be found before the restore reserves any volumes.
	return location, secret, p.Access.MayDecrypt(owner, p.KeySecret, p.isForeign(owner, from, namedSecret))
}
