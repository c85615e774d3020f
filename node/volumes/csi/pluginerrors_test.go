package csi

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/volume/csi"
	"muster/isolate/volume/csi/protocol"
	"muster/isolate/volume/csi/rpc"
	"muster/offers/mesos"
)

// fail makes one method of the plugin return a code. The code 0 repairs it.
func (w *world) fail(method string, code rpc.Code) {
	w.do(func() { w.failing = map[string]rpc.Code{method: code} })
}

func TestTaskWaitsForALateDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, protocol.Both)
		w.create(definition("db", single))
		for method, code := range map[string]rpc.Code{
			rpc.ControllerPublishVolume: rpc.Internal, rpc.NodeStageVolume: rpc.NotFound, rpc.NodePublishVolume: rpc.Unknown,
		} {
			w.fail(method, code)
			time.AfterFunc(3*time.Second, func() { w.fail(method, 0) })
			expect(t, w.start("a", "c", "db", single), "")
			expect(t, w.stop("a", "c"), "")
		}
		w.fail(rpc.NodeStageVolume, rpc.NotFound)
		expect(t, w.start("a", "c", "db", single), "NOT_FOUND")
	})
}

func TestNotFoundDoesNotMeanDetached(t *testing.T) {
	for _, remedy := range []func(*world){
		func(w *world) { w.failing = nil },
		func(w *world) { w.gone["b"] = true },
		func(w *world) { delete(w.storage.Volumes, "vol/db") },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, protocol.Controller, protocol.Node)
			w.create(definition("db", single))
			expect(t, w.start("b", "c", "db", single), "")
			w.fail(rpc.ControllerUnpublishVolume, rpc.NotFound)
			expect(t, w.stop("b", "c"), "")
			time.Sleep(time.Minute)
			if v := w.catalog().List().Volumes[0]; len(v.Claims) != 1 || !strings.Contains(v.Problem, "NOT_FOUND") {
				t.Errorf("got %+v, want a claim and a problem", v)
			}
			expect(t, w.catalog().Delete(w.ctx, "db", false), "NOT_FOUND")
			w.do(func() { remedy(w) })
			expect(t, w.catalog().Delete(w.ctx, "db", false), "")
		})
	}
}

func TestAttachRequiredDecidesIfTheNodePluginCannotTell(t *testing.T) {
	for value, want := range map[string]string{"true": "the controller plugin test is not running", "false": ""} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1, "")
			w.fail(rpc.ControllerGetCapabilities, rpc.Unimplemented)
			source := &mesos.Volume_Source{DockerVolume: &mesos.Volume_Source_DockerVolume{
				Driver: new(csi.PluginDriver), Name: new("test"),
				DriverOptions: &mesos.Parameters{Parameter: []*mesos.Parameter{
					{Key: new("type"), Value: new(protocol.Node)}, {Key: new("attachRequired"), Value: &value},
				}},
			}}
			expect(t, w.nodes["a"].daemon.Prepare(w.ctx, specOf("plugin", source, false)), "")
			time.Sleep(time.Minute)
			if got := w.unavailable("a", "static"); got != want {
				t.Errorf("attachRequired=%s: got %q, want %q", value, got, want)
			}
		})
	}
}
