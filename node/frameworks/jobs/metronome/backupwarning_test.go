package metronome

import (
	"strings"
	"testing"
)

func TestNewJobWarnsOfUnencryptedBackups(t *testing.T) {
	const job = `{"id":"shop.report","run":{"cmd":"x","cpus":0.1,"mem":32,"disk":0,
		"volumes":[{"containerPath":"out","mode":"RW","groupVolume":"out"}],
		"backup":{"schedule":"0 3 * * *","to":"s3://backups","secret":"/shop/s3"}}}`
	w := newFixture(t, nil).expect("POST /v1/jobs", job, 201, "")
	if got := w.Header().Get("Warning"); !strings.Contains(got, "shop.report leave the cluster unencrypted") {
		t.Errorf("got the warning %q", got)
	}
}
