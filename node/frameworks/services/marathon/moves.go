package marathon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/mover"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/frameworks/storage/restore"
	"muster/node/volumes/archive"
	"muster/node/volumes/wire"
)

// The routes below /v2/moves and /v2/backups are a muster extension.

// UploadRoute receives the archive of a restore.
const UploadRoute = "PUT /v2/moves/{id}/archive"

// MoveRequest is the body of POST /v2/moves.
type MoveRequest struct {
	Kind    string `json:"kind,omitempty"` // "move" (the default), "restore" or "recovery"
	Service string `json:"serviceId"`
	Index   *int   `json:"index,omitempty"`
	AgentID string `json:"agentId,omitempty"` // the target; by default, any suitable node

	// A restore reads the backup at From, or waits for an upload, or else reads the latest scheduled backup. From may be
	// only the name of a backup in backup.to.
	From   string `json:"from,omitempty"`
	Secret string `json:"secret,omitempty"`
	Upload string `json:"upload,omitempty"` // identifies the file, so that only its uploader continues the restore
	// Head has the first archive.HeadSize bytes of the upload. Without it, the file replaces only the named volume.
	Head []byte `json:"head,omitempty"`
	Host string `json:"host,omitempty"` // selects the volumes of a restore by their node, in place of an index

	KeySecret string `json:"keySecret,omitempty"` // by default, backup.keySecret
	Force     bool   `json:"force,omitempty"`     // a recovery uses the newest copy without checking it

	// GroupVolumes limits a restore to a single volume if it is false. By default, a restore covers all volumes with the
	// same writer.
	GroupVolumes *bool `json:"groupVolumes,omitempty"`
}

func (r MoveRequest) singleVolume() bool { return r.GroupVolumes != nil && !*r.GroupVolumes }

// Move is a move or a restore.
type Move struct {
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	Service   string `json:"serviceId"`
	Index     int    `json:"index"`
	Phase     string `json:"phase"`
	Reverting bool   `json:"reverting,omitempty"`
	FromHost  string `json:"fromHost,omitempty"`
	Host      string `json:"host"`
	AgentID   string `json:"agentId"`
	Together  string `json:"together,omitempty"` // the same for the moves that switch at the same time

	Progress     wire.Progress    `json:"progress,omitzero"`
	AwaitsUpload bool             `json:"awaitsUpload,omitempty"`
	Waiting      string           `json:"waiting,omitempty"`
	Error        string           `json:"error,omitempty"`
	Transfer     storage.Transfer `json:"transfer,omitzero"`
	Retained     string           `json:"retainedInstanceId,omitempty"` // the volumes that are kept on FromHost
	Warning      string           `json:"warning,omitempty"`

	Started  time.Time `json:"startedAt"`
	Stopped  time.Time `json:"stoppedAt,omitzero"`
	Finished time.Time `json:"switchedAt,omitzero"`
}

// Active reports whether the move is still in progress.
func (m Move) Active() bool { return m.Phase != storage.Switched && m.Phase != storage.Failed }

func (a *API) moveOf(m storage.Move) Move {
	out := Move{
		ID: m.ID, Kind: m.Kind, Service: m.Service, Index: m.Index, Phase: m.Phase, Reverting: m.Reverting,
		FromHost: m.FromHost, Host: m.Host, AgentID: m.Agent, Waiting: m.Waiting, Error: m.Error, Transfer: m.Transfer,
		Started: m.Started, Stopped: m.Stopped, Together: m.Together,
	}
	if m.Phase == storage.Sealed {
		out.Phase = storage.Finalizing
	}
	if m.Phase == storage.Switched || m.Reverting {
		if out.Finished = m.Finished; m.Secondary != nil {
			out.Retained = m.Secondary.ID()
		}
	}
	if m.Unfenced {
		out.Warning = m.FromHost + " could not record the stop on its disk. If it boots without a connection to the " +
			"cluster, it starts the instance on the previous volumes"
	}
	if a.info.Volumes != nil {
		out.Progress, out.AwaitsUpload = a.info.Volumes.Progress(m.ID)
	}
	return out
}

// selection returns a function that reports whether a list includes an ID. ?service=ID limits the list to one service
// or group volume. ?related=true adds the group volumes of that service, and with companions all that moves with them.
func (a *API) selection(r *http.Request, s *services.Scheduler, companions bool) func(id string) bool {
	var only map[string]bool
	if name := r.URL.Query().Get("service"); name != "" {
		id := s.Storage().VolumeID(definition.Path(name, "/"))
		if only = map[string]bool{id: true}; flag(r, "related", false) {
			only = s.Storage().RelatedIDs(id, companions)
		}
	}
	return func(id string) bool { return (only == nil || only[id]) && a.grant(r).Covers(id) }
}

