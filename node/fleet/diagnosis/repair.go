package diagnosis

import (
	"context"
	"net/http"
	"time"

	"muster/node/apitypes"
)

// restartDelay lets the response to a repair reach the client.
const restartDelay = 500 * time.Millisecond

// serveRepair repairs the node at most once, because a second repair would overwrite the files that were set aside.
func (a *API) serveRepair(r *http.Request) (any, error) {
	result, err, _ := a.runs.Do("repair", func() (any, error) {
		if a.repaired != nil {
			return a.repaired, nil
		}
		steps, err := a.Repair(context.WithoutCancel(r.Context()))
		if err != nil {
			return nil, err
		}
		next := "Restart the daemon to complete the repair."
		if a.Restart != nil {
			next = "The daemon is restarting."
			time.AfterFunc(restartDelay, a.Restart)
		}
		a.Log.Warn("an admin has repaired the node", "steps", steps)
		a.repaired = &apitypes.Repair{Steps: append(steps, next)}
		return a.repaired, nil
	})
	return result, err
}
