package taskclient

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
)

const sampleUUID = "0a1b2c3d-0000-0000-0000-000000000000"

func FuzzCandidatesIncludeEveryMatch(f *testing.F) {
	const instance = "shop_web.instance-" + sampleUUID + "._app.1"
	for _, text := range []string{instance, "web", "shop/web", "/shop/web", "web.shop", "0a1b2c3d", "s…p.1", ".1"} {
		f.Add(text, instance, "web.shop")
	}
	f.Add("shop/@my_data", "shop_@my_data.instance-"+sampleUUID+"._app.1", "")
	f.Add("pod", "1", "/shop/pod")
	f.Fuzz(func(t *testing.T, text, id, name string) {
		inGroup := definition.Home("/shop").Path(text)
		matches := text == id || text == name || Abbreviates(text, id) ||
			inGroup == id || inGroup == name || namesService(inGroup, id)
		filter := Candidates(text)
		if matches && !filter.Matches(nil, &mesos.Task{TaskId: &mesos.TaskID{Value: &id}, Name: &name}) {
			t.Errorf("%+v omits the task %q named %q", filter, id, name)
		}
	})
}

func TestCandidatesOmitOtherWorkloads(t *testing.T) {
	filter := Candidates("web")
	for _, id := range []string{"web_20260102." + sampleUUID, "webhook.instance-" + sampleUUID + "._app.1"} {
		if filter.Matches(nil, &mesos.Task{TaskId: &mesos.TaskID{Value: &id}}) {
			t.Errorf("%+v includes %s", filter, id)
		}
	}
}
