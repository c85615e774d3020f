package simulation

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
)

// A restored snapshot, or a user's choice of a single volume, can leave a volume on a node where its writer cannot run.
// The service's obstacle must then print the move that helps. Nothing else may cause that.

var moveCommand = regexp.MustCompile("`muster service move (\\S+)(?: --index (\\d+))? --to (\\S+)`")

// suggestedMove returns the move in the remedy of a service's obstacle, if the history can explain that obstacle.
func (w *world) suggestedMove(service string, obstacle *placement.Obstacle) (r storage.MoveRequest, found bool) {
	if obstacle == nil || w.oracle == nil || (!w.oracle.restored && w.oracle.consentOf(service).since == 0) {
		return r, false
	}
	words := moveCommand.FindStringSubmatch(obstacle.Remedy)
	if words == nil {
		return r, false
	}

	r = storage.MoveRequest{Kind: storage.Relocation, Service: words[1]}
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		if v.GroupVolume == words[1] && path.Dir(v.Service) == path.Dir(service) {
			r.Service = v.Service
		}
	}
	if words[2] != "" {
		r.Index = new(must(strconv.Atoi(words[2])))
	}
	if at := slices.Index(nodeNames, words[3]); at >= 0 { // otherwise the user chooses any suitable node
		r.Agent = w.nodes[at].id
		return r, w.isSeparatedFrom(service, r.Service, words[3])
	}

	// Only a snapshot can bring back a definition that excludes the node of its group volume.
	a := w.scheduler().App(service)
	selectsNodes := a != nil && len(a.Constraints)+len(a.Pools) > 0
	return r, w.oracle.restored && selectsNodes && storage.IsGroupVolume(r.Service)
}

// isSeparatedFrom reports whether a service has a live volume on a host, and the volume with an ID on another one.
func (w *world) isSeparatedFrom(service, volume, host string) bool {
	ids := w.volumeIDsOf(service)
	var isOnHost, isElsewhere bool
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		if slices.Contains(ids, v.Service) && (v.State == storage.InUse || v.State == storage.Waiting) {
			isOnHost = isOnHost || (v.Service != volume && v.Host == host)
			isElsewhere = isElsewhere || (v.Service == volume && v.Host != host)
		}
	}
	return isOnHost && isElsewhere
}

// followObstacles runs the moves that the services' obstacles suggest.
func (w *world) followObstacles() {
	for s := range w.scheduler().Summaries(w.wallClock()) {
		if r, found := w.suggestedMove(s.App.ID, s.Obstacle); found {
			w.request(func(s *services.Scheduler, now time.Time) error {
				_, err := s.Storage().StartMove(now, r, w.machines())
				return err
			})
		}
	}
}
