package migrate

import (
	"encoding/json"
	"strings"

	"muster/offers/registry"
)

// Releases up to 0.7.0 accept a schedule of backups to S3 without a key. Today's definition needs the field unencrypted
// for that, so a schedule that has neither is an old one.

// allowUnencryptedServiceBackups gives that field to the old schedules of services.
func allowUnencryptedServiceBackups(s *registry.State) []*registry.Entry {
	return editServiceDefinitions(s, editFields(allowUnencrypted, "backup"))
}

// allowUnencryptedJobBackups gives that field to the old schedules of jobs, their versions and their runs.
func allowUnencryptedJobBackups(s *registry.State) []*registry.Entry {
	e := newEntryEdits(s, jobsStore)
	inJob := editFields(editFields(allowUnencrypted, "backup"), "run")
	for prefix, field := range map[string]string{"job/": "job", "version/": "job", "run/": "definition"} {
		for key, value := range s.EntriesWithPrefix(jobsStore, prefix) {
			if converted := editFields(inJob, field)(value); converted != nil {
				e.changed[key] = converted
			}
		}
	}
	return e.entries()
}

func allowUnencrypted(value []byte) []byte {
	var backup struct {
		To, KeySecret string
		Unencrypted   bool
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &backup) != nil || json.Unmarshal(value, &fields) != nil {
		return nil
	}
	if !strings.HasPrefix(backup.To, "s3://") || backup.KeySecret != "" || backup.Unencrypted {
		return nil
	}
	fields["unencrypted"] = encodeDecoded(true)
	return encodeDecoded(fields)
}
