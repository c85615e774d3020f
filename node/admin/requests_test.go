package admin

import "testing"

func TestTimeoutMapsTo503(t *testing.T) {
	if got := httpStatus(errTimeout); got != 503 {
		t.Errorf("httpStatus(errTimeout) = %d, want 503", got)
	}
}
