package deffile

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"muster/node/client"
	"muster/offers/registry/gate"
)

// formWithNewField returns a type of definition in which this release has added the field "fresh".
func formWithNewField() []any {
	tag := reflect.StructTag(fmt.Sprintf(`json:"fresh" since:"%d"`, gate.Current))
	form := reflect.StructOf([]reflect.StructField{
		{Name: "Cmd", Type: reflect.TypeFor[string](), Tag: `json:"cmd"`},
		{Name: "Fresh", Type: reflect.TypeFor[bool](), Tag: tag},
	})
	return []any{reflect.New(form).Interface()}
}

func TestNewFieldsAreRejectedUntilTheUpgradeIsFinished(t *testing.T) {
	for _, test := range []struct {
		definition string
		format     gate.Format
		requests   int
		want       error
	}{
		{`{"cmd":"x","fresh":false}`, gate.Previous, 0, nil},
		{`{"fresh":true}`, gate.Previous, 1, gate.ErrUnfinished},
		{`{"cmd":1,"fresh":true}`, gate.Previous, 1, gate.ErrUnfinished},
		{`{"groups":[{"apps":[{"fresh":true}]}]}`, gate.Previous, 1, gate.ErrUnfinished},
		{`{"fresh":true}`, gate.Current, 1, nil},
	} {
		requests := 0
		leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests++
			fmt.Fprintf(w, `{"muster_format":%d}`, test.format)
		}))
		nodes, err := client.New(client.Config{Address: leader.URL})
		if err != nil {
			t.Fatal(err)
		}

		definitions := []any{map[string]any{}, json.RawMessage(test.definition)}
		err = checkSupported(t.Context(), nodes, formWithNewField, definitions)
		leader.Close()
		if !errors.Is(err, test.want) || requests != test.requests {
			t.Errorf("%+v: got %v after %d requests", test, err, requests)
		}
	}
}
