package metronome

import (
	"fmt"
	"testing"
)

func TestJobBackupToS3NeedsAKeyOrARefusal(t *testing.T) {
	const job = `{"id":"shop.report","run":{"cmd":"x","cpus":0.1,"mem":32,"disk":0,
		"volumes":[{"containerPath":"out","mode":"RW","groupVolume":"out"}],
		"backup":{"schedule":"0 3 * * *","to":"s3://backups","secret":"/shop/s3","unencrypted":%t}}}`
	f := newFixture(t, nil)
	f.expect("POST /v1/jobs", fmt.Sprintf(job, false), 422, "backup/keySecret")
	f.expect("POST /v1/jobs", fmt.Sprintf(job, true), 201, `"unencrypted":true`)
}
