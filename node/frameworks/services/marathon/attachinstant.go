package marathon

import (
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

// planAttachment returns the copies that are attached together with a named one, including it, or nil. It rejects a copy
// on which a writer would start with the current data of another protected volume.
func (a *API) planAttachment(
	w http.ResponseWriter, r *http.Request, request services.MoveRequest,
) ([]services.RestorePart, error) {
	machines := a.currentMachines(r)
	var parts []services.RestorePart
	var omitted services.Omission
	if err := a.withWriters(r, func(s *services.Scheduler, _ time.Time) (err error) {
		if err := a.mayUseVolumes(r, s, "change", request.Service); err != nil {
			return err
		}
		parts, omitted, err = s.PlanAttachment(request, attachesAlone(r), machines)
		return err
	}); err != nil {
		return nil, err
	}

	others := strings.Join(omitted.Volumes, ", ")
	if len(omitted.AtRisk) > 0 {
		return nil, invalid("/groupVolumes", "no copy of %s is known to be from the same instant as %s, so %s would "+
			"start on data from different times, which can corrupt a database. To recover each volume by itself, first "+
			"run %s. To recover only this one, add --single-volume", others, services.CopyID(request.Copy),
			strings.Join(omitted.AtRisk, " and "), stopCommands(omitted.AtRisk))
	}
	if others != "" {
		warn(w, []string{"the recovery omits other volumes of the same writer: " + others})
	}
	return parts, nil
}

func attachesAlone(r *http.Request) bool { return !flag(r, "groupVolumes", true) }

// attachInPlace attaches a copy without a move, together with any others that its writer is running on.
func (a *API) attachInPlace(
	r *http.Request, s *services.Scheduler, now time.Time, request services.MoveRequest, machines []placement.Machine,
) error {
	parts := s.RunningCopies(request)
	if parts == nil || attachesAlone(r) {
		return s.AttachVolumes(now, request.Copy, *request.Index, machines)
	}
	for _, p := range parts {
		if err := a.mayUseVolumes(r, s, "change", p.Service); err != nil {
			return err
		}
	}
	for _, p := range parts {
		if err := s.AttachVolumes(now, p.Copy, p.Index, machines); err != nil {
			return err
		}
	}
	return nil
}
