package savings

import (
	"encoding/json"
	"fmt"
	"net/url"
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/acl"
	"muster/telemetry/workload"
)

func TestAdviceIsSafeToApply(t *testing.T) {
	const day = 86400
	for name, tc := range map[string]struct {
		def        string
		days       float64
		minHistory string
		usage      workload.Day // per second of run time
		want       string       // recommendation, limits, shortages and waste
	}{
		"the memory limit stays": {
			`{"cpus": 1, "mem": 1536}`, 7, "", workload.Day{PeakMem: 290}, `{0.01 368} {"mem":1536} [] {1 1536}`},
		"explicit limits stay or rise": {
			`{"cpus": 0.1, "mem": 512, "resourceLimits": {"cpus": 0.5, "mem": "unlimited"}}`, 7, "",
			workload.Day{CPUSeconds: 0.5, PeakMem: 10}, `{0.6 32} {"cpus":0.6,"mem":"unlimited"} [] {0 512}`},
		"the node's CPU limit stays": {
			`{"cpus": 2, "mem": 32}`, 7, "", workload.Day{PeakMem: 10, CappedCPUs: 2}, `{0.01 32} {"cpus":2} [] {2 32}`},
		"the command sizes itself": {
			`{"cpus": 2, "mem": 512, "cmd": "run $MARATHON_APP_RESOURCE_MEM $MARATHON_APP_RESOURCE_CPUS"}`, 7, "",
			workload.Day{PeakMem: 10}, `{2 512} {} [] {2 512}`},
		"six days do not lower memory": {
			`{"cpus": 1, "mem": 512}`, 6, "", workload.Day{PeakMem: 10}, `{0.01 512} {} [] {1 512}`},
		"one day raises memory": {
			`{"cpus": 1, "mem": 64}`, 1, "", workload.Day{PeakMem: 64, OOMLimit: 64}, `{0.01 128} {} [mem] {1 0}`},
		"an explicit minimum lowers memory": {
			`{"cpus": 1, "mem": 512}`, 1, "24h", workload.Day{PeakMem: 10}, `{0.01 32} {"mem":512} [] {1 512}`},
		"rereads double memory": {
			`{"cpus": 1, "mem": 256}`, 7, "", workload.Day{PeakMem: 160, RereadMem: 256}, `{0.01 512} {} [mem] {1 0}`},
		"earlier rereads keep memory": {
			`{"cpus": 1, "mem": 1024}`, 7, "", workload.Day{PeakMem: 160, RereadMem: 256}, `{0.01 1024} {} [] {1 0}`},
		"waits are demand, also from a 0.5.0 node": {
			`{"cpus": 0.2, "mem": 32}`, 7, "", workload.Day{PeakMem: 1, CPUSeconds: 0.25, WaitedSeconds: 0.75},
			`{1.2 32} {} [cpus] {0 32}`},
		"a queue of threads adds one CPU": {
			`{"cpus": 0.2, "mem": 32}`, 7, "", workload.Day{PeakMem: 1, WaitedSeconds: 90}, `{1.2 32} {} [cpus] {0 32}`},
		"brief starvation raises cpus": {
			`{"cpus": 0.5, "mem": 32}`, 7, "", workload.Day{PeakMem: 1, StarvedCPUs: 0.5}, `{0.6 32} {} [cpus] {0 32}`},
		"demand fits the node": {
			`{"cpus": 1, "mem": 1536}`, 7, "",
			workload.Day{PeakMem: 1, CPUSeconds: 1, WaitedSeconds: 1, RereadMem: 1536, NodeCPUs: 2, NodeMem: 2048},
			`{2 2048} {} [cpus mem] {0 0}`},
		"revocable work is meant to wait": {
			`{"cpus": 0.2, "mem": 32, "revocable": true}`, 7, "", workload.Day{PeakMem: 1, WaitedSeconds: 1},
			`{0.2 32} {} [] {0 0}`},
		"batch work is meant to wait": {
			`{"cpus": 0.2, "mem": 32, "cpuClass": "batch"}`, 7, "", workload.Day{PeakMem: 1, WaitedSeconds: 1},
			`{0.2 32} {} [] {0 32}`},
		"batch work can be throttled": {
			`{"cpus": 0.2, "mem": 32, "cpuClass": "batch"}`, 7, "",
			workload.Day{PeakMem: 1, CPUSeconds: 0.25, ThrottledSeconds: 0.75}, `{1.2 32} {} [cpus] {0 32}`},
	} {
		t.Run(name, func(t *testing.T) {
			var def definition.App
			if err := json.Unmarshal([]byte(tc.def), &def); err != nil {
				t.Fatal(err)
			}
			required, err := ParseMinHistory(url.Values{"minHistory": {tc.minHistory}})
			if err != nil {
				t.Fatal(err)
			}
			s := workload.Summary{Day: tc.usage, ObservedSeconds: tc.days * day}
			s.Seconds = 1
			row := Cluster{
				Definitions: map[string]*definition.App{"/web": &def}, Histories: map[string]workload.Summary{"/web": s},
				Nodes: []Node{{Instances: []Instance{{Workload: "/web"}}}},
			}.Report(acl.Grant{}, required).Workloads[0]
			limits, err := json.Marshal(row.Recommended.Limits)
			got := fmt.Sprintf("%v %s %v %v", row.Recommended.Resources, limits, row.ShortOf, row.Waste)
			if err != nil || got != tc.want {
				t.Errorf("got %s and %v, want %s", got, err, tc.want)
			}
		})
	}
}
