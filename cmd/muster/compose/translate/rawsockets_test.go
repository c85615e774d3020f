package translate

import "testing"

func TestHostNetworkReportsMissingRawSockets(t *testing.T) {
	for keys, want := range map[string][]string{
		"network_mode: host":                         {"raw sockets"},
		"network_mode: host, cap_add: [cap_net_raw]": {"bounding_capabilities lists NET_RAW", "!raw sockets"},
		"network_mode: host, cap_drop: [ALL]":        {"!NET_RAW"},
		"network_mode: host, privileged: true":       {"!NET_RAW"},
		"cap_add: [NET_RAW]":                         {"!bounding_capabilities", "!raw sockets"},
	} {
		loaded, err := load("{services: {web: {image: app, " + keys + "}}}")
		if err != nil {
			t.Fatal(err)
		}
		p, err := Translate(input(loaded))
		expect(t, keys, describeResult(t, p, err), append(want, "!error"))
	}
}
