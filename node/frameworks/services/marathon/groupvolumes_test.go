package marathon

import (
	"context"
	"net/url"
	"path"
	"testing"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

func TestGroupVolumeRequestsAreValidatedAndConfined(t *testing.T) {
	api, _ := limitedAPI(t)
	inPool := &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("S1")}, Attributes: []*mesos.Attribute{{
		Name: new("muster.pool"), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("vault")},
	}}}
	api.info.Machines = func(context.Context) []placement.Machine {
		return []placement.Machine{placement.MachineOf(inPool)}
	}
	for route, place := range map[string]string{GroupBackupPath: "&to=", GroupRestorePath: "&from="} {
		request := "POST " + route + "?generation=1&name=a&group="
		expect(t, api, []exchange{
			{request + "/shop", "", 422, "not a registered agent"},
			{request + "/shop&agentId=S1", "", 403, "is in pool vault"},
			{request + "/bank", "", 403, "limited to group /shop"},
			{request + "/", "", 403, "limited to group /shop"},
			{request + "/shop/../bank", "", 422, "/group"},
			{request + "/shop" + place + "/srv", "", 403, "must be in S3"},
			{request + "/shop" + place + "s3://bucket&secret=/bank/s3", "", 403, "secret of that group"},
			{request + "/shop&dryRun=true", "", 400, "dryRun"},
			{"POST " + route + "?group=/shop&name=../_bank/a&generation=1", "", 422, "/name"},
			{"POST " + route + "?group=/shop&name=a", "", 422, "/generation"},
		}...)
	}
}

func FuzzGroupVolumeIsAuthorizedByItsGroup(f *testing.F) {
	f.Add("/shop", "compose/db")
	f.Add("/", "shop/a")
	f.Fuzz(func(t *testing.T, group, name string) {
		v, err := parseGroupVolume(url.Values{"group": {group}, "name": {name}, "generation": {"1"}})
		if err == nil && path.Dir(v.BackupID()) != group {
			t.Errorf("%+v has the ID %s", v, v.BackupID())
		}
	})
}
