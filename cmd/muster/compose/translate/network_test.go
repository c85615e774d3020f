package translate

import "testing"

func TestEndpointModeSelectsTheVirtualIP(t *testing.T) {
	const vip, containers = "endpoint-mode:vip", "!endpoint"
	for keys, want := range map[string]string{
		"replicas: 2": containers, "endpoint_mode: vip": vip, "mode: global": vip,
		"mode: global, endpoint_mode: dnsrr": containers,
	} {
		file := "services: {web: {image: a, deploy: {" + keys + "}}}"
		expect(t, file, describe(t, file, nil), []string{want})
	}
}

func TestMailServerSeesItsClients(t *testing.T) {
	const file = `services: {mail: {image: a, ports: ["25:25"]}}`
	expect(t, file, describe(t, file, nil), []string{"nodes:instances", "!error"})
}

func TestMailPortsHaveAWarning(t *testing.T) {
	const refuses = "warning services.mail.ports: port 25 refuses other machines unless they connect to a node"
	for keys, want := range map[string]string{
		`ports: ["25:25"]`:   refuses,
		`ports: ["25:2525"]`: refuses,
		`ports: [{published: "25", target: 25, mode: host}]`:     refuses,
		`x-muster: {publish: [{port: 25}]}`:                      refuses,
		`x-muster: {publish: [{port: 25, clientAddress: hide}]}`: "!warning",
		`x-muster: {expose: [{listen: 2525, port: 25}]}`:         "the ingress does not open port 2525",
	} {
		file := "services: {mail: {image: a, " + keys + "}}"
		expect(t, file, describe(t, file, nil), []string{want, "!error"})
	}
}
