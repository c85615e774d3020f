package marathon

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/wire"
)

// startRestore restores all volumes of a writer from one instant, unless the request asks for a single volume.
func (a *API) startRestore(
	w http.ResponseWriter, r *http.Request, request services.MoveRequest, body MoveRequest,
) error {
	var set restoreSet
	var setErr error // does not apply to an archive that has all volumes
	if err := a.withWriters(r, func(s *services.Scheduler, _ time.Time) (err error) {
		request.Service = s.VolumeID(request.Service)
		if err := a.mayUseVolumes(r, s, protection.Restore, request.Service); err != nil {
			return err
		}
		if request.Index, err = selectIndex(s, request.Service, request.Index, body.Host); err != nil {
			return err
		}
		set, setErr = readRestoreSet(s, request)
		body.From = set.locate(s.App(request.Service), body.From)
		return nil
	}); err != nil {
		return err
	}

	whole, err := a.inspectArchive(r, request, body)
	switch {
	case err != nil:
		return err
	case whole != nil:
		return a.restoreParts(w, r, request, whole, set)
	case body.Upload != "" || body.singleVolume():
		set = nil
	case setErr != nil:
		return setErr
	}
	return a.restoreArchives(w, r, request, body, set)
}

// restoreArchives restores each volume of a set from its own backups. Without a set, it restores the named volume.
func (a *API) restoreArchives(
	w http.ResponseWriter, r *http.Request, request services.MoveRequest, body MoveRequest, set restoreSet,
) error {
	parts, err := set.chooseBackups(body, a.backupLister(r))
	if err != nil {
		return err
	}

	machines := a.currentMachines(r)
	var m protection.Move
	var omitted services.Omission
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		request.Authorize = func(id string) error { return a.mayUseVolumes(r, s, protection.Restore, id) }
		if err := request.Authorize(request.Service); err != nil {
			return err
		}
		request.Parts = parts
		if err := a.prepareRestore(r, s, &request, body); err != nil {
			return err
		}
		if omitted, err = s.RestoreOmission(request); err != nil {
			return err
		}
		if parts == nil && !body.singleVolume() && len(omitted.AtRisk) > 0 {
			unread := body.Upload != "" && len(body.Head) == 0
			return errIncompleteArchive(request.Service, omitted, unread)
		}
		m, err = s.StartMove(now, request, machines)
		return err
	}); err != nil {
		return err
	}
	return a.writeRestore(w, m, describeOmission(omitted.Volumes))
}

// writeRestore responds with a restore that has started. Warnings may be empty.
func (a *API) writeRestore(w http.ResponseWriter, m protection.Move, warnings ...string) error {
	warnings = slices.DeleteFunc(warnings, func(text string) bool { return text == "" })
	warn(w, warnings)
	out := a.moveOf(m)
	out.Warning = strings.Join(warnings, "; ")
	return write(w, http.StatusOK, out)
}

func (r MoveRequest) singleVolume() bool { return r.GroupVolumes != nil && !*r.GroupVolumes }

// stopCommands returns the quoted commands that stop some services. They do not wait, because a node may be down.
func stopCommands(ids []string) string {
	var commands []string
	for _, id := range ids {
		commands = append(commands, "`muster service scale "+id+" 0 --wait=false`")
	}
	return strings.Join(commands, " and ")
}

// errIncompleteArchive rejects a restore. unread means that the client has not sent the archive's manifest.
func errIncompleteArchive(service string, o services.Omission, unread bool) error {
	cause := "lacks a volume"
	if unread {
		cause += " or was sent without the field head"
	}
	return invalid("/from", "the archive of %s %[5]s, so %[2]s would start on it with the current data of %s, "+
		"which can corrupt a database. Nothing was changed. To restore all volumes from one instant, name a backup that "+
		"`muster volume show %[1]s` lists. To restore them from separate archives, first run %[4]s. To restore only this "+
		"one, add --single-volume", service, strings.Join(o.AtRisk, " and "), strings.Join(o.Volumes, ", "),
		stopCommands(o.AtRisk), cause)
}

// describeOmission returns the warning for a restore that leaves some volumes of a writer as they are, or "".
func describeOmission(volumes []string) string {
	if len(volumes) == 0 {
		return ""
	}
	return fmt.Sprintf("the restore omits other volumes of the same writer, so its data is from different times: %s",
		strings.Join(volumes, ", "))
}

// prepareRestore authorizes the sources of a restore, and applies the defaults to them.
func (a *API) prepareRestore(
	r *http.Request, s *services.Scheduler, request *services.MoveRequest, body MoveRequest,
) (err error) {
	if request.Parts == nil {
		request.Archive, request.Secret, err = a.restoreSource(r, s, *request, body)
		return err
	}
	for n := range request.Parts {
		p := &request.Parts[n]
		if err := request.Authorize(p.Service); err != nil {
			return err
		}
		one := services.MoveRequest{Kind: protection.Restore, Service: p.Service, Index: &p.Index}
		body.From, body.Secret = p.Archive, p.Secret
		if p.Archive, p.Secret, err = a.restoreSource(r, s, one, body); err != nil {
			return err
		}
	}
	return nil
}

// restoreSource returns the location from which one volume is restored, and its secret. Both are empty for an upload.
func (a *API) restoreSource(
	r *http.Request, s *services.Scheduler, request services.MoveRequest, body MoveRequest,
) (location, secret string, err error) {
	owner := a.archiveOwner(r, s, request.Service, body.From)
	if err := a.confineStored(r, owner, body.From, body.Secret); err != nil {
		return "", "", err
	}
	if _, err := s.AffectedVolumes(request); err != nil {
		return "", "", err
	}
	if body.Upload == "" {
		if location, secret, err = backupLocation(owner, "/from", body.From, body.Secret); err != nil {
			return "", "", err
		}
	}
	if secret != "" {
		if _, err := a.info.Volumes.Store(location, secret, request.Service, owner.Role); err != nil {
			return "", "", invalid("/secret", "%v", err)
		}
	}
	return location, secret, a.checkRestoreKey(r, owner, body)
}

// locate returns the location of a backup that a request gives by its name only, and any other text unchanged. named is
// the definition of the service or volume in the request, or nil.
func (set restoreSet) locate(named *definition.App, from string) string {
	if strings.Contains(from, "/") || !strings.HasSuffix(from, wire.Extension) {
		return from
	}
	if v, _ := set.ownerOf(from); v != nil {
		return joinLocation(v.place, from)
	}
	if backup := cmp.Or(named, &definition.App{}).Backup; backup != nil {
		return joinLocation(backup.To, from)
	}
	return from
}
