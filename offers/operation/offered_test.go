package operation

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
)

func parse(t *testing.T, text string) resource.Set {
	t.Helper()
	set, err := resource.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func volume(mb float64) *mesos.Resource {
	return &mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(mb)},
		Reservations: []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("a")}},
		Disk: &mesos.Resource_DiskInfo{
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new("v")},
			Volume:      &mesos.Volume{ContainerPath: new("v"), Mode: mesos.Volume_RW.Enum()},
		},
	}
}

func TestLeftExcludesUsedResources(t *testing.T) {
	o := NewOffered(parse(t, "cpus:4;mem:100"))
	if more := o.Consume(parse(t, "cpus:1;mem:100")); !more.Empty() {
		t.Errorf("Use() needed %s beyond the offered resources, want nothing", more)
	}
	if made, declined := o.Remaining(); !made.Empty() || !declined.Equal(parse(t, "cpus:3")) {
		t.Errorf("Left() returned converted %s and declined %s, want nothing and 3 CPUs", made, declined)
	}
}

func TestSharedVolumeCanBeUsedRepeatedly(t *testing.T) {
	shared := volume(10)
	shared.Shared = &mesos.Resource_SharedInfo{}
	v := resource.Of(shared)
	o := NewOffered(v)
	if more := o.Consume(v); !more.Empty() {
		t.Errorf("the first use needed %s in addition to the offer, want nothing", more)
	}
	if !o.Available().Contains(v) {
		t.Error("a second task cannot use the shared volume")
	}
	if more := o.Consume(v); !more.Equal(v) {
		t.Errorf("the second use needed %s in addition to the offer, want one copy of the volume", more)
	}
}

func TestResizedVolumeIsUnavailableInSameCall(t *testing.T) {
	op := &mesos.Offer_Operation{Type: mesos.Offer_Operation_SHRINK_VOLUME.Enum(), ShrinkVolume: &mesos.Offer_Operation_ShrinkVolume{
		Volume: volume(10), Subtract: &mesos.Value_Scalar{Value: proto.Float64(4)}}}
	conversions, err := resource.Convert(op)
	if err != nil {
		t.Fatal(err)
	}
	o := NewOffered(resource.Of(volume(10)))
	if err := o.Convert(op, conversions); err != nil {
		t.Fatal(err)
	}
	if !o.Available().Empty() {
		t.Errorf("Available() = %s after the volume was resized, want nothing", o.Available())
	}
	if made, declined := o.Remaining(); !made.Contains(resource.Of(volume(6))) || !declined.Empty() {
		t.Errorf("Left() returned converted %s and declined %s, want the resized volume and nothing", made, declined)
	}
	if err := o.Convert(op, conversions); err == nil {
		t.Error("shrinking the volume twice in one call succeeded, want an error")
	}
}
