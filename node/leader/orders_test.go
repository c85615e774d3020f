package leader

import "testing"

func TestAnOrderThatTookTooLongMayBeGivenAgain(t *testing.T) {
	if got := httpStatus(errTimeout); got != 503 {
		t.Errorf("status %d", got)
	}
}
