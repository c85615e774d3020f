package marathon

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/encryption"
	"muster/node/volumes/wire"
)

// This file restores an archive that holds several volumes. The leader reads its manifest before it changes anything.

// inspectedArchive is the authorized source of a restore.
type inspectedArchive struct {
	archive.Manifest
	location, secret string // empty for an upload
	keySecret        string
}

// archiveOwner returns the definition whose settings open a location for a service or a group volume. That is another
// volume of its writer if the location is one of that volume's backups, and the caller may read those.
func (a *API) archiveOwner(r *http.Request, s *services.Scheduler, id, location string) *definition.App {
	for _, other := range s.WriterVolumeIDs(id) {
		if location != "" && isOwnBackup(s.App(other), location, "") && a.mayUseVolumes(r, s, "read", other) == nil {
			return s.App(other)
		}
	}
	return cmp.Or(s.App(id), &definition.App{ID: id})
}

// inspectArchive returns the archive of a request if it has several parts, and otherwise nil. The worker chooses the
// latest backup in backup.to, so that is not inspected.
func (a *API) inspectArchive(r *http.Request, request services.MoveRequest, body MoveRequest) (*inspectedArchive, error) {
	if body.singleVolume() || (body.From == "" && len(body.Head) == 0) {
		return nil, nil
	}
	var ids []string
	var owner, keyOwner *definition.App
	var query backups.Query
	if err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
		ids = s.WriterVolumeIDs(request.Service)
		owner = a.archiveOwner(r, s, request.Service, body.From)
		keyOwner = keyOwnerOf(s, append([]string{owner.ID}, ids...))
		if body.KeySecret != "" {
			keyOwner = owner
		}
		if ids != nil {
			query.Index, _ = s.IndexOf(ids[0], request.Index) // the start of the restore reports the error
			query.Node = s.BackupQuery(ids[0], query.Index).Node
		}
		return nil
	}); err != nil {
		return nil, err
	}
	isLatest := owner.Backup != nil && path.Clean(body.From) == path.Clean(owner.Backup.To)
	if isLatest || (ids == nil && body.Upload == "") {
		return nil, nil
	}

	if body.From != "" && !strings.HasSuffix(body.From, wire.Extension) {
		all, err := a.backupLister(r)(services.RestorePart{Service: ids[0], Archive: body.From, Secret: body.Secret})
		if err != nil {
			return nil, err
		}
		latest, err := backups.Latest(all, query)
		if err != nil {
			return nil, invalid("/from", "%s: %v: give the full name of a backup", body.From, err)
		}
		body.From = joinLocation(body.From, latest.File())
	}
	found, err := a.readManifest(r, owner, keyOwner, body)
	if err != nil || len(found.Parts()) == 1 {
		return nil, err
	}
	return &found, nil
}

func (a *API) readManifest(
	r *http.Request, owner, keyOwner *definition.App, body MoveRequest,
) (found inspectedArchive, _ error) {
	head, field := body.Head, "/head"
	if body.From != "" {
		field = "/from"
		from, err := a.backupSource(r, owner.ID, body.From, body.Secret, "")
		if err != nil {
			return found, err
		}
		if head, err = a.info.Volumes.ReadHead(r.Context(), from.nodes, owner.ID, from.store); err != nil {
			return found, invalid(field, "%s: %v", body.From, err)
		}
		found.location, found.secret = from.store.Location, from.secret
	}

	plain, err := encryption.Decrypt(bytes.NewReader(head), nil)
	if errors.Is(err, encryption.ErrKey) {
		foreign := body.Upload != "" || !isOwnBackup(owner, body.From, body.Secret)
		keys, keyErr := a.backupKeys(r, keyOwner, body.KeySecret, foreign)
		if keyErr != nil {
			return found, keyErr
		}
		found.keySecret = cmp.Or(body.KeySecret, keySecretOf(keyOwner))
		plain, err = encryption.Decrypt(bytes.NewReader(head), keys.Identities)
	}
	if errors.Is(err, encryption.ErrKey) {
		return found, invalid("/keySecret", "%v: store its key with `muster secret set NAME < FILE`, and pass "+
			"--key-secret NAME", err)
	}
	if err == nil {
		found.Manifest, err = archive.ReadManifest(plain)
	}
	if err != nil {
		return found, invalid(field, "%v", err)
	}
	return found, nil
}

// restoreParts starts the restore of each volume that an archive has a part for. required has the volumes without
// which no writer may start.
func (a *API) restoreParts(
	w http.ResponseWriter, r *http.Request, request services.MoveRequest, from *inspectedArchive, required restoreSet,
) error {
	machines := a.currentMachines(r)
	var m protection.Move
	var warnings []string
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		request.Authorize = func(id string) error { return a.mayUseVolumes(r, s, protection.Restore, id) }
		unused, err := a.matchParts(s, &request, from)
		if err != nil {
			return err
		}
		omitted, err := s.RestoreOmission(request)
		if err != nil {
			return err
		}
		for _, v := range required {
			if len(omitted.AtRisk) > 0 && slices.Contains(omitted.Volumes, v.name) {
				return errIncompleteArchive(request.Service, omitted, false)
			}
		}

		warnings = []string{describeOmission(omitted.Volumes), describeUnusedParts(unused)}
		m, err = s.StartMove(now, request, machines)
		return err
	}); err != nil {
		return err
	}
	return a.writeRestore(w, m, warnings...)
}

// matchParts sets the parts of a request. It returns those of the archive that no volume gets.
func (a *API) matchParts(
	s *services.Scheduler, request *services.MoveRequest, from *inspectedArchive,
) (unused []archive.Part, _ error) {
	for _, id := range s.WriterVolumeIDs(request.Service) {
		if err := request.Authorize(id); err != nil {
			return nil, err
		}
	}
	volumes, err := s.RestoreTargets(request.Service, request.Index)
	if err != nil {
		return nil, err
	}
	var targets []archive.Part
	for _, v := range volumes {
		targets = append(targets, archive.Part{Service: v.Service, Index: v.Index})
	}
	matched, unused, err := from.Match(targets)
	if err != nil {
		return nil, invalid("/from", "%v. Choose another backup, or restore each volume with --single-volume", err)
	}

	request.KeySecret = from.keySecret
	for _, p := range matched {
		role := s.App(p.Service).Role
		if _, err := a.info.Volumes.Store(from.location, from.secret, p.Service, role); err != nil {
			return nil, invalid("/secret", "%v", err)
		}
		if _, err := a.info.Volumes.Keys(from.keySecret, p.Service, role); err != nil {
			return nil, invalid("/keySecret", "%v", err)
		}
		request.Parts = append(request.Parts, services.RestorePart{
			Service: p.Service, Index: p.Index, Archive: from.location, Secret: from.secret,
		})
	}
	return unused, nil
}

// describeUnusedParts returns the warning for the parts of an archive that are not restored, or "".
func describeUnusedParts(parts []archive.Part) string {
	if len(parts) == 0 {
		return ""
	}
	var names []string
	for _, p := range parts {
		names = append(names, cmp.Or(services.GroupVolumePath(p.Service), p.Service))
	}
	return "the backup has further volumes, which are not restored because none here matches them: " +
		strings.Join(names, ", ")
}
