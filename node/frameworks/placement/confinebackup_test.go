package placement

import (
	"testing"

	"muster/node/frameworks/app"
	"muster/offers/acl"
)

func TestBackupSecretMustBeInTheUsersGroup(t *testing.T) {
	for secret, allowed := range map[string]bool{"/shop/s3": true, "/bank/s3": false, "/shopping/s3": false} {
		a := &app.App{
			ID: "/shop/db", Container: &app.Container{Docker: &app.Docker{Image: "db"}},
			Networks: []app.Network{{Mode: app.BridgeNetwork}}, Backup: &app.Backup{To: "s3://b", Secret: secret},
		}
		if err := CheckConfined(acl.Grant{Role: acl.Deployer, Group: "/shop"}, a, ""); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed = %t", secret, err, allowed)
		}
	}
}
