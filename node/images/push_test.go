package images

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPushRejectsAmbiguousNames(t *testing.T) {
	for _, name := range []string{"shop/../bank/app:1", "shop/./app", "shop//app", "shop/..:1"} {
		r := httptest.NewRequest(http.MethodPost, "/?name="+name, nil)
		err := new(Feature).publishImage(httptest.NewRecorder(), r)
		if err == nil || !strings.Contains(err.Error(), "image name") {
			t.Errorf("%s: got %v, want the name rejected", name, err)
		}
	}
}
