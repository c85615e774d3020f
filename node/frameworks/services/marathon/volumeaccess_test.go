package marathon

import (
	"context"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services/mover"
	"muster/offers/acl"
	"muster/offers/tenant"
)

func limitToShop(api *API) {
	api.info.Volumes = &mover.Worker{}
	api.info.ACLs = fakeACLs{grant: acl.Grant{Role: acl.Deployer, Group: "/shop"}}
}

func TestLimitedUserCannotReachGroupVolumesOfPrivilegedWork(t *testing.T) {
	mount := func(user, name, mode string) string {
		return `{"cmd":"x","user":"` + user + `","container":{"volumes":[{"containerPath":"/v","groupVolume":"` + name +
			`","mode":"` + mode + `"}]}}`
	}
	api := newAPI(t)
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop/agent", mount("root", "code/bin", "RO"), 201, ""},
		{"PUT /v2/apps/shop/reader", mount("nobody", "code", "RO"), 201, ""},
	}...)
	expect(t, api, exchange{"PUT /v2/apps/shop/writer", mount("nobody", "code", "RW"), 201, ""})
	unmount := send(api, "PUT /v2/apps/shop/writer?force=true", mount("nobody", "other", "RW")).Header().Get("Marathon-Deployment-Id")
	limitToShop(api)
	api.info.Jobs = func(context.Context) (placement.Workloads, error) {
		job := &definition.App{Container: &definition.Container{Volumes: []definition.Volume{{GroupVolume: "cron"}}}}
		return placement.Workloads{"/shop/job": {job}}, nil
	}
	const (
		denied    = "ask an admin"
		backup    = `{"schedule":"@daily","to":"s3://bucket","secret":"/shop/s3","unencrypted":true}`
		mountBoth = `"container":{"volumes":[{"containerPath":"/v","groupVolume":"code","mode":"RO"},` +
			`{"containerPath":"/w","groupVolume":"own","mode":"RW"}]}`
	)
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop/a", mount("nobody", "code", "RW"), 403, denied},
		{"PUT /v2/apps/shop/a", mount("nobody", "cron/x", "RO"), 403, denied},
		{"PUT /v2/apps/shop/a", mount("nobody", "code2", "RW"), 201, ""},
		{"PUT /v2/apps/shop/sub/a", mount("nobody", "code", "RW"), 201, ""},
		{"PUT /v2/apps/shop/reader?force=true", `{"cmd":"y"}`, 200, ""},
		{"PUT /v2/apps/shop/reader?force=true", mount("nobody", "code", "RW"), 403, denied},
		{"PUT /v2/apps/shop/agent?force=true", `{"user":"nobody"}`, 403, denied},
		{"DELETE /v2/deployments/" + unmount, "", 403, denied},
		{"DELETE /v2/deployments/" + unmount + "?force=true", "", 403, denied},
		{"DELETE /v2/groups/shop?force=true", "", 403, denied},
		{"PUT /v2/apps/shop/reader?force=true", `{"backup":` + backup + `,` + mountBoth + `}`, 403, denied},
		{"POST /v2/moves", `{"serviceId":"/shop/code"}`, 403, denied},
		{"POST /v2/backups", `{"serviceId":"/shop/@code","download":true}`, 403, denied},
		{"POST " + GroupRestorePath + "?group=/shop&name=code&generation=0", "", 403, denied},
		{"POST " + GroupBackupPath + "?group=/shop&name=cron&generation=0", "", 403, denied},
		{"PUT /v2/apps/shop/agent?force=true", `{"instances":2}`, 200, ""},
		{"POST /v2/apps/shop/agent/restart?force=true", "", 200, ""},
	}...)
}

func TestLimitedUserCannotReachPersistentVolumesOfPrivilegedService(t *testing.T) {
	const instance = "shop_db.instance-00000000-0000-0000-0000-000000000000"
	api, _ := startAPI(t, map[string][]byte{
		"service/shop/db": []byte(`{"same":true,"app":{"id":"/shop/db","cmd":"x"}}`),
		"move/m":          []byte(`{"id":"m","service":"/shop/db","kind":"restore","phase":"failed","upload":"x"}`),
	})
	expect(t, api, exchange{"PUT /v2/apps/shop/store", `{"cmd":"x",` +
		`"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":1}}]}}`, 201, ""},
		exchange{"POST /v2/pods", idlePod("/shop/pod"), 201, ""})
	limitToShop(api)
	const denied = "ask an admin"
	expect(t, api, []exchange{
		{"PUT /v2/moves/m/archive", "data", 403, denied}, // an admin has started this restore
		{"PUT /v2/apps/shop/store?force=true&undoAfterSeconds=60", `{"user":"nobody"}`, 403, denied},
		{"DELETE /v2/apps/shop/store?force=true", "", 403, denied},
		{"POST /v2/backups", `{"serviceId":"/shop/store","download":true}`, 403, denied},
		{"POST /v2/backups", `{"serviceId":"/shop/db","copy":"` + instance + `","download":true}`, 403, denied},
		{"POST /v2/backups/verify", `{"serviceId":"/shop/db","copy":"` + instance + `"}`, 403, denied},
		{"POST /v2/volumes/" + instance + "/attach?index=0", "", 403, denied},
		{"DELETE /v2/pods/shop/pod::instances/x?wipe=true", "", 403, denied},
	}...)
}

func TestAdminMustConfirmSharingAVolumeWithDeployers(t *testing.T) {
	mount := func(user, name, fields string) string {
		return `{"cmd":"x",` + fields + `"user":"` + user +
			`","container":{"volumes":[{"containerPath":"/v","mode":"RW","groupVolume":"` + name + `"}]}}`
	}
	api, _ := startAPIWithPolicy(t, nil, placementtest.Policy(&placementtest.Cluster{
		Tenants: func() tenant.Directory { return tenant.Directory{Tenants: []string{"/shop"}} },
	}))
	api.info.HasTenants = func() bool { return true }
	api.info.Jobs = func(context.Context) (placement.Workloads, error) {
		job := &definition.App{Container: &definition.Container{Volumes: []definition.Volume{{GroupVolume: "cron"}}}}
		return placement.Workloads{"/shop/job": {job}}, nil
	}
	expect(t, api, []exchange{
		{"PUT /v2/apps/shop/writer", mount("nobody", "code", ""), 201, ""},
		{"PUT /v2/apps/shop/agent?force=true", mount("root", "code/bin", ""), 422, "through /shop/writer"},
		{"PUT /v2/apps/shop/job", mount("nobody", "cron", ""), 422, "MUSTER_SHARE_VOLUMES=true on /shop/job"},
		{"PUT /v2/apps/shop/sub/agent", mount("root", "code", ""), 201, ""},
		{"PUT /v2/apps/shop/agent", mount("root", "code", `"labels":{"MUSTER_SHARE_VOLUMES":"true"},`), 201, ""},
		{"PUT /v2/apps/shop/agent?force=true", `{"labels":{}}`, 200, ""},
		{"PUT /v2/apps/bank/writer", mount("nobody", "code", ""), 201, ""},
		{"PUT /v2/apps/bank/agent", mount("root", "code", ""), 201, ""},
	}...)
}
