package browse

import (
	"slices"
	"testing"

	"muster/offers/mesos"
)

func TestPortsHaveTheAddressAtWhichTheyAreOpen(t *testing.T) {
	const named = `"discovery": {"visibility": "FRAMEWORK", "ports": {"ports": [
		{"number": 31005, "name": "http"}, {"number": 53, "protocol": "udp"}]}}`
	const unnamed = `"resources": [{"name": "ports", "type": "RANGES",
		"ranges": {"range": [{"begin": 80, "end": 80}, {"begin": 90, "end": 99}]}}]`
	const address = `"ip_addresses": [{"ip_address": "10.1.0.2"}]`
	for _, c := range []struct {
		name, ports, network string
		want                 []taskPort
	}{
		{"bridge", named, address + `, "port_mappings": [{"host_port": 31005, "container_port": 80}]`, []taskPort{
			{Name: "http", Address: "[2001:db8::1]:31005", OnNode: true}, {Address: "10.1.0.2:53", UDP: true},
		}},
		{"no mappings", named, address + `, "name": "muster"`, []taskPort{
			{Name: "http", Address: "10.1.0.2:31005"}, {Address: "10.1.0.2:53", UDP: true},
		}},
		{"host network", unnamed, address, []taskPort{
			{Address: "[2001:db8::1]:80", OnNode: true}, {Address: "[2001:db8::1]:90-99", OnNode: true},
		}},
	} {
		var task mesos.Task
		text := `{"name": "t", "task_id": {"value": "t"}, "framework_id": {"value": "f"}, "agent_id": {"value": "a"},
			"state": "TASK_RUNNING", "statuses": [{"task_id": {"value": "t"}, "state": "TASK_RUNNING",
			"container_status": {"network_infos": [{` + c.network + `}]}}], ` + c.ports + `}`
		if err := mesos.UnmarshalJSON([]byte(text), &task); err != nil {
			t.Fatal(err)
		}
		if got := portsOf(&task, "2001:db8::1"); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
