package services

import (
	"fmt"
	"strings"
	"time"
)

// failedSearch returns a verdict if a service cannot start because its store, or that of one of its group volumes, is
// unreadable. Otherwise it returns nil. An error that may pass gets placementGrace.
func (sv *Service) failedSearch(idle time.Duration) *Verdict {
	if sv.starts() == 0 {
		return nil
	}
	for _, f := range sv.volume.SearchFailures() {
		if f.Time.Before(sv.trial.progressed) { // a repeated deployment gets a new attempt
			continue
		}
		if f.Permanent || idle >= placementGrace {
			to := f.Backup.To
			cause := fmt.Sprintf("it does not start until %s has been checked for its backups: %s", to, f.Cause)
			return &Verdict{Kind: FailureBackupStore, Cause: cause, Remedy: searchRemedy(to)}
		}
	}
	return nil
}

func searchRemedy(to string) string {
	if strings.HasPrefix(to, "s3://") {
		return "check the server and backup.secret, or correct backup.to; for a first deployment, create the bucket"
	}
	return fmt.Sprintf("if no node allows the directory, run `muster node settings set backups --node NODE "+
		"host_path_volumes=%s`, and list the node's other paths too; if it is missing, mount it or correct backup.to, "+
		"or for a first deployment run `mkdir -p %[1]s` on that node", to)
}
