package translate

import "testing"

const reserveGPUs = `deploy: {resources: {reservations: {devices: ` +
	`[{driver: nvidia, count: 2, capabilities: [gpu, video]}]}}}`

func TestHostIsTheContainersNode(t *testing.T) {
	for keys, want := range map[string][]string{
		`volumes: ["/etc/localtime:/etc/localtime:ro"]`:  {"{key:timezone-file,value:/etc/localtime}", "!warning", "!configs"},
		`volumes: ["/srv:/srv:ro,rslave"]`:               {"!propagat"},
		`volumes: ["/srv:/srv:rshared"]`:                 {"error services.web.volumes.bind.propagation"},
		`pid: host`:                                      {"{key:pid,value:host}", "sharing_agent_pid_namespace is off"},
		`ipc: host`:                                      {"error services.web.ipc", "shm_size"},
		`ipc: shareable`:                                 {"!error", "!warning"},
		`volumes: ["/run/docker.sock:/run/docker.sock"]`: {"error services.web.volumes", "no Docker API"},
		`pid: "container:x"`:                             {"error services.web.pid: is not supported: use host"},
		`runtime: runsc`:                                 {"error services.web.runtime"},
		`runtime: nvidia`:                                {"gpus:1", "!warning"},
		`gpus: all`:                                      {"gpus:1", "{key:gpus,value:all}", "!warning"},
		`gpus: all, x-muster: {schedule: "@daily"}`:      {"job my-shop.web", "gpus:1"},
		reserveGPUs:                                      {"gpus:2", "NVIDIA_DRIVER_CAPABILITIES=video", "!warning"},

		`deploy: {resources: {reservations: {devices: [{capabilities: [tpu]}]}}}`: {"error", "only GPUs"},
	} {
		expect(t, keys, describe(t, "services: {web: {image: a, "+keys+"}}", nil), want)
	}
}

func TestServicesThatMeetAtTheHostRunTogether(t *testing.T) {
	const client = `prometheus: {image: a, extra_hosts: ["host:host-gateway"], ` +
		`deploy: {placement: {constraints: [node.hostname == a]}}}`
	for keys, want := range map[string][]string{
		``:                       {"colocated 2", "host-paths:host-gateway", "!warning"},
		`deploy: {mode: global}`: {"!colocated", "!warning"},
		`scale: 2`:               {"!colocated", "where exporter may not run"},

		`deploy: {placement: {constraints: [node.hostname == b]}}`: {"!colocated", "where exporter may not run"},
	} {
		file := "services: {" + client + ", exporter: {image: a, cap_drop: [ALL], network_mode: host, " + keys + "}}"
		expect(t, keys, describe(t, file, nil), want)
	}
}

func TestNetworkKeysThatCannotApplyAreReported(t *testing.T) {
	for keys, want := range map[string]string{
		"driver: macvlan":   "error networks.lan.driver: macvlan is not supported",
		"enable_ipv6: true": "note networks.lan.enable_ipv6",
	} {
		file := "services: {web: {image: a, networks: [lan]}}\nnetworks: {lan: {" + keys + "}}"
		expect(t, file, describe(t, file, nil), []string{want})
	}
}

func TestWarningsCallForActionAndAreNotRepeated(t *testing.T) {
	const file = `
x-all: &all {image: a, mem_swappiness: 1, volumes: [/srv:/srv], mac_address: "02:00:00:00:00:01"}
services: {a: *all, b: *all, c: *all, d: *all, e: *all}`
	expect(t, file, describe(t, file, nil), []string{
		"warning services.a.mac_address: is ignored", "(also for b, c, d, e)", "!services.b.",
		"note services.a.mem_swappiness", "note services.a.volumes: the service stays on one node",
	})
}

func TestContainersThatManageTheirNetworkCanRoute(t *testing.T) {
	for keys, want := range map[string]string{
		`cap_add: [NET_ADMIN]`: "net.ipv4.ip_forward=1",
		`privileged: true`:     "net.ipv4.ip_forward=1",
		`cap_add: [SYS_NICE]`:  "!ip_forward",

		`cap_add: [NET_ADMIN], network_mode: host`:                 "!ip_forward",
		`cap_add: [NET_ADMIN], sysctls: ["net.ipv4.ip_forward=0"]`: "!ip_forward=1",
	} {
		expect(t, keys, describe(t, "services: {vpn: {image: a, "+keys+"}}", nil), []string{want})
	}
}

func TestRelayedPortsHaveANote(t *testing.T) {
	for port, want := range map[string]string{
		`"1812:1812/udp"`: "note services.web.ports: clients of other nodes",
		`{published: "1812", target: 1812, mode: host}`: "!clients of other nodes",
	} {
		expect(t, port, describe(t, "services: {web: {image: a, ports: ["+port+"]}}", nil), []string{want, "!warning"})
	}
}
