package translate

import (
	"slices"
	"testing"

	"muster/node/frameworks/definition"
)

func TestEditionInFileSelectsNothing(t *testing.T) {
	const services = "services: {web: {image: a}}\n"
	for fields, want := range map[string]string{
		`edition: 2`:   describe(t, services, nil),
		`edition: "2"`: describe(t, services, nil),
		`edition: 1`:   "error x-muster.edition: 1 is no longer supported: remove this key",
		`edition: 3`:   `error x-muster.edition: got "3"`,
		`editon: 2`:    "error x-muster.editon: unknown field",
	} {
		expect(t, fields, describe(t, services+"x-muster: {"+fields+"}", nil), []string{want})
	}
}

// The marks are spelled out, because deployed projects have them.
func TestServicesAndJobsHaveTheMarks(t *testing.T) {
	for _, keys := range []string{"", "deploy: {mode: replicated-job}"} {
		got := describe(t, "services: {web: {image: a, "+keys+"}}", nil)
		expect(t, keys, got, []string{
			"muster.compose.edition:2", "muster.compose.revision:3", "{key:label,value:muster.compose.edition=2}",
		})
	}
}

func TestOnlyOutdatedServiceMayHaveFilesAtANewBindMount(t *testing.T) {
	const file = `services: {web: {image: a, volumes: ["./seafile:/seafile"]}}`
	current := firstService(t, "services: {web: {image: a}}", nil)
	for deployed, want := range map[*definition.App][]string{nil: nil, current: nil, {ID: webID}: {"/seafile"}} {
		if got := firstUnit(t, file, deployed).NewlyBound; !slices.Equal(got, want) {
			t.Errorf("%+v: got %q, want %q", deployed, got, want)
		}
	}
}
