package main

import (
	"fmt"
	"time"
)

// rows returns all rows in table order. References are the best results of other systems on a machine of the same kind.
func rows() []row {
	var out []row
	for _, group := range [][]row{
		decideRows(), growRows(), growFleetRows(), growYearRows(), runRows(), networkRows(), serviceRows(),
		composeRows(), surviveRows(), javaRows(), meshRows(),
		fleetRows(), rigRows(), kubernetesRows(), colocationRows(), classesRows(), sharingRows(), measureRows(),
		pageRows(), farRows(), churnRows(), {soakRow()}, versusRows(),
	} {
		out = append(out, group...)
	}
	return out
}

func decideRows() []row {
	return []row{
		{name: "decide/decline-10k-1k", unit: "ms", goal: 20, better: lower, reference: reference{"Mesos", 670}, measure: workload("decline-10k-1k", 5)},
		{name: "decide/decline-20k-2k", unit: "ms", goal: 50, better: lower, reference: reference{"Mesos", 1900}, measure: workload("decline-20k-2k", 3)},
		{name: "decide/decline-50k-6k", unit: "ms", goal: 300, better: lower, measure: workload("decline-50k-6k", 3)},
		{name: "decide/quota-3000-cycle", unit: "ms", goal: 50, better: lower, reference: reference{"Mesos", 11_000}, measure: workload("quota-3000-cycle", 7)},
		{name: "decide/quota-3000-add", unit: "ms", goal: 150, better: lower, reference: reference{"Mesos", 38_000}, measure: workload("quota-3000-add", 7)},
		{name: "decide/multiframework", unit: "placements/s", goal: 100_000, better: higher, reference: reference{"Nomad", 5000}, measure: workload("multiframework", 7)},
		{name: "decide/freed-to-offer-10k", unit: "ms", goal: 5, better: lower, reference: reference{"Mesos, up to", 1000}, measure: workload("freed-to-offer-10k", 1)},
		{name: "decide/reregister-40k", unit: "s", goal: 2, better: lower, reference: reference{"Mesos", 19}, measure: workload("reregister-40k", 3)},
		{name: "decide/register-10k", unit: "agents/s", goal: 10_000, better: higher, reference: reference{"Nomad", 400}, measure: workload("register-10k", 5)},
		{name: "decide/state-40k", unit: "s", goal: 1.5, better: lower, reference: reference{"Mesos", 5.7}, measure: workload("state-40k", 1)},
		{name: "decide/read-interference", unit: "×", goal: 1.5, better: lower, measure: workload("read-interference", 3)},
	}
}

func growRows() []row {
	return []row{
		{name: "grow/events", unit: "×", goal: 4, better: lower, worst: true, measure: growEvents},
		{name: "grow/cycle", unit: "×", goal: 3, better: lower, measure: growCycle},
		tenfoldRow("services", 500),
		tenfoldRow("instances", 1000),
		tenfoldRow("jobs", 500),
		scalingRow("grow/groups", benchmark{
			dir: "./node/frameworks/services/marathon", name: "BenchmarkScaling/%s/n=%d", unit: "cpu-ns/op", time: "1x",
		}, 500, "groups", "chain", "star", "override", "delete", "rollout"),
		scalingRow("grow/job-runs", benchmark{
			dir: "./node/frameworks/jobs", name: "BenchmarkScaling/%s/%d", unit: "ns/op", time: "1x",
		}, 1000, "scheduled", "backlog", "chain"),
		scalingRow("grow/dns-records", benchmark{
			dir: "./node/network/dns", name: "BenchmarkBuild/%s=%d", unit: "cpu-ns/op",
		}, 1000, "instances"),
	}
}