// listMoves serves GET /v2/moves[?service=ID].
func (a *API) listMoves(w http.ResponseWriter, r *http.Request) error {
	var all []storage.Move
	var selects func(string) bool
	if err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
		all, selects = s.Storage().Moves(), a.selection(r, s, true)
		return nil
	}); err != nil {
		return err
	}
	out := []Move{}
	for _, m := range all {
		if selects(m.Service) {
			out = append(out, a.moveOf(m))
		}
	}
	return write(w, http.StatusOK, map[string]any{"moves": out})
}

// decodeTransfer decodes the body of a request that starts a transfer of volumes.
func (a *API) decodeTransfer(r *http.Request, into any) error {
	if a.info.Volumes == nil {
		return refuse(http.StatusNotImplemented, "this leader cannot transfer volumes")
	}
	decoder := json.NewDecoder(io.LimitReader(r.Body, 2*archive.HeadSize))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return refuse(http.StatusBadRequest, "body: %v", err)
	}
	return nil
}

// mayUseVolumes checks that the caller may change a service. That lets it read and write the volumes anyway.
func (a *API) mayUseVolumes(r *http.Request, s *services.Scheduler, verb, service string) error {
	owner := cmp.Or(s.Storage().App(service), &definition.App{ID: service})
	if err := a.may(r, verb+" the volumes of service "+service, owner); err != nil {
		return err
	}
	return a.confineVolumes(r, s, service)
}

// authorizer returns mayUseVolumes for a function that runs on the scheduler's goroutine.
func (a *API) authorizer(r *http.Request, s *services.Scheduler) restore.Authorizer {
	return func(verb, id string) error { return a.mayUseVolumes(r, s, verb, id) }
}

// startMove serves POST /v2/moves.
func (a *API) startMove(w http.ResponseWriter, r *http.Request) error {
	var body MoveRequest
	if err := a.decodeTransfer(r, &body); err != nil {
		return err
	}
	feature.ReportChanged(r.Context(), body.Service)
	request := storage.MoveRequest{
		Kind: cmp.Or(body.Kind, storage.Relocation), Service: definition.Path(body.Service, "/"), Index: body.Index,
		Agent: body.AgentID, WithinQuota: a.grant(r).Group != "",
	}
	switch {
	case request.Kind != storage.Relocation && request.Kind != storage.Restore && request.Kind != storage.Recovery:
		return invalid("/kind", "got %.40q, but must be move, restore or recovery", body.Kind)
	case request.Kind != storage.Restore && body.From+body.Secret+body.KeySecret+body.Upload != "":
		return invalid("/kind", "from, secret, keySecret and upload apply only to a restore")
	case request.Kind != storage.Recovery && body.Force:
		return invalid("/force", "applies only to a recovery, but the kind is %q", request.Kind)
	case body.Upload != "" && body.From+body.Secret != "":
		return invalid("/upload", "from and secret do not apply to an uploaded file")
	case body.Upload == "" && len(body.Head) > 0:
		return invalid("/head", "applies only to an uploaded file")
	case request.Kind != storage.Restore && body.Host != "":
		return invalid("/host", "got %.100q, but it applies only to a restore", body.Host)
	}
	if request.Kind == storage.Restore {
		return a.startRestore(w, r, body)
	}
	if request.Kind == storage.Recovery {
		request.OnDamage = protection.DamagePolicy(body.Force)
		m, err := a.startFromCopy(w, r, request)
		if err != nil {
			return err
		}
		return write(w, http.StatusOK, a.moveOf(m))
	}
	machines := a.currentMachines(r)
	var m storage.Move
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		request.Service = s.Storage().VolumeID(request.Service)
		request.Authorize = func(id string) error { return a.mayUseVolumes(r, s, request.Kind, id) }
		if err = request.Authorize(request.Service); err == nil {
			m, err = s.Storage().StartMove(now, request, machines)
		}
		return err
	}); err != nil {
		return err
	}
	return write(w, http.StatusOK, a.moveOf(m))
}

