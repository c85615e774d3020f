package oversubscribe

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"os"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"muster/telemetry"
)

func TestNodesSaveTheirHistoryAtDifferentTimes(t *testing.T) {
	firstSaves := map[time.Duration]bool{}
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			r, g, began := newRig(t).ready(), newIdleMachine(time.Hour), time.Now()
			defer r.end()
			r.launch(frameworkInfo(), command("web"))
			_, stop := r.oversubscribeWith(g, g.machine, Config{})
			defer stop()
			for ; time.Since(began) < 2*telemetry.StepLen; synctest.Sleep(time.Second) {
				if _, err := os.Stat(r.file()); err == nil {
					firstSaves[time.Since(began)] = true
					return
				}
			}
			t.Error("the history was not saved")
		})
	}
	if len(firstSaves) < 2 {
		t.Errorf("all nodes saved their history together: %v", firstSaves)
	}
}

// Earlier releases read and write the report with compress/gzip.
func TestSavedReportIsCompatibleWithStandardGzip(t *testing.T) {
	var saved, restored published
	for i := range pastKept {
		saved.addSample(Sample{At: time.Unix(0, 0).UTC().Add(time.Duration(i) * pastEvery)}, Violations{})
	}
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	data, err := saved.MarshalBinary()
	check(err)
	r, err := gzip.NewReader(bytes.NewReader(data))
	check(err)
	var report savedReport
	check(json.NewDecoder(r).Decode(&report))
	var rewritten bytes.Buffer
	w := gzip.NewWriter(&rewritten)
	check(json.NewEncoder(w).Encode(report))
	check(w.Close())
	check(restored.UnmarshalBinary(rewritten.Bytes()))
	if !reflect.DeepEqual(restored.past, saved.past) {
		t.Errorf("got %d samples that differ from the %d saved ones", len(restored.past), len(saved.past))
	}
}
