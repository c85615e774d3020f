package taskfilter

import (
	"net/url"
	"reflect"
	"testing"
)

func FuzzQueryIsTheInverseOfParse(f *testing.F) {
	f.Add("completed=0&framework=F&agent=a&agent=b&service=/&job=&id_suffix=%E2%80%A6&id_part=x&name_suffix=y&other=1")
	f.Add("completed=")
	f.Fuzz(func(t *testing.T, text string) {
		query, _ := url.ParseQuery(text) // like a handler, use the valid parameters
		filter, err := Parse(query)
		if err != nil {
			return
		}
		filter.Matches(nil, nil)
		if again, err := Parse(filter.Query()); err != nil || !reflect.DeepEqual(again, filter) {
			t.Errorf("got %+v and %v, want %+v", again, err, filter)
		}
	})
}
