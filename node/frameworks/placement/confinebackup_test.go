package placement

import (
	"testing"

	"muster/node/frameworks/app"
)

func TestBackupSecretMustBeInTheUsersGroup(t *testing.T) {
	for secret, allowed := range map[string]bool{"/shop/s3": true, "/bank/s3": false, "/shopping/s3": false} {
		a := &app.App{
			ID: "/shop/db", Container: &app.Container{Docker: &app.Docker{Image: "db"}},
			Networks: []app.Network{{Mode: app.BridgeNetwork}}, Backup: &app.Backup{To: "s3://b", Secret: secret},
		}
		if err := (Policy{}).CheckConfined("/shop", a.ID, a, ""); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed = %t", secret, err, allowed)
		}
	}
}