// startFromCopy starts a recovery or an attachment. It first asks the nodes for the volumes that it would replace.
func (a *API) startFromCopy(
	w http.ResponseWriter, r *http.Request, request storage.MoveRequest,
) (storage.Move, error) {
	var probed []storage.VolumeSet
	authorize := func(s *services.Scheduler) error {
		request.Service = s.Storage().VolumeID(request.Service)
		request.Authorize = func(id string) error { return a.mayUseVolumes(r, s, "change", id) }
		return request.Authorize(request.Service)
	}
	if err := a.withWriters(r, func(s *services.Scheduler, _ time.Time) (err error) {
		if err = authorize(s); err == nil {
			probed, err = restore.VolumesToProbe(request, s.Storage())
		}
		return err
	}); err != nil {
		return storage.Move{}, err
	}
	request.AllUnavailable = a.findUnavailable(r.Context(), probed)
	if err := r.Context().Err(); err != nil { // a canceled check says nothing about the node
		return storage.Move{}, err
	}
	machines := a.currentMachines(r)
	if err := a.learnCopies(r.Context(), machines); err != nil {
		return storage.Move{}, err
	}
	var m storage.Move
	var warnings []string
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		if err = authorize(s); err == nil {
			m, err = s.Storage().StartMove(now, request, machines)
			warnings = s.Storage().DamageWarnings(m.ID)
		}
		return err
	}); err != nil {
		return storage.Move{}, err
	}
	warn(w, append(describeOldTasks(probed, request.AllUnavailable), warnings...))
	return m, nil
}

// findUnavailable returns the instance IDs of the volumes that their nodes fail to confirm.
func (a *API) findUnavailable(ctx context.Context, all []storage.VolumeSet) []string {
	ids := make([]string, len(all))
	var checks sync.WaitGroup
	for n, v := range all {
		checks.Go(func() {
			if !a.info.Volumes.Available(ctx, v.Reservation) {
				ids[n] = v.Instance
			}
		})
	}
	checks.Wait()
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" })
}

// withMove authorizes a request for the move in its path, and calls f on the scheduler's goroutine.
func (a *API) withMove(r *http.Request, f func(*services.Scheduler, time.Time) error) error {
	return a.do(r, func(s *services.Scheduler, now time.Time) error {
		m, err := s.Storage().MoveByID(r.PathValue("id"))
		if err != nil {
			return err
		}
		for _, id := range s.Storage().MovesWith(m) {
			if err := a.mayUseVolumes(r, s, "change", id); err != nil {
				return err
			}
		}
		return f(s, now)
	})
}

type moveChange func(c *storage.Catalog, now time.Time, id string, machines []placement.Machine) error

func withoutMachines(change func(*storage.Catalog, time.Time, string) error) moveChange {
	return func(c *storage.Catalog, now time.Time, id string, _ []placement.Machine) error {
		return change(c, now, id)
	}
}

func (a *API) changeMove(change moveChange) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		machines, id := a.currentMachines(r), r.PathValue("id")
		if err := a.withMove(r, func(s *services.Scheduler, now time.Time) error {
			return change(s.Storage(), now, id, machines)
		}); err != nil {
			return err
		}
		return write(w, http.StatusOK, map[string]string{"id": id})
	}
}

// uploadArchive serves UploadRoute. One upload serves all restores that were started together.
func (a *API) uploadArchive(w http.ResponseWriter, r *http.Request) error {
	ids := []string{r.PathValue("id")}
	if err := a.withMove(r, func(s *services.Scheduler, _ time.Time) error {
		named, err := s.Storage().MoveByID(ids[0])
		for _, m := range s.Storage().Moves() {
			if m.Together != "" && m.Together == named.Together && m.ID != named.ID && m.Upload != "" {
				ids = append(ids, m.ID)
			}
		}
		return err
	}); err != nil {
		return err
	}
	switch err := a.info.Volumes.Upload(ids, StreamWithIdleTimeout(w, r)); {
	case errors.Is(err, mover.ErrNoUpload):
		return refuse(http.StatusConflict, "%v", err)
	case err != nil:
		return refuse(http.StatusBadRequest, "the upload was interrupted: %v", err)
	}
	return write(w, http.StatusOK, map[string]string{"id": r.PathValue("id")})
}

// transferStall is how long the upload or download of an archive may make no progress.
const transferStall = 5 * time.Minute

// StreamWithIdleTimeout returns a request's body and its response as a stream that may take any time as long as data
// flows.
func StreamWithIdleTimeout(w http.ResponseWriter, r *http.Request) io.ReadWriter {
	return unhurried{r.Body, w, http.NewResponseController(w)}
}

type unhurried struct {
	body    io.Reader
	w       io.Writer
	control *http.ResponseController
}

// Read and Write ignore errors from the deadlines, which mean that the connection has none.
func (u unhurried) Read(p []byte) (int, error) {
	_ = u.control.SetReadDeadline(time.Now().Add(transferStall))
	n, err := u.body.Read(p)
	_ = u.control.SetWriteDeadline(time.Now().Add(transferStall))
	return n, err
}

func (u unhurried) Write(p []byte) (int, error) {
	_ = u.control.SetWriteDeadline(time.Now().Add(transferStall))
	n, err := u.w.Write(p)
	_ = u.control.Flush() // the next write detects a disconnect
	return n, err
}
