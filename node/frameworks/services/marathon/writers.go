package marathon

import (
	"context"
	"errors"
	"net/http"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/restore"
)

// This file waits until the leader knows all volumes that a request applies to.

// withWriters is like do, for a function that looks up the writers of volumes. It waits until a new leader knows all of
// them, because the request would otherwise cover too few volumes.
func (a *API) withWriters(r *http.Request, f func(*services.Scheduler, time.Time) error) error {
	deadline := time.Now().Add(confirmationTimeout)
	for {
		err := a.do(r, func(s *services.Scheduler, now time.Time) error {
			if err := s.Storage().IndexWriters(now); err != nil {
				return err
			}
			return f(s, now)
		})
		if !errors.Is(err, storage.ErrLoadingJobs) || time.Now().After(deadline) {
			return err
		}

		select {
		case <-r.Context().Done():
			return context.Cause(r.Context())
		case <-time.After(confirmationPollInterval):
		}
	}
}

// A node usually confirms a newly tracked volume within milliseconds.
const (
	confirmationTimeout      = 20 * time.Second
	confirmationPollInterval = 100 * time.Millisecond
)

// awaitBackupSources returns the volumes that a request names, and those with a common writer.
func (a *API) awaitBackupSources(r *http.Request, body BackupRequest) (storage.BackupSources, error) {
	deadline := time.Now().Add(confirmationTimeout)
	for {
		var sources storage.BackupSources
		if err := a.withWriters(r, func(s *services.Scheduler, _ time.Time) (err error) {
			sources, err = a.readBackupSources(r, s, body)
			return err
		}); err != nil {
			return storage.BackupSources{}, err // the function may still be writing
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
) (none storage.BackupSources, _ error) {
	id := s.Storage().VolumeID(definition.Path(body.Service, "/"))
	if err := a.mayUseVolumes(r, s, "back up", id); err != nil {
		return none, err
	}
	if err := a.confineBackup(r, s.Storage().App(id), body.To, body.Secret); err != nil {
		return none, err
	}
	index, err := restore.SelectIndex(s.Storage(), id, body.Index, body.Host)
	if err != nil {
		return none, err
	}

	sources, err := s.Storage().BackupSources(id, index)
	if err != nil || !body.singleVolume() {
		return sources, err
	}
	_, err = s.Storage().IndexOf(id, index) // rejects a service that only stands for group volumes
	return storage.BackupSources{Volumes: sources.Volumes[:1]}, err
}
