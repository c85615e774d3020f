package doctor

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"muster/cmd/muster/output"
	"muster/node/config"
	"muster/node/frameworks/placement"
	"muster/node/migrate"
)

// examineOldContainers lists the containers that have run since before the previous release. It finds nothing for a user
// who may not read their directory.
func examineOldContainers(cfg config.Config) []finding {
	executors, err := migrate.OldContainers(cfg)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return []finding{{Check: "restarts", Verdict: warning, What: "failed to list the containers: " + err.Error()}}
	}
	if len(executors) == 0 {
		return nil
	}
	var owners []string
	for _, executor := range executors {
		owners = append(owners, cmp.Or(placement.ServiceOf(executor), executor))
	}
	return []finding{{
		Check: "restarts", Verdict: warning,
		What: "an old release has started " + output.Count(len(executors), "running container") + " on this node: " +
			output.JoinTruncated(slices.Compact(owners), ", "),
		Do: "they keep running, but get this release's features and isolation only with their next start: " +
			"restart their services with `muster service restart`",
	}}
}