func runRows() []row {
	return []row{
		{name: "run/accept-to-running", unit: "ms", goal: 25, better: lower, reference: reference{"Nomad exec", 564}, root: true, measure: acceptToRunning},
		{name: "run/tasks-1000", unit: "tasks/s", goal: 90, better: higher, reference: reference{"Nomad raw_exec", 3.3}, root: true, measure: tasks1000},
		{name: "run/stand-1000", unit: "%", goal: 10, better: lower, root: true, measure: idleTasks1000},
		{name: "run/cpu-per-container", unit: "ms", goal: 15, better: lower, reference: reference{"libcontainer", 12}, root: true, measure: cpuPerContainer},
		{name: "run/memory-per-task", unit: "MB", goal: 0.3, better: lower, reference: reference{"Nomad", 27.7}, root: true, measure: memoryPerTask},
		{name: "run/writes-per-day", unit: "MB", goal: 100, better: lower, root: true, measure: diskWear},
		{name: "run/idle-private", unit: "MB", goal: 15, better: lower, worst: true, measure: idlePrivateMemory},
		{name: "run/idle-rss", unit: "MB", noGoal: true, better: lower, reference: reference{"Nomad server", 91}, worst: true, measure: idleRSS},
		{name: "run/idle-cpu", unit: "%", goal: 0.8, better: lower, reference: reference{"Nomad server", 1.5}, worst: true, measure: idleCPU},
		{name: "run/cli", unit: "ms", goal: 15, better: lower, reference: reference{"Nomad", 155}, measure: commandLine},
		{name: "run/cli-start", unit: "faults", goal: 2700, better: lower, measure: commandStart},
		{name: "run/start-to-first-task", unit: "s", goal: 1, better: lower, reference: reference{"Nomad dev", 2.8}, root: true, measure: startToFirstTask},
		{name: "run/ingress", unit: "×", goal: 1.5, better: higher, root: true, measure: ingressThroughput},
		{name: "run/ingress-idle", unit: "kB", goal: 11, better: lower, root: true, measure: idleHTTP1.memory},
		{name: "run/ingress-idle-tls", unit: "kB", noGoal: true, better: lower, root: true, measure: idleTLS.memory},
		{name: "run/ingress-idle-h2", unit: "kB", noGoal: true, better: lower, root: true, measure: idleHTTP2.memory},
		{name: "run/image-ten-nodes", unit: "×", goal: 1.3, better: lower, root: true, measure: imageToSite},
		{name: "run/image-faults", unit: "×", goal: maxCopies, better: lower, root: true, measure: imageToSiteWithFaults},
		{name: "run/upgrade-uplink", unit: "×", goal: maxCopies, better: lower, root: true, measure: releaseToSite},
		{name: "run/volume-move", unit: "s", goal: 5, better: lower, root: true, measure: volumeMove},
		{name: "run/backup-traffic", unit: "×", goal: 1.1, better: lower, root: true, measure: backupTraffic},
		{name: "run/backup-restic", unit: "%", goal: 3, better: lower, root: true, worst: true, measure: resticUploads},
		{name: "run/transfer-fail-back", unit: "×", goal: 1.5, better: lower, root: true, measure: volumeTransfer("fail back")},
		{name: "run/transfer-grow", unit: "×", goal: 1.5, better: lower, root: true, measure: volumeTransfer("grow")},
		{name: "run/transfer-drain", unit: "×", goal: 1.5, better: lower, root: true, measure: volumeTransfer("drain")},
		{name: "run/standby-traffic", unit: "×", goal: 1.5, better: lower, measure: benchmark{
			dir: "./node/volumes", name: "BenchmarkStandbyPass", unit: "sent/changed", time: "5x", count: 1,
		}.measure},
		{name: "run/standby-freeze", unit: "s", goal: 1, better: lower, measure: benchmark{
			dir: "./node/volumes", name: "BenchmarkStandbyPass", unit: "frozen-s", time: "5x", count: 1,
		}.measure},
		{name: "run/standby-frozen-share", unit: "%", goal: 2, better: lower, measure: benchmark{
			dir: "./node/volumes", name: "BenchmarkBusyFile/read", unit: "frozen-%", time: "2x", count: 1,
		}.measure},
		{name: "run/standby-freeze-cloned", unit: "s", goal: 1, better: lower, root: true, measure: benchmark{
			dir: "./node/volumes", name: "BenchmarkBusyFile/cloned", unit: "frozen-s", time: "2x", count: 1,
		}.measure},
		{name: "run/standby-resume", unit: "×", goal: 1.3, better: lower, measure: benchmark{
			dir: "./node/volumes", name: "BenchmarkStandbyResume", unit: "sent/changed", time: "1x", count: 1,
		}.measure},
		{name: "run/standby-memory", unit: "×", goal: 1.25, better: lower, measure: benchmark{
			dir: "./node/volumes", name: "BenchmarkStandbyMemory", unit: "large/small", time: "1x", count: 1,
		}.measure},
	}
}

