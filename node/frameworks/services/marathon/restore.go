package marathon

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/restore"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/encryption"
)

// startRestore fetches what package restore needs for its plan, and starts that.
func (a *API) startRestore(w http.ResponseWriter, r *http.Request, body MoveRequest) error {
	request := restore.Request{
		Service: definition.Path(body.Service, "/"), Index: body.Index, Host: body.Host, Agent: body.AgentID,
		From: body.From, Secret: body.Secret, KeySecret: body.KeySecret, Upload: body.Upload, HasHead: len(body.Head) > 0,
		SingleVolume: body.singleVolume(), WithinQuota: a.grant(r).Group != "",
	}
	var fetched restore.Listings
	for {
		machines := a.currentMachines(r)
		var plan restore.Decision
		var m storage.Move
		if err := a.withWriters(r, func(s *services.Scheduler, now time.Time) (err error) {
			request.Access = restoreAccess{a, r, s}
			plan, err = restore.Plan(request, s.Storage(), fetched)
			if err != nil || plan.Need != nil {
				return err
			}
			m, err = s.Storage().StartMove(now, plan.Move, machines)
			return err
		}); err != nil {
			return err
		}

		if plan.Need == nil {
			warn(w, plan.Warnings)
			out := a.moveOf(m)
			out.Warning = strings.Join(plan.Warnings, "; ")
			return write(w, http.StatusOK, out)
		}
		if err := a.fetchForRestore(r, *plan.Need, body, &fetched); err != nil {
			return err
		}
	}
}

func (a *API) fetchForRestore(r *http.Request, need restore.Need, body MoveRequest, into *restore.Listings) error {
	if need.Directory != nil {
		all, err := a.listDirectory(r, *need.Directory)
		if err != nil {
			return err
		}
		into.AddDirectory(*need.Directory, all)
		return nil
	}

	m, err := a.readManifest(r, *need.Archive, body)
	if err != nil {
		return err
	}
	into.AddManifest(*need.Archive, m)
	return nil
}

func (a *API) listDirectory(r *http.Request, d restore.Directory) (all []backups.Backup, _ error) {
	from, err := a.backupSource(r, d.Service, d.Location, d.Secret, "")
	if err != nil {
		return nil, err
	}
	stored, _, err := a.info.Volumes.StoredBackups(r.Context(), from.nodes, d.Service, from.store)
	if err != nil {
		return nil, invalid("/from", "failed to list the backups of the writer's volumes in %s: %v",
			from.store.Location, err)
	}
	for _, b := range stored {
		all = append(all, b.Backup)
	}
	return all, nil
}

// readManifest authorizes and reads the beginning of a stored archive, or that of the upload in a request.
func (a *API) readManifest(
	r *http.Request, source restore.Archive, body MoveRequest,
) (found restore.Manifest, _ error) {
	head, field := body.Head, "/head"
	if source.Location != "" {
		field = "/from"
		from, err := a.backupSource(r, source.Owner.ID, source.Location, source.Secret, "")
		if err != nil {
			return found, err
		}
		head, err = a.info.Volumes.ReadHead(r.Context(), from.nodes, source.Owner.ID, from.store)
		if err != nil {
			return found, invalid(field, "%s: %v", source.Location, err)
		}
		found.Location = from.store.Location
		found.Secret = from.secret
	}

	plain, err := encryption.Decrypt(bytes.NewReader(head), nil)
	if errors.Is(err, encryption.ErrKey) {
		keys, keyErr := a.backupKeys(r, source.KeyOwner, body.KeySecret, source.Foreign)
		if keyErr != nil {
			return found, keyErr
		}
		found.KeySecret = cmp.Or(body.KeySecret, restore.KeySecretOf(source.KeyOwner))
		plain, err = encryption.Decrypt(bytes.NewReader(head), keys.Identities)
	}
	if errors.Is(err, encryption.ErrKey) {
		return found, invalid("/keySecret", "%v: store its key with `muster secret set NAME < FILE`, and pass "+
			"--key-secret NAME", err)
	}
	if err != nil {
		return found, invalid(field, "%v", err)
	}

	m, err := archive.ReadManifest(plain)
	if err != nil {
		return found, invalid(field, "%v", err)
	}
	found.Parts = m.Parts()
	return found, nil
}

// restoreAccess implements restore.Access for a request. Its methods run on the scheduler's goroutine.
type restoreAccess struct {
	api       *API
	request   *http.Request
	scheduler *services.Scheduler
}

func (c restoreAccess) MayUse(verb, id string) error {
	return c.api.mayUseVolumes(c.request, c.scheduler, verb, id)
}

func (c restoreAccess) MayRead(owner *definition.App, location, secret string) error {
	return c.api.confineStored(c.request, owner, location, secret)
}

func (c restoreAccess) MayDecrypt(owner *definition.App, keySecret string, foreign bool) error {
	_, err := c.api.backupKeys(c.request, owner, keySecret, foreign)
	return err
}

func (c restoreAccess) CheckCredentials(location, secret, service, role string) error {
	_, err := c.api.info.Volumes.Store(location, secret, service, role)
	return err
}

func (c restoreAccess) CheckKey(keySecret, service, role string) error {
	_, err := c.api.info.Volumes.Keys(keySecret, service, role)
	return err
}
