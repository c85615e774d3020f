package migrate

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestOldBackupsToS3WithoutAKeyStayUnencrypted(t *testing.T) {
	shapes := map[string]map[string]string{
		servicesStore: {
			"service/db": `{"app":{"id":"/db","backup":%s}}`, "service/old": `{"active":{"id":"/old","backup":%s}}`,
			"version/1/db": `{"id":"/db","backup":%s}`, "deployment/1": `{"previous":{"/db":{"backup":%s}}}`,
			"past/1": `{"previous":{"/db":{"backup":%s}}}`,
		},
		jobsStore: {
			"job/a": `{"job":{"id":"a","run":{"backup":%s}}}`, "run/1": `{"job":"a","definition":{"run":{"backup":%s}}}`,
			"version/b/000000001": `{"number":1,"job":{"id":"b","run":{"backup":%s}}}`,
		},
	}
	for backup, want := range map[string]bool{
		`{"schedule":"0 3 * * *","secret":"s3","to":"s3://backups"}`:                 true,
		`{"keySecret":"k","schedule":"0 3 * * *","secret":"s3","to":"s3://backups"}`: false,
		`{"schedule":"0 3 * * *","to":"/backups"}`:                                   false,
		`null`: false,
	} {
		wanted := backup
		if want {
			wanted = strings.TrimSuffix(backup, "}") + `,"unencrypted":true}`
		}
		for store, byKey := range shapes {
			values := map[string]string{}
			for key, shape := range byKey {
				values[key] = fmt.Sprintf(shape, backup)
			}
			s := stateWith(t, entriesOf(store, values)...)
			migrateState(t, s)
			for key := range byKey {
				if got := s.Entry(store, key); !json.Valid(got) || !strings.Contains(string(got), `"backup":`+wanted) {
					t.Errorf("%s %s: got %s, want the backup %s", store, key, got, wanted)
				}
			}
		}
	}
}
