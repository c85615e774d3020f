package marathon

import (
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

func TestRetainedCopyIsNotStoredAmongTheScheduledBackups(t *testing.T) {
	owner, r := &app.App{ID: "/db", Backup: &app.Backup{To: "/backups"}}, httptest.NewRequest("POST", "/", nil)
	for _, to := range []string{"", "/backups/"} {
		_, err := newAPI(t).storeForCopy(r, services.VolumeSet{State: services.Retained}, owner, BackupRequest{To: to})
		if err == nil || !strings.Contains(err.Error(), "mistake") {
			t.Errorf("to %q: got the error %v", to, err)
		}
	}
}
