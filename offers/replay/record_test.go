package replay

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers"
	"muster/offers/acl"
	"muster/offers/constraints"
	"muster/offers/lib/ratelimit"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/replay/record"
	"muster/offers/resource"
)

var someTime = time.Unix(1_700_000_123, 456)

func TestEverySettingIsRecorded(t *testing.T) {
	least, err := resource.ParseQuantities("cpus:0.5;mem:10;x:2")
	if err != nil {
		t.Fatal(err)
	}
	var cfg offers.Config
	v := reflect.ValueOf(&cfg).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i); f.Interface().(type) {
		case string:
			f.SetString(fmt.Sprint("text", i))
		case bool:
			f.SetBool(true)
		case int, time.Duration:
			f.SetInt(int64(i + 1))
		case uint64:
			f.SetUint(uint64(i + 1))
		case float64:
			f.SetFloat(float64(i) + 0.5)
		case time.Time:
			f.Set(reflect.ValueOf(someTime))
		case *acl.Rules:
			acls, err := acl.Parse([]byte(`{"permissive":false,"run_tasks":[{"principals":{"type":"ANY"},"users":{"values":["u"]}}]}`))
			if err != nil {
				t.Fatal(err)
			}
			f.Set(reflect.ValueOf(acls))
		case *mesos.MasterInfo:
			f.Set(reflect.ValueOf(&mesos.MasterInfo{Id: new("m"), Hostname: new("h")}))
		case []resource.Quantities:
			f.Set(reflect.ValueOf([]resource.Quantities{least, {}}))
		case []string:
			f.Set(reflect.ValueOf([]string{"gpus", "x"}))
		case map[string]float64:
			f.Set(reflect.ValueOf(map[string]float64{"a": 1.5}))
		case ratelimit.Rate:
			f.Set(reflect.ValueOf(ratelimit.Rate{QPS: 2.5, Capacity: i}))
		case map[string]ratelimit.Rate:
			f.Set(reflect.ValueOf(map[string]ratelimit.Rate{"p": {QPS: 0.1, Capacity: 7}}))
		case map[string]time.Time:
			f.Set(reflect.ValueOf(map[string]time.Time{"p": time.Unix(5, 6).UTC()}))
		case resource.Quantities:
			f.Set(reflect.ValueOf(least))
		case constraints.PatternLimits:
			f.Set(reflect.ValueOf(constraints.PatternLimits{Memory: 5, ProgramSize: 6}))
		default:
			t.Fatalf("%s: add its type to this test, and check that the setting is recorded", v.Type().Field(i).Name)
		}
	}
	h, err := RecordHeader(cfg, registry.NewState())
	if err != nil {
		t.Fatal(err)
	}
	got, _, err := fromHeader(h)
	if err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(got.Info, cfg.Info) || !got.Elected.Equal(cfg.Elected) {
		t.Errorf("got %v, %v", got.Info, got.Elected)
	}
	got.Info, got.Elected = cfg.Info, cfg.Elected
	if !reflect.DeepEqual(got, cfg) {
		t.Errorf("recorded config %+v, but read back %+v", cfg, got)
	}
}

func TestEveryInputIsRecorded(t *testing.T) {
	op := &registry.Op{Op: &registry.Op_RemoveAgent{RemoveAgent: &registry.RemoveAgent{AgentId: &mesos.AgentID{Value: new("a")}}}}
	for _, in := range []offers.Input{
		offers.Start{}, offers.Tick{}, offers.AgentConnected{Link: 1, Peer: "p"}, offers.GatewayConnected{Link: 2, Peer: "q"}, offers.AgentDisconnected{Link: 3}, offers.GatewayDisconnected{Link: 4},
		offers.FromAgent{Link: 5, Message: &protocol.AgentToMaster{Message: &protocol.AgentToMaster_Heartbeat{Heartbeat: &protocol.Heartbeat{}}}},
		offers.FromGateway{Link: 6, Message: &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Closed{Closed: &protocol.Closed{SessionId: new("s")}}}},
		offers.Committed{Op: op}, offers.Committed{Op: op, Err: errors.New("why not")},
		offers.Committed{Op: op, Err: fmt.Errorf("no: %w", registry.ErrRemoved)}, offers.Committed{Op: op, Err: fmt.Errorf("no: %w", registry.ErrInvalid)},
	} {
		b, err := record.Append(nil, &record.Entry{Entry: &record.Entry_Step{Step: RecordStep(someTime, in)}})
		if err != nil {
			t.Fatal(err)
		}
		e, n, err := record.Next(b)
		if err != nil || n != len(b) {
			t.Fatal(n, err)
		}
		now, got, err := fromStep(e.GetStep())
		if err != nil || !now.Equal(someTime) || !proto.Equal(RecordStep(now, got), RecordStep(someTime, in)) || reflect.TypeOf(got) != reflect.TypeOf(in) {
			t.Errorf("input %#v was read back from the recording as %#v (error: %v)", in, got, err)
		}
		was, ok := in.(offers.Committed)
		if !ok || was.Err == nil {
			continue
		}
		read := got.(offers.Committed).Err
		if read.Error() != was.Err.Error() {
			t.Errorf("%v: %v", was.Err, read)
		}
		for _, cause := range causes {
			if errors.Is(read, cause.is) != errors.Is(was.Err, cause.is) {
				t.Errorf("errors.Is(%v, %v) = %t, but the result differs for the replayed error",
					was.Err, cause.is, errors.Is(was.Err, cause.is))
			}
		}
	}
	if _, _, err := fromStep(&record.Step{}); !errors.Is(err, record.ErrFormat) {
		t.Errorf("reading a step from a later version returned %v, want ErrFormat", err)
	}
}
