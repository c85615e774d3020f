package metronome

import (
	"encoding/json"
	"net/http"

	"muster/node/leader"
)

// maxCopiedBytes limits the size of a job's definition times its active runs, for a user who is limited to a group. An
// update writes that much to the replicated state.
const maxCopiedBytes = 16 << 20

// confineCopies rejects the start or update of a job whose runs exceed maxCopiedBytes.
func (r *request) confineCopies() error {
	if r.grant().Group == "" {
		return nil
	}
	definition, err := json.Marshal(r.scheduler.Definition(r.jobID()))
	if runs := r.scheduler.RunsOfDefinition(r.jobID()); runs*len(definition) > maxCopiedBytes {
		return leader.Errorf(http.StatusTooManyRequests,
			"job %s has %d active runs, the limit for a definition of %d bytes: wait for them, or stop some",
			r.jobID(), runs, len(definition))
	}
	return err
}
