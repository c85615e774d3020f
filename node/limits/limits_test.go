package limits

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/acl"
	"muster/offers/registry"
)

func newChecker(t *testing.T) Checker {
	terms := featuretest.Leading(t, featuretest.NewLog())
	if err := feature.NewTable[acl.Grant](terms, acl.UsersStore).Update(t.Context(), func(tx *feature.Tx[acl.Grant]) error {
		for _, group := range []string{"/a", "/a/inner", "/b"} {
			tx.Put(group, acl.Grant{Role: acl.Deployer, Group: group})
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return Checker{Terms: terms, DiskSize: func() (int64, error) { return 1000, nil }}
}

func TestCheckAppliesShareTotalAndReserve(t *testing.T) {
	c, l, one := newChecker(t), &Limit{Share: 10, Total: 30, Reserve: 5}, Usage{"/a/x": 1}
	create, update, admin := Change{one, true, false, 0}, Change{one, true, true, 0}, Change{Growth: one}
	for name, test := range map[string]struct {
		used   Usage
		change Change
		full   bool
	}{
		"the last of the share":       {Usage{"/a/y": 9, "/a/inner/y": 5, "/ab/y": 5}, create, false},
		"subgroups count":             {Usage{"/a/y": 5, "/a/sub/y": 5}, create, true},
		"the total":                   {Usage{"/b/y": 30}, create, true},
		"an update over the share":    {Usage{"/a/x": 22}, update, false},
		"an update in the last fifth": {Usage{"/a/x": 23}, update, true},
		"an update within the share":  {Usage{"/b/x": 29}, update, false},
		"no growth over every limit":  {Usage{"/a/x": 99}, Change{Usage{"/a/x": -1, "/a/y": 1}, true, false, 0}, false},
		"the last of the reserve":     {Usage{"/a/x": 34}, admin, false},
		"beyond the reserve":          {Usage{"/a/x": 35}, admin, true},
	} {
		if err := c.Check(l, test.change, func() Usage { return test.used }); errors.Is(err, registry.ErrFull) != test.full {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestCheckMeasuresOnlyIfAShareCouldBeExceeded(t *testing.T) {
	c := newChecker(t)
	for used, full := range map[int64]bool{9: false, 10: true} {
		measured, change := false, Change{Growth: Usage{"/a/x": 1, "/b/x": -1}, Deployer: true, UsedAtMost: used}
		err := c.Check(&Limit{Share: 10}, change, func() Usage { measured = true; return Usage{"/a/x": used} })
		if measured != full || errors.Is(err, registry.ErrFull) != full {
			t.Errorf("%d used: measured %v, got %v", used, measured, err)
		}
	}
}

func TestTotalsFitIntoTheReplicatedState(t *testing.T) {
	var sum int64
	for _, l := range Table {
		if l.Unit == Bytes && l != ReplicatedState {
			sum += l.Total + l.Reserve
		}
	}
	if nearlyReaches(sum, ReplicatedState.Total) {
		t.Errorf("the limits allow %s", Bytes.format(sum))
	}
}

func TestWarningsBeginAtEightyPercent(t *testing.T) {
	warnings, err := newChecker(t).Warnings(map[*Limit]Usage{
		ImageNames: {"/a/x": 800, "/b/x": 799, "/of-admins": 900}, ImageData: {"/a/x": 160, "/b/x": 400},
	})
	want := []Warning{
		{"image names of group /a", "group /a uses 800 of its share of 1,000", ImageNames.remedyFor("/a"), "/a"},
		{"image data of group /b", "group /b uses 400 B of its share of 400 B", ImageData.remedyFor("/b"), "/b"},
		{"image data", "the cluster uses 560 B of 700 B; group /b uses the most, 400 B", ImageData.remedyFor("/b"), ""},
	}
	if err != nil || !slices.Equal(warnings, want) {
		t.Errorf("got %q, %v", warnings, err)
	}
}

func TestManualHasTheTable(t *testing.T) {
	notes := map[Kind]string{Evicts: "history ", AdminOnly: "admins ", Aggregate: "sum "}
	table := "| limit | share | total | reserve | note |\n|---|---|---|---|---|\n"
	for _, l := range Table {
		cell := func(amount int64) string { return map[bool]string{true: l.Unit.format(amount) + " "}[amount > 0] }
		table += fmt.Sprintf("| %s | %s%s| %s| %s| %s|\n", l.Name, cell(l.Share), map[bool]string{true: "per user "}[l.PerUser],
			cell(l.Total), cell(l.Reserve), notes[l.Kind])
	}
	if page, err := os.ReadFile("../../deploy/docs/operations/shared-limits.md"); err != nil || !strings.Contains(string(page), table+"\n") {
		t.Errorf("shared-limits.md lacks this table (%v):\n%s", err, table)
	}
}
