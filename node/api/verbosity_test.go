package api_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/api"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestVerbosityOverrideExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		v := &api.Verbosity{}
		log := v.Log(slog.New(slog.NewTextHandler(&out, nil))).With("a", 1)
		log.Debug("before")
		v.Set(2, time.Minute)
		if log.Debug("while"); v.Level() != 2 {
			t.Error("level", v.Level())
		}
		time.Sleep(time.Minute)
		if log.Debug("after"); v.Level() != 0 {
			t.Error("level", v.Level())
		}
		if s := out.String(); strings.Count(s, "msg=") != 1 || !strings.Contains(s, "msg=while a=1") {
			t.Error(s)
		}
	})
}

func TestSetLogLevelEnforcesACLs(t *testing.T) {
	c := api.Config{Verbosity: &api.Verbosity{}, ACLs: &acl.Rules{}}
	set := &master.Call_SetLoggingLevel{Level: proto.Uint32(2), Duration: &mesos.DurationInfo{Nanoseconds: proto.Int64(1e9)}}
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	if err := c.SetLogLevel(httptest.NewRecorder(), r, set); err == nil || c.Verbosity.Level() != 0 {
		t.Errorf("level %d, %v", c.Verbosity.Level(), err)
	}
	c.ACLs.Permissive = true
	if err := c.SetLogLevel(httptest.NewRecorder(), r, set); err != nil || c.Verbosity.Level() != 2 {
		t.Errorf("level %d, %v", c.Verbosity.Level(), err)
	}
}
