package volumeclient

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

const startTimeout = 30 * time.Second // a few elections

// StartMove retries if the leader is lost. The leader recognizes a repeated request only while its move is in progress,
// so each retry first checks whether the lost request has taken effect.
func StartMove(c *cobra.Command, nodes *client.Client, r marathon.MoveRequest) (m marathon.Move, err error) {
	var before []marathon.Move
	sent := false
	err = cli.Retry(c.Context(), startTimeout, func() (bool, error) {
		moves, err := GetMoves(c, nodes, r.Service)
		if err != nil {
			return sent && cli.IsOutage(err), err
		}
		if !sent {
			before, sent = moves, true
		} else if m, err = findRequestedMove(r, before, moves); m.ID != "" || err != nil {
			return false, err
		}
		err = nodes.SendJSON(c.Context(), http.MethodPost, "/v2/moves", r, &m)
		return cli.IsOutage(err), err
	})
	return m, err
}

// findRequestedMove returns the move that a request with a lost response has started or joined. It returns a zero Move
// if the request has to be repeated.
func findRequestedMove(r marathon.MoveRequest, before, now []marathon.Move) (marathon.Move, error) {
	for _, m := range now {
		if m.Kind != cmp.Or(r.Kind, storage.Relocation) || m.Reverting || r.Index != nil && m.Index != *r.Index ||
			r.AgentID != "" && m.AgentID != r.AgentID {
			continue
		}
		switch at := slices.IndexFunc(before, func(old marathon.Move) bool { return old.ID == m.ID }); {
		case at >= 0 && !before[at].Active():
		case m.Kind == storage.Relocation, at < 0 && r.Upload == "":
			return m, nil
		case !m.Active(): // it may have read another backup
			return marathon.Move{}, fmt.Errorf("the leader's response was lost, and a restore has finished since: %s; "+
				"repeat the command only if you need another one", DescribeMove(m))
		}
	}
	return marathon.Move{}, nil
}
