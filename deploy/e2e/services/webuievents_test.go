package services

import (
	"strings"

	"muster/deploy/e2e"
)

const eventMessages = "td .why"

// seesOnlyEventsOfGroup needs a user of /shop to be signed in.
func (o *visitor) seesOnlyEventsOfGroup(admin e2e.Caller) {
	admin.Must("service", "scale", "/shop/web", "0")
	o.click("Events")
	o.must(o.WaitForText("deployment succeeded: scaled", "ann", "instance 0 on "+o.at.Name+" failed"))
	text, err := o.Text()
	o.must(err)
	for _, foreign := range []string{"sweep", "report", "leader"} {
		if strings.Contains(text, foreign) {
			o.t.Errorf("a user of /shop sees %q:\n%s", foreign, text)
		}
	}
	o.visit("service/shop/web")
}

// searchesEvents needs an admin to be signed in.
func (o *visitor) searchesEvents(admin e2e.Caller) {
	admin.Must("node", "set", o.at.Name, "--label", "rack=r1")
	admin.Must("node", "drain", o.at.Name, "--yes", "--wait=false")
	o.click("Events")
	o.must(o.WaitForText("became the leader", "job sweep"))
	o.must(o.Fill(".tools input", "ann node "+o.at.Name))
	o.must(o.WaitForList(eventMessages, "started a drain", "set label rack=r1"))
	if out := admin.Must("cluster", "events", "--user", "ann", "--search", "drain"); !strings.Contains(out, o.at.Name) {
		o.t.Errorf("the CLI does not name the drained node:\n%s", out)
	}
}
