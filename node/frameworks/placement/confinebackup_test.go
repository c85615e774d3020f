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
		for _, a.Backup = range []*app.Backup{a.Backup, {To: "s3://b", KeySecret: secret}} {
			if err := (Policy{}).CheckConfined("/shop", a.ID, a, ""); (err == nil) != allowed {
				t.Errorf("%+v: got %v, want allowed = %t", a.Backup, err, allowed)
			}
		}
	}
}