func surviveRows() []row {
	return []row{
		{name: "survive/leader-killed", unit: "s", goal: 1, better: lower, reference: reference{"Nomad", 2.8}, measure: leaderKilled(3, 3)},
		{name: "survive/leader-killed-9", unit: "s", goal: 1, better: lower, measure: leaderKilled(9, 3)},
		{name: "survive/leader-killed-9-5", unit: "s", goal: 1, better: lower, measure: leaderKilled(9, 5)},
		{name: "survive/leader-killed-25", unit: "s", goal: 1, better: lower, measure: leaderKilled(25, 3)},
		{name: "survive/leader-killed-50", unit: "s", goal: 1, better: lower, measure: leaderKilled(50, 3)},
		{name: "survive/peer-switched-off", unit: "s", goal: 5, better: lower, root: true, worst: true, measure: peerSwitchedOff},
		{name: "survive/far-sites", unit: "s", goal: 2.5, better: lower, root: true, timeout: 30 * time.Minute, measure: farSites},
		{name: "survive/latency-jump", unit: "elections", goal: 1, better: lower, root: true, worst: true, measure: latencyJump},
		{name: "survive/rolling-restart", unit: "s", goal: 2, better: lower, worst: true, measure: rollingRestart},
		{name: "survive/voter-lost", unit: "s", goal: 4, better: lower, measure: voterLost},
		{name: "survive/daemon-killed-100", unit: "s", goal: 0.7, better: lower, reference: reference{"Nomad, 20 tasks", 1.2}, root: true, measure: daemonKilled},
	}
}

// meshRows returns the rows that measure the cost of membership in a large cluster.
func meshRows() []row {
	return []row{
		{name: "mesh/heartbeats-10k", unit: "%", goal: 50, better: lower, measure: workload("heartbeats-10k", 1)},
		{name: "mesh/nodes-50", unit: "s", goal: 15, better: lower, measure: workload("meshes-50", 1)},
		{name: "mesh/overlay-300", unit: "s", goal: 1, better: lower, measure: overlay(300)},
	}
}

func pageRows() []row {
	return []row{
		{name: "page/first-paint", unit: "ms", goal: 1000, better: lower, measure: workload("page-first-paint", 1)},
		{name: "page/update", unit: "ms", goal: 100, better: lower, worst: true, measure: workload("page-update", 1)},
	}
}

func measureRows() []row {
	return []row{
		{name: "measure/cpu-accuracy", unit: "%", goal: 0.5, better: lower, root: true, worst: true, measure: cpuAccuracy},
		{name: "measure/switch-overhead", unit: "ns", goal: 300, better: lower, root: true,
			measure: benchmark{dir: "./telemetry/bpf", name: "BenchmarkSwitch", unit: "ns/switch-added", time: "20x", count: 5}.measure},
		poll(10), poll(100), poll(1000),
		{name: "measure/read-1000", unit: "ms", goal: 2, better: lower, root: true,
			measure: benchmark{dir: "./telemetry/bpf", name: "BenchmarkCounters/1000", unit: "ns/op", scale: 1e-6, count: 5}.measure},
		{name: "measure/p99-ratio", unit: "×", goal: 1.2, better: lower, reference: reference{"unmanaged", 3.4}, root: true, measure: p99Ratio},
		{name: "measure/cpu-reclaim", unit: "s", noGoal: true, better: lower, root: true, measure: cpuReclaim},
		{name: "measure/upload-latency", unit: "×", goal: 2, better: lower, root: true, worst: true, measure: uploadLatency},
		{name: "measure/recommendations", unit: "share", goal: 1, better: higher, measure: recommendations},
		{name: "measure/savings", unit: "share", goal: 0.76, better: higher, timeout: 6 * time.Hour, measure: savings}, // months of traces
	}
}

// poll returns a benchmark of the CPU time needed to read the usage of all tasks once, from eBPF counters and cgroup
// files. The usage is read once a second, so 10 ms equals 1% of a core.
func poll(tasks int) row {
	return row{name: fmt.Sprintf("measure/poll-%d", tasks), unit: "ms", goal: 10, better: lower, root: true,
		measure: benchmark{dir: "./telemetry/bpf", name: fmt.Sprintf("BenchmarkRead/%d", tasks), unit: "cpu-ms/op", count: 5}.measure}
}
