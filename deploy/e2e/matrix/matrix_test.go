package matrix

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"

	"muster/isolate/isolatetest"
)

// operation is a row of the matrix. Its function describes one cell, which starts with a deployed workload that has
// data on shop1.
type operation struct {
	name       string
	run        func(*cell)
	definition definition
	leaderArgs []string // settings that differ from the defaults
	inCI       bool
	newCluster bool // it needs cluster.successor
}

// The operations that wait longest come first.
var operations = []operation{
	{name: "failback", run: failBack, definition: withStandby, inCI: true},
	{name: "replace", run: replaceMachine, definition: withStandby, inCI: true},
	{name: "backup", run: backUpAndRestore, definition: withBackup, inCI: true},
	{name: "recover", run: recoverFromStandby, definition: withStandby},
	{name: "snapshot", run: restoreSnapshotAfterRecovery, definition: withStandby},
	{name: "new-cluster", run: restoreIntoNewCluster, definition: withManualBackup, newCluster: true},
	{name: "older-name", run: restoreOlderBackup, definition: withManualBackup},
	{name: "dead-node-update", run: whileShop2IsDead(update), definition: unprotected},
	{name: "dead-node-drain", run: whileShop2IsDead(drain), definition: oneReplicaSuffices},
	{name: "month-offline", run: stayOffline, definition: unprotected, leaderArgs: shortRetention},
	{name: "update", run: update, definition: unprotected},
	{name: "grow", run: grow, definition: unprotected},
	{name: "drain", run: drain, definition: unprotected},
	{name: "move", run: move, definition: unprotected},
	{name: "reboot", run: reboot, definition: unprotected},
}

// kind is a column of the matrix.
type kind struct {
	name    string // also that of its definition in testdata
	group   string // occurs in the names of its services and volumes, and in no others
	volume  string // the name that commands take
	compose bool
	spread  bool     // it runs on several nodes, and commands select the instance on shop1
	server  bool     // it runs PostgreSQL or etcd
	only    []string // the operations that apply, if not all do
	streams []stream
}

const (
	database = "database"
	project  = "project"
	global   = "global"
	replicas = "replicas"
	job      = "job"
	postgres = "postgres"
	etcd     = "etcd"
	quorum   = "quorum"
)

var kinds = []kind{
	{name: database, group: "ledger", volume: "ledger", streams: []stream{
		{name: "orders", file: "/data/orders.db", ports: []int{7001}},
	}},
	{name: project, group: "wiki", volume: "wiki/db", compose: true, streams: []stream{
		{name: "pages", file: "/pages/pages.db", ports: []int{7002}},
		{name: "notes", file: "/notes.txt", ports: []int{7002}},
		{name: "uploads", file: "/uploads/uploads.db", ports: []int{7002, 7003}},
	}},
	{name: global, group: "chain", volume: "chain/till", compose: true, spread: true, streams: []stream{
		{name: "sales1", file: "/data/sales.db", ports: []int{7004}, shop: shop1},
		{name: "sales2", file: "/data/sales.db", ports: []int{7004}, shop: shop2},
	}},
	{name: replicas, group: "store", volume: "store", spread: true, streams: []stream{
		{name: "replica0", file: "/data/keys.db", ports: []int{7005}, index: "0"},
		{name: "replica1", file: "/data/keys.db", ports: []int{7005}, index: "1"},
		{name: "replica2", file: "/data/keys.db", ports: []int{7005}, index: "2"},
	}},
	{name: job, group: "reports", volume: "/reports/compose/archive", compose: true, streams: []stream{
		{name: "archive", file: "/data/archive.db", job: "reports.daily"},
	}},
	{name: postgres, group: "bank", volume: "bank/db", compose: true, server: true, streams: []stream{
		{name: "payments", file: "postgres", ports: []int{7006}},
	}},
	{name: etcd, group: "registry", volume: "registry", server: true, streams: []stream{
		{name: "entries", file: "etcd/entries", ports: []int{7007}},
	}},
	{
		name: quorum, group: "locks", volume: "locks", spread: true, server: true,
		only: []string{"update", "grow", "drain", "move", "reboot"}, // a member must neither lose writes nor be cut off
		streams: []stream{
			{name: "member0", file: "etcd/0", ports: []int{7008}, index: "0"},
			{name: "member1", file: "etcd/1", ports: []int{7008}, index: "1"},
			{name: "member2", file: "etcd/2", ports: []int{7008}, index: "2"},
		},
	},
}

func runMatrix(t *testing.T, columns []kind, selected func(operation) bool) {
	isolatetest.NeedRoot(t)
	images := []string{buildAppImage(t)}
	if slices.ContainsFunc(columns, func(k kind) bool { return k.server }) {
		images = append(images, buildServersImage(t))
	}
	results := &results{cells: map[[2]string]string{}}
	t.Cleanup(func() { t.Logf("results:\n%s", results) })
	for _, op := range operations {
		if selected(op) {
			t.Run(op.name, func(t *testing.T) {
				t.Parallel()
				runOperation(t, op, columns, images, results)
			})
		}
	}
}

func runOperation(t *testing.T, op operation, columns []kind, images []string, results *results) {
	cluster := startCluster(t, images, op.leaderArgs)
	if op.newCluster {
		cluster.successor = startCluster(t, images, op.leaderArgs)
	}

	steps := &barrier{members: len(columns)}
	var cells sync.WaitGroup
	for _, k := range columns {
		cells.Go(func() {
			defer steps.leave() // also if -run excludes the cell
			if k.only != nil && !slices.Contains(k.only, op.name) {
				return
			}
			t.Run(k.name, func(t *testing.T) {
				c := newCell(t, cluster, steps, k, op.definition)
				t.Cleanup(func() { results.record(op, c) })
				c.setUp()
				op.run(c)
			})
		})
	}
	cells.Wait()
}

// results has the outcome of each cell that has run, by operation and kind.
type results struct {
	mu    sync.Mutex
	cells map[[2]string]string
}

func (r *results) record(op operation, c *cell) {
	r.mu.Lock()
	defer r.mu.Unlock()
	outcome := "ok"
	if c.Failed() {
		outcome = "FAIL"
	} else if c.exception != "" {
		outcome = "ok (" + c.exception + ")"
	}
	r.cells[[2]string{op.name, c.name}] = outcome
}

func (r *results) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, k := range kinds {
		fmt.Fprint(table, "\t", k.name)
	}
	for _, op := range operations {
		var row string
		for _, k := range kinds {
			row += "\t" + r.cells[[2]string{op.name, k.name}]
		}
		if strings.TrimSpace(row) != "" {
			fmt.Fprint(table, "\n", op.name, row)
		}
	}
	_ = table.Flush() // a strings.Builder does not fail
	return text.String()
}
