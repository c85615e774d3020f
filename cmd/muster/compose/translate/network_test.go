package translate

import "testing"

func TestEndpointModeSelectsTheVirtualIP(t *testing.T) {
	const vip, containers = "endpoint-mode:vip", "!endpoint"
	for _, c := range [][3]string{
		{"2", "replicas: 2", containers}, {"2", "endpoint_mode: vip", vip}, {"2", "mode: global", vip},
		{"2", "mode: global, endpoint_mode: dnsrr", containers},
		{"1", "endpoint_mode: vip", "!endpoint-mode"}, {"1", "endpoint_mode: dnsrr", "dnsrr in edition 2"},
	} {
		file := "x-muster: {edition: " + c[0] + "}\nservices: {web: {image: a, deploy: {" + c[1] + "}}}"
		loaded, err := load(file)
		if err != nil {
			t.Fatal(err)
		}
		p, err := Translate(input(loaded))
		expect(t, file, describeResult(t, p, err), c[2:])
	}
}
