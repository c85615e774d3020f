package task

import (
	"reflect"
	"testing"

	"muster/offers/mesos"
)

func TestCopyInfoKeepsEveryField(t *testing.T) {
	for f := range reflect.TypeFor[mesos.TaskInfo]().Fields() {
		if !f.IsExported() {
			continue
		}
		info := &mesos.TaskInfo{}
		switch v := reflect.ValueOf(info).Elem().FieldByIndex(f.Index); v.Kind() {
		case reflect.Pointer:
			v.Set(reflect.New(f.Type.Elem()))
		case reflect.Slice:
			v.Set(reflect.MakeSlice(f.Type, 1, 1))
		default:
			v.Set(reflect.MakeMap(f.Type))
		}
		if reflect.ValueOf(copyInfo(info)).Elem().FieldByIndex(f.Index).IsNil() {
			t.Errorf("field %s was not copied", f.Name)
		}
	}
}
