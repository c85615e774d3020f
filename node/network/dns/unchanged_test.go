package dns

import (
	"net/netip"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"muster/offers/protocol"
)

func TestRecordsAreRebuiltOnlyIfTheirInputsChange(t *testing.T) {
	before := example(t)
	event := func(text string) func(*Cluster) {
		e := &protocol.ViewEvent{}
		if err := (prototext.UnmarshalOptions{AllowPartial: true}).Unmarshal([]byte(text), e); err != nil {
			t.Fatal(err)
		}
		return func(c *Cluster) { c.View.Apply(e) }
	}
	const agent = `agent { agent_info { id { value: "x-S1" } `
	other := netip.MustParseAddr("10.9.9.9")
	for name, c := range map[string]struct {
		change func(*Cluster)
		same   bool
	}{
		"offer":             {event(`offer { id { value: "o" } }`), true},
		"agent's resources": {event(agent + `port: 5051 } offered_resources { name: "cpus" } }`), true},
		"same framework":    {event(framework("f", "marathon", "")), true},
		"agent's port":      {change: event(agent + `port: 1 } }`)},
		"framework's name":  {change: event(framework("f", "renamed", ""))},
		"framework's UI":    {change: event(framework("f", "marathon", `webui_url: "http://x:1/"`))},
		"task's state":      {change: event(task("web.2", "Web", 2, "RUNNING", ""))},
		"machine":           {change: func(c *Cluster) { c.Machines[1].Address = other }},
		"awaited task":      {change: func(c *Cluster) { c.AwaitedTasks = nil }},
		"hostname":          {change: func(c *Cluster) { c.Hostnames = map[string][]netip.Addr{"driver": {other}} }},
		"name server":       {change: func(c *Cluster) { c.NameServer = other }},
	} {
		after := before
		after.View, after.Machines = before.View.Clone(), slices.Clone(before.Machines)
		if c.change(&after); sameRecords(before, after) != c.same {
			t.Errorf("%s: sameRecords() = %v, want %v", name, !c.same, c.same)
		}
	}
}
